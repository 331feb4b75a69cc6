"""Admission chain: the built-in plugins, in kube-apiserver's order.

Each has its upstream name. Upstream's list is ``AllOrderedPlugins`` in
``pkg/kubeapiserver/options/plugins.go``; policies, webhooks and quotas run after all of these.
"""

from collections.abc import Callable
from functools import lru_cache

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.apiserver.admission import (
    admin_access,
    certificates,
    default_class,
    device_taints,
    limit_ranger,
    namespace_lifecycle,
    service_account,
    storage,
)
from kube_actors.apiserver.admission.attributes import Admission
from kube_actors.apiserver.admission.node.restriction import restrict_create
from kube_actors.apiserver.admission.placement import (
    node_selector,
    node_taints,
    priority,
    runtime_class,
    tolerations,
    topology,
)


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


_PODS, _CLAIMS, _CLASSES = "pods", "persistentvolumeclaims", "priorityclasses.scheduling.k8s.io"
_TAINT_RULES = "devicetaintrules.resource.k8s.io"
_DEVICES = "resourceclaims.resource.k8s.io"
_REQUESTS = "certificatesigningrequests.certificates.k8s.io"
CHAIN: tuple[Plugin, ...] = (
    Plugin("NamespaceLifecycle", namespace_lifecycle.admit),
    Plugin("LimitRanger", limit_ranger.admit, _PODS, updates=("resize",)),
    Plugin("ServiceAccount", service_account.admit, _PODS),
    Plugin("NodeRestriction", restrict_create),
    Plugin("TaintNodesByCondition", node_taints.admit, "nodes"),
    Plugin("PodNodeSelector", node_selector.admit, _PODS),
    Plugin("Priority", priority.admit, _PODS, updates=("",)),
    Plugin("Priority", priority.admit_class, _CLASSES, updates=("",)),
    Plugin("DefaultTolerationSeconds", tolerations.admit, _PODS, updates=("",)),
    Plugin("DefaultStorageClass", default_class.admit_claim, _CLAIMS),
    *(Plugin("StorageObjectInUseProtection", storage.protect, of) for of in storage.PROTECTED),
    Plugin("PersistentVolumeClaimResize", storage.admit_growth, _CLAIMS, updates=("",)),
    Plugin("RuntimeClass", runtime_class.admit, _PODS),
    Plugin("CertificateSubjectRestriction", certificates.admit, _REQUESTS),
    Plugin("DefaultIngressClass", default_class.admit_ingress, "ingresses.networking.k8s.io"),
    Plugin("PodTopologyLabels", topology.admit, _PODS),
    # Upstream checks this in the registry, not in an admission plugin.
    Plugin("DRAAdminAccess", admin_access.admit, _DEVICES, updates=("status",)),
    Plugin("DRAAdminAccess", admin_access.admit, "resourceclaimtemplates.resource.k8s.io"),
    Plugin("DRADeviceTaints", device_taints.admit, _TAINT_RULES, updates=("",)),
)
_LATER_PLUGINS = (
    "MutatingAdmissionWebhook",
    "OwnerReferencesPermissionEnforcement",
    "ValidatingAdmissionWebhook",
)
OPTIONAL_PLUGINS = frozenset((*(plugin.name for plugin in CHAIN), *_LATER_PLUGINS)) - {
    # A part of each of these runs outside this chain.
    *("NamespaceLifecycle", "LimitRanger", "NodeRestriction", "PodTopologyLabels"),
    # These are not plugins in Kubernetes.
    *("DRAAdminAccess", "DRADeviceTaints"),
}
"""The plugins that ``ApiServerConfig.disabled_admission_plugins`` can switch off."""


@lru_cache(maxsize=4096)
def _plugins_for(
    resource: str, updated: str | None, disabled: frozenset[str]
) -> tuple[Callable[[Admission, Object], None], ...]:
    """Return the plugins for a creation, or for an update of the subresource ``updated``."""
    return tuple(
        plugin.admit
        for plugin in CHAIN
        if plugin.resource in ("", resource) and (updated is None or updated in plugin.updates)
        if plugin.name not in disabled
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


def run_plugins(admission: Admission, obj: Object) -> None:
    """Run the built-in admission plugins on a new or updated object, which they modify in place.

    Raises ``StatusError`` 403 or 404 if a plugin rejects it.
    """
    updated = None if admission.old is None else admission.subresource
    disabled = admission.config.disabled_admission_plugins
    for admit in _plugins_for(admission.kind.group_resource, updated, disabled):
        admit(admission, obj)
