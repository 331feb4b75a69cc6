"""Validation of persistent volumes, claims and storage classes."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.copy_on_write import dropped
from kube_actors.api.quantities import parse_quantity
from kube_actors.api.validation.numbers import (
    each_at,
    named,
    once,
    one_of,
    positive,
    repeated,
    required,
    unchanged,
)
from kube_actors.api.validation.pods.claims import VOLUME_MODES, access_modes, claim_spec
from kube_actors.api.validation.pods.scheduling import node_selector
from kube_actors.api.validation.pods.updates import differences
from kube_actors.api.validation.pods.volumes import one_source

_RECLAIM = ("Delete", "Recycle", "Retain")
_BINDING = ("Immediate", "WaitForFirstConsumer")
_NOT_SOURCES = {
    "accessModes",
    "capacity",
    "claimRef",
    "mountOptions",
    "nodeAffinity",
    "persistentVolumeReclaimPolicy",
    "storageClassName",
    "volumeAttributesClassName",
    "volumeMode",
}
_CLAIM_FORBIDDEN = (
    "spec is immutable after creation except resources.requests and volumeAttributesClassName "
    "for bound claims"
)


def _sources(spec: Tree) -> Tree:
    return {key: value for key, value in spec.items() if key not in _NOT_SOURCES}


def persistent_volume(obj: Tree) -> Causes:
    """Validate a PersistentVolume.

    It needs exactly one volume source, and its ``capacity`` must list ``storage`` and nothing else.
    Source: Kubernetes' ``ValidatePersistentVolume``.
    """
    spec = obj.get("spec") or {}
    yield from access_modes(spec, "spec", "")
    capacity = spec.get("capacity") or {}
    if not capacity:
        yield Cause.required("spec.capacity")
    if set(capacity) != {"storage"}:
        yield Cause.not_supported("spec.capacity", capacity or None, ("storage",))
    for name, amount in capacity.items():
        yield from positive(amount, f"spec.capacity[{name}]")
    policy = "persistentVolumeReclaimPolicy"
    yield from one_of(spec, policy, "spec", _RECLAIM)
    yield from one_of(spec, "volumeMode", "spec", VOLUME_MODES)
    yield from one_source(spec, _sources(spec), "spec")
    yield from named(spec.get("storageClassName"), "spec.storageClassName", names.dns1123_subdomain)
    attributes, here = spec.get("volumeAttributesClassName"), "spec.volumeAttributesClassName"
    if attributes == "":
        yield Cause.required(here, "an empty string is disallowed")
    yield from named(attributes or None, here, names.dns1123_subdomain)
    if attributes is not None and "csi" not in spec:
        yield Cause.required("spec.csi", "has to be specified when using volumeAttributesClassName")
    mounted = (spec.get("hostPath") or {}).get("path", "")
    if mounted and not mounted.strip("/") and spec.get(policy) == "Recycle":
        detail = "may not be 'recycle' for a hostPath mount of '/'"
        yield Cause.forbidden(f"spec.{policy}", detail)
    if "local" in spec and "nodeAffinity" not in spec:
        yield Cause.required("spec.nodeAffinity", "Local volume requires node affinity")
    if spec.get("nodeAffinity") == {}:
        yield Cause.required("spec.nodeAffinity.required", "must specify required node constraints")
    chosen = (spec.get("nodeAffinity") or {}).get("required")
    if chosen is not None:
        yield from node_selector(chosen, "spec.nodeAffinity.required")


def persistent_volume_update(new: Tree, old: Tree) -> Causes:
    """Validate a PersistentVolume update: source, volume mode and node affinity are immutable.

    Source: Kubernetes' ``ValidatePersistentVolumeUpdate``.
    """
    after, before = new.get("spec") or {}, old.get("spec") or {}
    if _sources(after) != _sources(before):
        detail = "spec.persistentvolumesource is immutable after creation"
        lines = differences(_sources(before), _sources(after), "spec")
        yield Cause.forbidden("spec.persistentvolumesource", "\n".join([detail, *lines]))
    yield from unchanged(after.get("volumeMode"), before.get("volumeMode"), "volumeMode")
    if "nodeAffinity" in before:
        detail = "field is immutable, except for updating from beta label to GA"
        yield from unchanged(
            after.get("nodeAffinity"), before["nodeAffinity"], "nodeAffinity", detail
        )


def claim(obj: Tree) -> Causes:
    """Validate a PersistentVolumeClaim (``ValidatePersistentVolumeClaim``)."""
    return claim_spec(obj["spec"], "spec")


def claim_update(new: Tree, old: Tree) -> Causes:
    """Validate a PVC update: the spec is mostly immutable, and cannot shrink below capacity.

    Source: Kubernetes' ``ValidatePersistentVolumeClaimUpdate``.
    """
    after, before = new.get("spec") or {}, old.get("spec") or {}
    free = set()
    # The controller sets volumeName once to bind a claim; a bound claim may be resized.
    if not before.get("volumeName"):
        free.add("volumeName")
    bound = (old.get("status") or {}).get("phase") == "Bound"
    if bound:
        free |= {"resources", "volumeAttributesClassName"}
    if before.get("storageClassName") is None:
        free.add("storageClassName")
    now, was = dropped(after, *free), dropped(before, *free)
    if now != was:
        lines = differences(was, now, "spec")
        yield Cause.forbidden("spec", "\n".join([_CLAIM_FORBIDDEN, *lines]))
    yield from _no_less(new, old)
    key, applied = "volumeAttributesClassName", "currentVolumeAttributesClassName"
    emptied = after.get(key) != before.get(key) and not after.get(key)
    if emptied and applied in (old.get("status") or {}):
        empty = "empty string" if key in after else "nil"
        detail = f"update to {empty} is forbidden when status.{applied} is not nil"
        yield Cause.forbidden(f"spec.{key}", detail)


def _no_less(new: Tree, old: Tree) -> Causes:
    """Check that a lowered storage request, after a failed expansion, stays above the capacity."""
    requested, was = (_storage(each["spec"]["resources"].get("requests")) for each in (new, old))
    if requested < was and requested <= _storage((old.get("status") or {}).get("capacity")):
        path = "spec.resources.requests.storage"
        yield Cause.forbidden(path, "field can not be less than status.capacity")


def _storage(amounts: Tree | None) -> int:
    return parse_quantity((amounts or {}).get("storage", 0)).nano


def storage_class(obj: Tree) -> Causes:
    """Validate a defaulted StorageClass (``ValidateStorageClass``)."""
    yield from named(obj["provisioner"].lower(), "provisioner", names.qualified_name, required=True)
    if obj["reclaimPolicy"] not in ("", "Delete", "Retain"):
        yield Cause.not_supported("reclaimPolicy", obj["reclaimPolicy"], ("Delete", "Retain"))
    if obj["volumeBindingMode"] not in _BINDING:
        yield Cause.not_supported("volumeBindingMode", obj["volumeBindingMode"], _BINDING)
    terms = obj.get("allowedTopologies") or ()
    for index in repeated(map(str, terms)):
        yield Cause.duplicate(f"allowedTopologies[{index}].matchLabelExpressions", "")
    for index, term in enumerate(terms):
        path = f"allowedTopologies[{index}]"
        yield from once(term.get("matchLabelExpressions"), f"{path}.matchLabelExpressions", "key")
        for requirement, here in each_at(term, "matchLabelExpressions", path):
            yield from named(requirement["key"], f"{here}.key", names.qualified_name)
            yield from required(requirement, ("values",), here)
            yield from once(requirement.get("values"), f"{here}.values")
