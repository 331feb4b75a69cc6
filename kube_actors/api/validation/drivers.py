"""Validation of CSI kinds: drivers, nodes, capacities, attachments and attribute classes."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.copy_on_write import dropped
from kube_actors.api.validation.numbers import (
    driver_name,
    each_at,
    named,
    not_negative,
    once,
    one_of,
    quantity,
    repeated,
    required,
    spec_of,
    unchanged,
    unseen,
)
from kube_actors.api.validation.pods.volumes import token_lifetime

_DRIVER_NAME_MAX = 63


def csi_driver(obj: Tree) -> Causes:
    """Validate a CSIDriver (``ValidateCSIDriver``) whose defaults have already been applied."""
    spec, name = spec_of(obj), obj["metadata"].get("name") or ""
    if len(name) > _DRIVER_NAME_MAX:
        yield Cause.too_long("metadata.name", _DRIVER_NAME_MAX)
    for key in ("attachRequired", "podInfoOnMount", "storageCapacity"):
        if spec.get(key) is None:
            yield Cause.required(f"spec.{key}")
    yield from one_of(spec, "fsGroupPolicy", "spec", ("File", "None", "ReadWriteOnceWithFSType"))
    for mode in spec.get("volumeLifecycleModes") or ():
        if mode not in ("Ephemeral", "Persistent"):
            path = "spec.volumeLifecycleModes"
            yield Cause.not_supported(path, mode, ("Persistent", "Ephemeral"))
    yield from once(spec.get("tokenRequests"), "spec.tokenRequests", "audience")
    for request, here in each_at(spec, "tokenRequests", "spec"):
        yield from token_lifetime(request, here)
    in_secrets = spec.get("serviceAccountTokenInSecrets")
    if in_secrets is not None and not spec.get("tokenRequests"):
        detail = "serviceAccountTokenInSecrets is set but no tokenRequests are specified"
        yield Cause.invalid("spec.serviceAccountTokenInSecrets", in_secrets, detail)
    period_s = spec.get("nodeAllocatableUpdatePeriodSeconds", 10)
    if period_s < 10:
        detail = "must be greater than or equal to 10 seconds"
        yield Cause.invalid("spec.nodeAllocatableUpdatePeriodSeconds", period_s, detail)


def csi_node(obj: Tree) -> Causes:
    """Validate a CSINode (``ValidateCSINode``): each driver needs a node ID and a unique name."""
    seen: set[str] = set()
    for index, driver in enumerate(spec_of(obj).get("drivers") or ()):
        here, name = f"spec.drivers[{index}]", driver.get("name") or ""
        yield from driver_name(name, f"{here}.name")
        if not driver.get("nodeID"):
            yield Cause.required(f"{here}.nodeID")
        yield from unseen(name, f"{here}.name", seen)
        yield from not_negative(driver.get("allocatable") or {}, "count", f"{here}.allocatable")
        keys = driver.get("topologyKeys") or []
        for key in keys:
            yield from named(key, here, names.qualified_name)
        yield from (Cause.duplicate(here, keys[at]) for at in repeated(keys))


def csi_node_update(new: Tree, old: Tree) -> Causes:
    """Validate a CSINode update: an existing driver's node ID and topology keys are immutable.

    Source: Kubernetes' ``ValidateCSINodeUpdate``.
    """
    before = {each["name"]: each for each in spec_of(old).get("drivers") or ()}
    for driver in spec_of(new).get("drivers") or ():
        earlier = dropped(before.get(driver["name"], driver), "allocatable")
        yield from unchanged(dropped(driver, "allocatable"), earlier, "spec.drivers")


def storage_capacity(obj: Tree) -> Causes:
    """Validate a CSIStorageCapacity: a valid class name and a non-negative capacity.

    Source: Kubernetes' ``ValidateCSIStorageCapacity``.
    """
    yield from named(obj.get("storageClassName") or "", "storageClassName", names.dns1123_subdomain)
    yield from quantity(obj.get("capacity", 0), "capacity")


def attachment(obj: Tree) -> Causes:
    """Validate a VolumeAttachment: it needs exactly one source, a PV name or an inline spec.

    Source: Kubernetes' ``ValidateVolumeAttachment``.
    """
    spec = spec_of(obj)
    yield from driver_name(spec.get("attacher") or "", "spec.attacher")
    source = spec.get("source") or {}
    name, inline = source.get("persistentVolumeName"), source.get("inlineVolumeSpec")
    if (name is None) == (inline is None):
        detail = "must specify exactly one of inlineVolumeSpec and persistentVolumeName"
        yield (Cause.required if name is None else Cause.forbidden)("spec.source", detail)
    elif name == "":
        detail = "must specify non empty persistentVolumeName"
        yield Cause.required("spec.source.persistentVolumeName", detail)
    yield from named(name, "spec.source.persistentVolumeName", names.dns1123_subdomain)
    yield from named(spec.get("nodeName") or "", "spec.nodeName", names.dns1123_subdomain)


def attributes_class(obj: Tree) -> Causes:
    """Validate a VolumeAttributesClass (``ValidateVolumeAttributesClass``)."""
    driver = obj.get("driverName", "").lower()
    yield from named(driver, "driverName", names.qualified_name, required=True)
    yield from required(obj, ("parameters",), "", "must contain at least one key/value pair")


def attributes_class_update(new: Tree, old: Tree) -> Causes:
    """Validate a VolumeAttributesClass update: the driver and parameters are immutable.

    Source: Kubernetes' ``ValidateVolumeAttributesClassUpdate``.
    """
    for key in ("driverName", "parameters"):
        if new.get(key) != old.get(key):
            yield Cause.forbidden(key, f"updates to {key} are forbidden.")


def spec_update(new: Tree, old: Tree) -> Causes:
    """Validate an update of a kind whose whole spec is immutable, such as VolumeAttachment."""
    yield from unchanged(spec_of(new), spec_of(old), "spec")
