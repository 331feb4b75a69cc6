"""Admission control: plugins that mutate or reject objects, one file per plugin.

Plugins are plain functions of the object and the current watch cache. They run in a fixed order,
and reject by raising the same ``StatusError`` as Kubernetes.
"""

from kube_actors.apiserver.admission.attributes import Admission
from kube_actors.apiserver.admission.certificates import (
    POD_CERTIFICATES,
    restrict_attesting,
    restrict_issuing,
    restrict_signing,
)
from kube_actors.apiserver.admission.chain import OPTIONAL_PLUGINS, changeable, run_plugins
from kube_actors.apiserver.admission.expressions import MatchConditionError
from kube_actors.apiserver.admission.expressions import values_of as admission_values
from kube_actors.apiserver.admission.keyed_lock import KeyedLock
from kube_actors.apiserver.admission.limit_ranger import validate as validate_limits
from kube_actors.apiserver.admission.matching import CONNECT, AdmissionRequest
from kube_actors.apiserver.admission.namespace_lifecycle import refuse_immortal
from kube_actors.apiserver.admission.node.restriction import (
    restrict_delete,
    restrict_subresource,
    restrict_update,
)
from kube_actors.apiserver.admission.node.tokens import restrict_token
from kube_actors.apiserver.admission.placement import resize, topology
from kube_actors.apiserver.admission.service_account import lacks_default

__all__ = [
    "lacks_default",
    "restrict_attesting",
    "Admission",
    "AdmissionRequest",
    "CONNECT",
    "KeyedLock",
    "OPTIONAL_PLUGINS",
    "MatchConditionError",
    "admission_values",
    "run_plugins",
    "changeable",
    "validate_limits",
    "refuse_immortal",
    "restrict_delete",
    "POD_CERTIFICATES",
    "restrict_issuing",
    "restrict_signing",
    "restrict_subresource",
    "restrict_token",
    "restrict_update",
    "resize",
    "topology",
]
