"""Admission chain: the built-in plugins, in kube-apiserver's order.

Each has its upstream name. Upstream's list is ``AllOrderedPlugins`` in
``pkg/kubeapiserver/options/plugins.go``; policies, webhooks and quotas run after all of these.
"""

from collections.abc import Callable
from functools import lru_cache
from random import Random

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Object
from kube_actors.apiserver.admission import (
    admin_access,
    certificates,
    limit_ranger,
    namespace_lifecycle,
    service_account,
    storage,
)
from kube_actors.apiserver.admission.node import restrict_create
from kube_actors.apiserver.admission.placement import (
    node_selector,
    node_taints,
    priority,
    runtime_class,
    tolerations,
    topology,
)
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.config import ApiServerConfig
from kube_actors.apiserver.request import User


@frozen
class Admission:
    """The input of admission plugins: the user, the object's kind and the watch cache.

    ``random`` is the random source for generated names. ``old`` is the previous object in an
    update.
    """

    cache: WatchCache
    config: ApiServerConfig
    user: User
    kind: Kind
    namespace: str
    random: Random
    subresource: str = ""
    old: Object | None = None


@frozen
class Plugin:
    """An admission plugin, whose function ``admit`` mutates the object or raises ``StatusError``.

    It runs when an object of ``resource`` (a group resource, "" for all) is created. It also runs
    for updates of the subresources listed in ``updates``, where "" is the object itself.
    """

    name: str
    admit: Callable[[Admission, Object], None]
    resource: str = ""
    updates: tuple[str, ...] = ()


def _namespace_lifecycle(admission: Admission, obj: Object) -> None:
    if admission.kind.namespaced:
        namespace_lifecycle.admit(admission.cache, admission.kind, admission.namespace, obj)


def _limit_ranger(admission: Admission, pod: Object) -> None:
    limit_ranger.admit(admission.cache, admission.namespace, pod)


def _service_account(admission: Admission, pod: Object) -> None:
    has_tokens = bool(admission.config.service_account_key_pem)
    random = admission.random if has_tokens else None
    service_account.admit(admission.cache, admission.namespace, pod, random)


def _node_restriction(admission: Admission, obj: Object) -> None:
    restrict_create(admission.user, admission.cache, admission.kind, obj)


def _node_taints(_admission: Admission, node: Object) -> None:
    node_taints.admit(node)


def _node_selector(admission: Admission, pod: Object) -> None:
    if "PodNodeSelector" in admission.config.admission_plugins:
        node_selector.admit(admission.cache, admission.namespace, pod)


def _priority(admission: Admission, pod: Object) -> None:
    if admission.old is None:
        priority.admit(admission.cache, pod)
    else:
        priority.keep(pod, admission.old)


def _priority_class(admission: Admission, obj: Object) -> None:
    priority.admit_class(admission.cache, admission.kind, obj)


def _default_tolerations(admission: Admission, pod: Object) -> None:
    tolerations.admit(pod, admission.config.toleration_s)


def _default_storage_class(admission: Admission, claim: Object) -> None:
    storage.default_class(admission.cache, claim)


def _claim_resize(admission: Admission, claim: Object) -> None:
    if admission.old is not None:
        storage.admit_growth(admission.cache, admission.kind, claim, admission.old)


def _in_use_protection(admission: Admission, obj: Object) -> None:
    storage.protect(storage.PROTECTED[admission.kind.group_resource], obj)


def _runtime_class(admission: Admission, pod: Object) -> None:
    runtime_class.admit(admission.cache, pod)


def _topology_labels(admission: Admission, pod: Object) -> None:
    if node := (pod.get("spec") or {}).get("nodeName"):
        pod["metadata"] = topology.labelled(admission.cache, pod["metadata"], node)


def _certificate_subject(admission: Admission, obj: Object) -> None:
    certificates.admit(admission.user, admission.kind, obj)


def _admin_access(admission: Admission, obj: Object) -> None:
    admin_access.admit(admission.cache, admission.kind, admission.namespace, obj, admission.old)


_PODS, _CLAIMS, _CLASSES = "pods", "persistentvolumeclaims", "priorityclasses.scheduling.k8s.io"
_REQUESTS = "certificatesigningrequests.certificates.k8s.io"
CHAIN: tuple[Plugin, ...] = (
    Plugin("NamespaceLifecycle", _namespace_lifecycle),
    Plugin("LimitRanger", _limit_ranger, _PODS, updates=("resize",)),
    Plugin("ServiceAccount", _service_account, _PODS),
    Plugin("NodeRestriction", _node_restriction),
    Plugin("TaintNodesByCondition", _node_taints, "nodes"),
    Plugin("PodNodeSelector", _node_selector, _PODS),
    Plugin("Priority", _priority, _PODS, updates=("",)),
    Plugin("Priority", _priority_class, _CLASSES, updates=("",)),
    Plugin("DefaultTolerationSeconds", _default_tolerations, _PODS, updates=("",)),
    Plugin("DefaultStorageClass", _default_storage_class, _CLAIMS),
    *(Plugin("StorageObjectInUseProtection", _in_use_protection, of) for of in storage.PROTECTED),
    Plugin("PersistentVolumeClaimResize", _claim_resize, _CLAIMS, updates=("",)),
    Plugin("RuntimeClass", _runtime_class, _PODS),
    Plugin("CertificateSubjectRestriction", _certificate_subject, _REQUESTS),
    Plugin("PodTopologyLabels", _topology_labels, _PODS),
    # Upstream checks this in the registry, not in an admission plugin.
    Plugin("DRAAdminAccess", _admin_access, "resourceclaims.resource.k8s.io", updates=("status",)),
    Plugin("DRAAdminAccess", _admin_access, "resourceclaimtemplates.resource.k8s.io"),
)


@lru_cache(maxsize=4096)
def _asked(
    resource: str, updated: str | None = None
) -> tuple[Callable[[Admission, Object], None], ...]:
    """Return the plugins for a creation, or for an update of the subresource ``updated``."""
    return tuple(
        plugin.admit
        for plugin in CHAIN
        if plugin.resource in ("", resource) and (updated is None or updated in plugin.updates)
    )


def changeable(obj: Object) -> Object:
    """Copy the parts of an object that plugins may mutate: top level, metadata and spec.

    The options of a CONNECT request have neither metadata nor spec.
    """
    obj = dict(obj)
    if "metadata" not in obj:
        return obj
    obj["metadata"] = metadata = dict(obj["metadata"])
    if "labels" in metadata:
        metadata["labels"] = dict(metadata["labels"] or {})
    if isinstance(obj.get("spec"), dict):
        obj["spec"] = dict(obj["spec"])
    return obj


def admit_create(admission: Admission, obj: Object) -> None:
    """Run the built-in admission plugins on a new object, which they modify in place.

    Raises ``StatusError`` 403 or 404 if a plugin rejects it.
    """
    for admit in _asked(admission.kind.group_resource):
        admit(admission, obj)


def admit_update(admission: Admission, obj: Object) -> None:
    """Run the built-in admission plugins on an updated object, which they modify in place."""
    for admit in _asked(admission.kind.group_resource, admission.subresource):
        admit(admission, obj)
