"""Table of the built-in kinds of the newest Kubernetes, in discovery order. It is not generated.

``releases`` says which of them an earlier version lacks. The order matters: a resource name without
a group, such as ``events``, resolves to the first group that has it.
"""

from collections.abc import Mapping
from typing import Any, NamedTuple

ALL_VERBS = (
    "create",
    "delete",
    "deletecollection",
    "get",
    "list",
    "patch",
    "update",
    "watch",
)
TERMINATING_VERBS = ("delete", "deletecollection", "get", "list", "watch")
_CREATE = ("create",)
_NAMESPACE_VERBS = ("create", "delete", "get", "list", "patch", "update", "watch")
_READ = ("get", "list")
_PROXY_VERBS = ("create", "delete", "get", "patch", "update")

# name: (group, version and kind of the body, verbs). Other subresources use the parent's kind.
SUBRESOURCES: dict[str, tuple[str, str, str, tuple[str, ...]]] = {
    "scale": ("autoscaling", "v1", "Scale", ("get", "patch", "update")),
    "eviction": ("policy", "v1", "Eviction", _CREATE),
    "token": ("authentication.k8s.io", "v1", "TokenRequest", _CREATE),
    "binding": ("", "v1", "Binding", _CREATE),
    "log": ("", "v1", "Pod", ("get",)),
    "exec": ("", "v1", "PodExecOptions", ("create", "get")),
    "attach": ("", "v1", "PodAttachOptions", ("create", "get")),
    "portforward": ("", "v1", "PodPortForwardOptions", ("create", "get")),
    "proxy": ("", "v1", "PodProxyOptions", _PROXY_VERBS),
}

# Resources whose DELETE returns the deleted object instead of a Status.
STATUS_KEEPS_METADATA = {
    *("APIService", "CSINode", "DeviceTaintRule", "FlowSchema", "PodCertificateRequest"),
    *("PriorityLevelConfiguration", "ResourceClaim", "ServiceCIDR", "StorageVersionMigration"),
    *("ValidatingAdmissionPolicy", "VolumeAttachment"),
}
ANSWERS_DELETED = {
    "": frozenset(
        (
            "pods",
            "services",
            "serviceaccounts",
            "persistentvolumes",
            "persistentvolumeclaims",
            "podtemplates",
            "resourcequotas",
            "namespaces",
        )
    ),
    "storage.k8s.io": frozenset(
        (
            "csidrivers",
            "csinodes",
            "storageclasses",
            "volumeattachments",
            "volumeattributesclasses",
        )
    ),
    "resource.k8s.io": frozenset(
        ("deviceclasses", "resourceclaims", "resourceclaimtemplates", "resourceslices")
    ),
}


class Row(NamedTuple):
    """One row of the table of built-in kinds: a kind's names, scope, subresources and verbs.

    If ``plural`` is empty, the plural is the kind in lower case with an s appended.
    """

    kind: str
    short_names: tuple[str, ...] = ()
    plural: str = ""
    namespaced: bool = True
    subresources: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    verbs: tuple[str, ...] = ALL_VERBS
    storage: str = ""
    schema: Mapping[str, Any] | None = None
    """The schema, for a kind that the published schemas lack."""


def _cluster(
    kind: str,
    short_names: tuple[str, ...] = (),
    plural: str = "",
    subresources: tuple[str, ...] = (),
    categories: tuple[str, ...] = (),
    verbs: tuple[str, ...] = ALL_VERBS,
) -> Row:
    return Row(kind, short_names, plural, False, subresources, categories, verbs)


_ALL = ("all",)
_STATUS = ("status",)
_SCALED = ("scale", "status")

_CORE = (
    Row("Binding", verbs=_CREATE),
    _cluster("ComponentStatus", ("cs",), "componentstatuses", verbs=_READ),
    Row("ConfigMap", ("cm",)),
    Row("Endpoints", ("ep",), "endpoints"),
    Row("Event", ("ev",)),
    Row("LimitRange", ("limits",)),
    _cluster("Namespace", ("ns",), subresources=("finalize", "status"), verbs=_NAMESPACE_VERBS),
    _cluster("Node", ("no",), subresources=("proxy", "status")),
    Row("PersistentVolumeClaim", ("pvc",), subresources=_STATUS),
    _cluster("PersistentVolume", ("pv",), subresources=_STATUS),
    Row(
        "Pod",
        ("po",),
        categories=_ALL,
        subresources=(
            "attach",
            "binding",
            "ephemeralcontainers",
            "eviction",
            "exec",
            "log",
            "portforward",
            "proxy",
            "resize",
            "status",
        ),
    ),
    Row("PodTemplate"),
    Row("ReplicationController", ("rc",), categories=_ALL, subresources=_SCALED),
    Row("ResourceQuota", ("quota",), subresources=_STATUS),
    Row("Secret"),
    Row("ServiceAccount", ("sa",), subresources=("token",)),
    Row("Service", ("svc",), categories=_ALL, subresources=("proxy", "status")),
)

_APPS = (
    Row("ControllerRevision"),
    Row("DaemonSet", ("ds",), categories=_ALL, subresources=_STATUS),
    Row("Deployment", ("deploy",), categories=_ALL, subresources=_SCALED),
    Row("ReplicaSet", ("rs",), categories=_ALL, subresources=_SCALED),
    Row("StatefulSet", ("sts",), categories=_ALL, subresources=_SCALED),
)

_ADMISSION = (
    _cluster("MutatingAdmissionPolicy", (), "mutatingadmissionpolicies", (), ("api-extensions",)),
    _cluster("MutatingAdmissionPolicyBinding", categories=("api-extensions",)),
    _cluster("MutatingWebhookConfiguration", categories=("api-extensions",)),
    _cluster(
        "ValidatingAdmissionPolicy",
        (),
        "validatingadmissionpolicies",
        _STATUS,
        ("api-extensions",),
    ),
    _cluster("ValidatingAdmissionPolicyBinding", categories=("api-extensions",)),
    _cluster("ValidatingWebhookConfiguration", categories=("api-extensions",)),
)

_QUANTITIES = {
    "type": "object",
    "description": "Amounts by resource: cpu in cores, memory in bytes.",
    "additionalProperties": {"type": "string", "format": "quantity"},
}


def _metrics(**more: Any) -> dict[str, Any]:
    moment = {"type": "string", "format": "date-time"}
    return {
        "type": "object",
        "description": "Average resource usage over the window that ended at the timestamp.",
        "properties": {"timestamp": moment, "window": {"type": "string"}, **more},
    }


_CONTAINER = {
    "type": "object",
    "properties": {"name": {"type": "string"}, "usage": _QUANTITIES},
}
_METRICS = (
    Row("NodeMetrics", (), "nodes", False, verbs=_READ, schema=_metrics(usage=_QUANTITIES)),
    Row(
        "PodMetrics",
        plural="pods",
        verbs=_READ,
        schema=_metrics(containers={"type": "array", "items": _CONTAINER}),
    ),
)

_AUTOSCALER_NAMES = ("HorizontalPodAutoscaler", ("hpa",))
_TRUST_BUNDLE = _cluster("ClusterTrustBundle")
_MIGRATION = _cluster("StorageVersionMigration", subresources=_STATUS)

GROUPS: tuple[tuple[str, str, tuple[Row, ...]], ...] = (
    ("", "v1", _CORE),
    (
        "apiregistration.k8s.io",
        "v1",
        (_cluster("APIService", (), "", _STATUS, ("api-extensions",)),),
    ),
    ("apps", "v1", _APPS),
    ("events.k8s.io", "v1", (Row("Event", ("ev",), storage="v1"),)),
    (
        "authentication.k8s.io",
        "v1",
        (_cluster("SelfSubjectReview", verbs=_CREATE), _cluster("TokenReview", verbs=_CREATE)),
    ),
    (
        "authorization.k8s.io",
        "v1",
        (
            Row("LocalSubjectAccessReview", verbs=_CREATE),
            _cluster("SelfSubjectAccessReview", verbs=_CREATE),
            _cluster("SelfSubjectRulesReview", verbs=_CREATE),
            _cluster("SubjectAccessReview", verbs=_CREATE),
        ),
    ),
    (
        "autoscaling",
        "v2",
        (Row(*_AUTOSCALER_NAMES, categories=_ALL, subresources=_STATUS),),
    ),
    (
        "autoscaling",
        "v1",
        (Row(*_AUTOSCALER_NAMES, categories=_ALL, subresources=_STATUS, storage="autoscaling/v2"),),
    ),
    (
        "batch",
        "v1",
        (
            Row("CronJob", ("cj",), categories=_ALL, subresources=_STATUS),
            Row("Job", categories=_ALL, subresources=_STATUS),
        ),
    ),
    (
        "certificates.k8s.io",
        "v1",
        (
            _cluster("CertificateSigningRequest", ("csr",), "", ("approval", "status")),
            _TRUST_BUNDLE._replace(storage="certificates.k8s.io/v1beta1"),
            Row("PodCertificateRequest", subresources=_STATUS),
        ),
    ),
    (
        "networking.k8s.io",
        "v1",
        (
            _cluster("IngressClass", (), "ingressclasses"),
            Row("Ingress", ("ing",), "ingresses", subresources=_STATUS),
            _cluster("IPAddress", ("ip",), "ipaddresses"),
            Row("NetworkPolicy", ("netpol",), "networkpolicies"),
            _cluster("ServiceCIDR", subresources=_STATUS),
        ),
    ),
    ("policy", "v1", (Row("PodDisruptionBudget", ("pdb",), subresources=_STATUS),)),
    (
        "rbac.authorization.k8s.io",
        "v1",
        (
            _cluster("ClusterRoleBinding"),
            _cluster("ClusterRole"),
            Row("RoleBinding"),
            Row("Role"),
        ),
    ),
    (
        "storage.k8s.io",
        "v1",
        (
            _cluster("CSIDriver"),
            _cluster("CSINode", subresources=_STATUS),
            Row("CSIStorageCapacity", (), "csistoragecapacities"),
            _cluster("StorageClass", ("sc",), "storageclasses"),
            _cluster("VolumeAttachment", subresources=_STATUS),
            _cluster("VolumeAttributesClass", ("vac",), "volumeattributesclasses"),
        ),
    ),
    ("admissionregistration.k8s.io", "v1", _ADMISSION),
    (
        "apiextensions.k8s.io",
        "v1",
        (_cluster("CustomResourceDefinition", ("crd", "crds"), "", _STATUS, ("api-extensions",)),),
    ),
    ("scheduling.k8s.io", "v1", (_cluster("PriorityClass", ("pc",), "priorityclasses"),)),
    ("coordination.k8s.io", "v1", (Row("Lease"),)),
    ("node.k8s.io", "v1", (_cluster("RuntimeClass", (), "runtimeclasses"),)),
    ("discovery.k8s.io", "v1", (Row("EndpointSlice"),)),
    (
        "resource.k8s.io",
        "v1",
        (
            _cluster("DeviceClass", (), "deviceclasses"),
            _cluster("DeviceTaintRule", subresources=_STATUS),
            Row("ResourceClaim", subresources=_STATUS),
            Row("ResourceClaimTemplate"),
            _cluster("ResourceSlice"),
        ),
    ),
    (
        "flowcontrol.apiserver.k8s.io",
        "v1",
        (
            _cluster("FlowSchema", subresources=_STATUS),
            _cluster("PriorityLevelConfiguration", subresources=_STATUS),
        ),
    ),
    (
        "storagemigration.k8s.io",
        "v1",
        (_MIGRATION._replace(storage="storagemigration.k8s.io/v1beta1"),),
    ),
    ("metrics.k8s.io", "v1beta1", _METRICS),
)

BETA_GROUPS: tuple[tuple[str, str, tuple[Row, ...]], ...] = (
    ("certificates.k8s.io", "v1beta1", (_TRUST_BUNDLE,)),
    ("storagemigration.k8s.io", "v1beta1", (_MIGRATION,)),
)
"""Served only on request. As in Kubernetes 1.37, the stable kinds are stored in these versions."""
