"""Validation of API objects before they are stored, with Kubernetes' error messages.

Validation never raises and never modifies anything: it returns field errors (``Cause``), and an
empty list means valid. Each kind has a small function, to which ``objects`` dispatches.
"""

from kube_actors.api.validation.access import access_review
from kube_actors.api.validation.batch import own_labels
from kube_actors.api.validation.certificates import anchors_of
from kube_actors.api.validation.custom import at_path
from kube_actors.api.validation.disabled_gates import with_gate_errors
from kube_actors.api.validation.limits import is_extended, is_native
from kube_actors.api.validation.metadata import SET_OPERATORS
from kube_actors.api.validation.metadata import annotations as metadata_annotations
from kube_actors.api.validation.metadata import labels as metadata_labels
from kube_actors.api.validation.networking.services import is_exposed
from kube_actors.api.validation.objects import validate_create, validate_update
from kube_actors.api.validation.pods.annotations import APP_ARMOR, MIRROR, profile_of
from kube_actors.api.validation.pods.scheduling import affinity
from kube_actors.api.validation.warnings.objects import warnings_on_write

__all__ = [
    "SET_OPERATORS",
    "access_review",
    "affinity",
    "APP_ARMOR",
    "MIRROR",
    "profile_of",
    "anchors_of",
    "at_path",
    "is_exposed",
    "is_extended",
    "is_native",
    "metadata_annotations",
    "metadata_labels",
    "own_labels",
    "validate_create",
    "with_gate_errors",
    "validate_update",
    "warnings_on_write",
]
