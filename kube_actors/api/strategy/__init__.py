"""Registry strategies: the server's changes to an object before validation and storage.

Generation, status and the fields that an update may not touch are set here for each kind, as
upstream does. Pure: time and identity are arguments.
"""

from kube_actors.api.strategy.feature_gates import apply_feature_gates, gated_defaults
from kube_actors.api.strategy.normal_form import normalized
from kube_actors.api.strategy.preparation import (
    LOCALLY_AVAILABLE,
    counts_generation,
    graceful_deletion_s,
    prepare_for_create,
    prepare_for_update,
)

__all__ = [
    "LOCALLY_AVAILABLE",
    "apply_feature_gates",
    "gated_defaults",
    "normalized",
    "counts_generation",
    "graceful_deletion_s",
    "prepare_for_create",
    "prepare_for_update",
]
