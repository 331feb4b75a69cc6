"""The ``PrepareForCreate`` and ``PrepareForUpdate`` strategies of kube-apiserver's registry.

A create drops the client's status, an update of the main resource keeps the old status, an update
of ``status`` keeps everything else, and ``metadata.generation`` counts changes of the desired
state.
"""

from collections.abc import Callable, Collection
from typing import Any

from kube_actors.api.copy_on_write import Tree, dropped, edited, edited_each, filled, only, replaced
from kube_actors.api.defaults import TEMPLATE_GENERATION, default_status
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.names import decimal_of
from kube_actors.api.releases import DEFAULT_RELEASE
from kube_actors.api.strategy import pods as strategy_pods
from kube_actors.api.strategy.services import kept_allocations, with_families
from kube_actors.api.validation import own_labels

# Kinds that maintain metadata.generation. Custom kinds always do.
_GENERATION = {
    ("", "Pod"),
    ("", "PodTemplate"),
    ("", "ReplicationController"),
    ("admissionregistration.k8s.io", "*"),
    ("apiextensions.k8s.io", "*"),
    ("apps", "DaemonSet"),
    ("apps", "Deployment"),
    ("apps", "ReplicaSet"),
    ("apps", "StatefulSet"),
    ("batch", "CronJob"),
    ("batch", "Job"),
    ("discovery.k8s.io", "EndpointSlice"),
    ("flowcontrol.apiserver.k8s.io", "*"),
    ("networking.k8s.io", "Ingress"),
    ("networking.k8s.io", "IngressClass"),
    ("networking.k8s.io", "NetworkPolicy"),
    ("policy", "PodDisruptionBudget"),
    ("resource.k8s.io", "DeviceClass"),
    ("resource.k8s.io", "DeviceTaintRule"),
    ("resource.k8s.io", "ResourceSlice"),
    ("scheduling.k8s.io", "PriorityClass"),
    ("storage.k8s.io", "CSIDriver"),
}
# Kinds without a spec, and the fields whose changes increment their generation.
_COUNTED_FIELDS: dict[str, tuple[str, ...]] = {
    "EndpointSlice": ("addressType", "endpoints", "ports", "metadata.labels"),
    "MutatingWebhookConfiguration": ("webhooks",),
    "ValidatingWebhookConfiguration": ("webhooks",),
    "PodTemplate": ("template",),
    "PriorityClass": (),
}


_PHASE_TIME = "lastPhaseTransitionTime"
_SOURCES = (("", "PersistentVolumeClaim"), ("snapshot.storage.k8s.io", "VolumeSnapshot"))

# Kinds whose status subresource cannot change labels.
_LABELS_KEPT = {("apps", "Deployment")}
LOCALLY_AVAILABLE = ("True", "Local", "Local APIServices are always available")
"""Status, reason and message of the condition ``Available`` of an APIService without a Service."""


def counts_generation(kind: Kind, gates: Collection[str] = DEFAULT_RELEASE.gates) -> bool:
    """Check whether ``metadata.generation`` is kept for this kind."""
    if kind.definition is not None:
        return True
    if kind.kind == "HorizontalPodAutoscaler":
        return "HPAGeneration" in gates
    return (kind.group, kind.kind) in _GENERATION or (kind.group, "*") in _GENERATION


def _fresh_status(kind: Kind, obj: Object) -> Object:
    if kind.definition is not None:
        return dropped(obj, "status")
    return {**obj, "status": default_status(kind, {})}


def prepare_for_create(
    kind: Kind, obj: Object, gates: Collection[str] = DEFAULT_RELEASE.gates
) -> Object:
    """Prepare a new object for validation: reset its status and set generation 1.

    ``metadata`` must have its name, namespace, uid and creationTimestamp already. Fields that
    only the server sets (selfLink, deletion) are dropped.
    """
    metadata = dropped(
        obj.get("metadata") or {},
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
        "selfLink",
        "resourceVersion",
    )
    if counts_generation(kind, gates) and kind.kind != "CSIDriver":
        metadata = {**metadata, "generation": 1}
    obj = replaced(obj, "metadata", _owned_once(metadata))
    if kind.has_status and not _keeps_status(kind):
        obj = _fresh_status(kind, obj)
    prepare = _CREATE.get((kind.group, kind.kind))
    return prepare(obj) if prepare else obj


def _owned_once(metadata: Tree) -> Tree:
    owners = metadata.get("ownerReferences") or ()
    if len(owners) < 2:
        return metadata
    distinct = {tuple(sorted(each.items())): each for each in owners}
    return {**metadata, "ownerReferences": list(distinct.values())}


def _keeps_status(kind: Kind) -> bool:
    return kind.group == "" and kind.kind == "Node"


def _fresh_namespace(obj: Object) -> Object:
    # The defaults were applied before `generateName` gave the name that this label repeats.
    metadata = obj["metadata"]
    if name := metadata.get("name"):
        labels = {**(metadata.get("labels") or {}), "kubernetes.io/metadata.name": name}
        obj = {**obj, "metadata": {**metadata, "labels": labels}}
    spec = obj.get("spec") or {}
    finalizers = spec.get("finalizers") or []
    if "kubernetes" in finalizers:
        return obj
    return {**obj, "spec": {**spec, "finalizers": [*finalizers, "kubernetes"]}}


def _job_selector(obj: Object) -> Object:
    spec, metadata = obj.get("spec") or {}, obj["metadata"]
    if spec.get("manualSelector") or not metadata.get("uid"):
        return obj
    template = spec.get("template") or {}
    given = (template.get("metadata") or {}).get("labels") or {}
    labels = {**own_labels(metadata), **given}
    template = {**template, "metadata": {**(template.get("metadata") or {}), "labels": labels}}
    selector = spec.get("selector") or {}
    matched = {"batch.kubernetes.io/controller-uid": metadata["uid"]}
    selector = {**selector, "matchLabels": matched | selector.get("matchLabels", {})}
    # A Job without labels defaults to its template's labels; upstream, both share one map.
    if metadata.get("labels", given) == given:
        metadata = {**metadata, "labels": labels}
    return {
        **obj,
        "metadata": metadata,
        "spec": {**spec, "template": template, "selector": selector},
    }


def _stored_versions(obj: Object) -> Object:
    """Add a CRD's storage version to its ``status.storedVersions``."""
    status = obj.get("status") or {}
    versions = status.get("storedVersions") or []
    storage = [each["name"] for each in obj["spec"].get("versions") or () if each.get("storage")]
    if not storage or storage[0] in versions:
        return obj
    return {**obj, "status": {**status, "storedVersions": [*versions, storage[0]]}}


def _template_generation(new: Object, old: Object | None = None) -> Object:
    """Count changes to a DaemonSet's template in the template generation annotation."""
    count = 1
    if old is not None:
        annotation = (old["metadata"].get("annotations") or {}).get(TEMPLATE_GENERATION, "")
        changed = new["spec"]["template"] != old["spec"]["template"]
        count = (decimal_of(annotation) or 1) + changed
    notes = {**(new["metadata"].get("annotations") or {}), TEMPLATE_GENERATION: str(count)}
    return {**new, "metadata": {**new["metadata"], "annotations": notes}}


def _data_sources(new: Object, old: Object | None = None) -> Object:
    """Sync a claim's ``dataSource`` (a PVC or VolumeSnapshot only) and ``dataSourceRef``."""
    spec = new["spec"]
    if (spec.get("dataSourceRef") or {}).get("namespace"):
        spec = dropped(spec, "dataSourceRef")
    source = spec.get("dataSourceRef", spec.get("dataSource"))
    if source is None:
        return replaced(new, "spec", spec)
    if "dataSourceRef" not in spec and (source.get("apiGroup", ""), source["kind"]) not in _SOURCES:
        return {**new, "spec": dropped(spec, "dataSource")}
    return {**new, "spec": filled(spec, {"dataSource": source, "dataSourceRef": source})}


def _dated_phase(volume: Object, timestamp: str | None, before: Tree) -> Object:
    """Set a PersistentVolume's ``lastPhaseTransitionTime``, unless the writer has set a new one."""
    status, earlier = volume["status"], before.get(_PHASE_TIME)
    if status.get(_PHASE_TIME, earlier) != earlier:
        return volume
    since = earlier if status.get("phase") == before.get("phase") else timestamp
    return {**volume, "status": {**status, _PHASE_TIME: since}} if since else volume


def _fresh_volume(obj: Object) -> Object:
    return _dated_phase(obj, obj["metadata"].get("creationTimestamp"), {})


def _secret_names(new: Object, old: Object | None = None) -> Object:
    return edited_each(new, "secrets", lambda each: only(each, "name"))


def _available_if_local(obj: Object) -> Object:
    if (obj.get("spec") or {}).get("service") is not None:
        return obj
    status, reason, message = LOCALLY_AVAILABLE
    condition = {"type": "Available", "status": status, "reason": reason, "message": message}
    condition["lastTransitionTime"] = obj["metadata"].get("creationTimestamp")
    return {**obj, "status": {"conditions": [condition]}}


_CREATE: dict[tuple[str, str], Callable[[Object], Object]] = {
    ("", "Service"): with_families,
    ("", "PersistentVolume"): _fresh_volume,
    ("", "PersistentVolumeClaim"): _data_sources,
    ("", "ServiceAccount"): _secret_names,
    ("apps", "DaemonSet"): _template_generation,
    ("apiextensions.k8s.io", "CustomResourceDefinition"): _stored_versions,
    ("apiregistration.k8s.io", "APIService"): _available_if_local,
    ("", "Namespace"): _fresh_namespace,
    ("", "Pod"): strategy_pods.fresh,
    ("batch", "Job"): _job_selector,
}


def prepare_for_update(
    kind: Kind,
    new: Object,
    old: Object,
    subresource: str = "",
    gates: Collection[str] = DEFAULT_RELEASE.gates,
    timestamp: str | None = None,
) -> Object:
    """Prepare an updated object for validation, given the stored object ``old``.

    An empty ``subresource`` means the main resource. ``status`` updates only the status, labels,
    annotations, owners and finalizers (less metadata for some kinds). ``approval``,
    ``ephemeralcontainers``, ``resize`` and ``finalize`` update only their own fields.
    """
    new = replaced(new, "metadata", _kept_metadata(new, old, subresource))
    if subresource == "status":
        new = _status_update(kind, new, old)
        match kind.group, kind.kind:
            case "", "PersistentVolume":
                return _dated_phase(new, timestamp, old.get("status") or {})
            case "apps", "DaemonSet":
                return _template_generation(new, old)
        return new
    if subresource == "approval":
        new_status, status = new.get("status") or {}, old.get("status") or {}
        merged = {**status, "conditions": new_status.get("conditions", [])}
        return {**old, "metadata": new["metadata"], "status": merged}
    if subresource == "finalize":
        # An empty list is stored as unset.
        kept = dropped(old.get("spec") or {}, "finalizers")
        spec = {**kept, **only(new.get("spec") or {}, "finalizers")}
        return {**old, "metadata": new["metadata"], "spec": spec}
    if kind.group_resource == "pods" and "resources" in old.get("spec", ()):
        # A client that does not know pod-level resources leaves them out.
        new = {**new, "spec": filled(new["spec"], only(old["spec"], "resources"))}
    if subresource == "ephemeralcontainers":
        new = strategy_pods.only_ephemeral_containers(new, old)
    elif subresource == "resize":
        new = strategy_pods.only_resources(new, old)
    if kind.has_status:
        new = replaced(new, "status", old["status"]) if "status" in old else dropped(new, "status")
    keep = _UPDATE.get((kind.group, kind.kind))
    if keep is not None:
        new = keep(new, old)
    return _with_generation(kind, new, old) if counts_generation(kind, gates) else new


def _kept_metadata(new: Object, old: Object, subresource: str) -> Tree:
    metadata, before = new.get("metadata") or {}, old.get("metadata") or {}
    if subresource == "status" and new.get("kind") == "Pod":
        # Old kubelets wrote back stale copies of these fields and undid other clients' changes.
        others = ("ownerReferences", "deletionTimestamp")
        metadata = {**dropped(metadata, *others), **only(before, *others)}
    # Stored timestamps always win. A changed uid or grace period is left in, so that validation
    # rejects it as immutable.
    for key in ("creationTimestamp", "deletionTimestamp"):
        if before.get(key):
            metadata = {**metadata, key: before[key]}
    for key in ("uid", "deletionGracePeriodSeconds"):
        if key in before and not metadata.get(key):
            metadata = {**metadata, key: before[key]}
    metadata = dropped(_owned_once(metadata), "selfLink", "generation")
    return {**metadata, **only(before, "generation")}


def _status_update(kind: Kind, new: Object, old: Object) -> Object:
    status = new.get("status")
    if kind.definition is None:
        kept = only(old.get("status") or {}, "qosClass")
        status = filled(default_status(kind, status or {}), kept)
    result = {**old, "apiVersion": new.get("apiVersion", old.get("apiVersion"))}
    result["metadata"] = new["metadata"]
    if kind.status_keeps_metadata:
        result["metadata"] = {**old["metadata"], **only(new["metadata"], "managedFields")}
    elif (kind.group, kind.kind) in _LABELS_KEPT:
        others = dropped(new["metadata"], "labels")
        result["metadata"] = {**others, **only(old["metadata"], "labels")}
    if status is None:
        return dropped(result, "status")
    return {**result, "status": status}


def _with_generation(kind: Kind, new: Object, old: Object) -> Object:
    generation = (old.get("metadata") or {}).get("generation", 0)
    if _counted(kind, new) != _counted(kind, old):
        generation += 1
    if not generation:
        return new
    return edited(new, "metadata", lambda meta: {**meta, "generation": generation})


def _counted(kind: Kind, obj: Object) -> Any:
    if kind.definition is not None:
        # Without a status subresource, status changes increment the generation too.
        return dropped(obj, "metadata")
    fields = _COUNTED_FIELDS.get(kind.kind)
    metadata = obj.get("metadata") or {}
    if kind.kind == "Deployment":
        return obj.get("spec"), metadata.get("annotations") or {}
    if fields is None:
        return obj.get("spec")
    return [
        metadata.get("labels") if field == "metadata.labels" else obj.get(field) for field in fields
    ]


def _kept_finalizers(new: Object, old: Object) -> Object:
    finalizers = (old.get("spec") or {}).get("finalizers")
    spec = dropped(new.get("spec") or {}, "finalizers")
    if finalizers is not None:
        spec = {**spec, "finalizers": finalizers}
    return {**new, "spec": spec}


def _kept_spec(new: Object, old: Object) -> Object:
    return {**new, "spec": old.get("spec") or {}}


_UPDATE: dict[tuple[str, str], Callable[[Object, Object], Object]] = {
    ("", "PersistentVolumeClaim"): _data_sources,
    ("", "ServiceAccount"): _secret_names,
    ("apps", "DaemonSet"): _template_generation,
    ("apiextensions.k8s.io", "CustomResourceDefinition"): lambda new, old: _stored_versions(new),
    ("", "Namespace"): _kept_finalizers,
    ("", "Service"): kept_allocations,
    ("certificates.k8s.io", "CertificateSigningRequest"): _kept_spec,
}


def graceful_deletion_s(kind: Kind, obj: Object, requested_s: int | None) -> int:
    """Return the grace period of a deletion in seconds; 0 removes the object at once."""
    if kind.group or kind.kind != "Pod":
        return 0
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    if not spec.get("nodeName") or status.get("phase") in {"Failed", "Succeeded"}:
        return 0
    default = int(spec.get("terminationGracePeriodSeconds") or 0)
    period = default if requested_s is None else requested_s
    return 1 if period < 0 else period
