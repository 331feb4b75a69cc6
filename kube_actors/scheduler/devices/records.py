"""The scheduler's projections of ResourceSlices and ResourceClaims."""

from typing import Any

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.cel import device_value
from kube_actors.api.selectors import NodeTerm, node_term

DeviceId = tuple[str, str, str]
"""Driver, pool and name."""


@frozen(eq=False)
class Device:
    """A device that a ResourceSlice offers for dynamic resource allocation.

    ``node_selector_term`` selects the nodes that can use it, and is empty for all nodes.
    ``value`` is the device as CEL selectors see it, and ``selector_results`` caches their results.
    """

    id: DeviceId
    node_selector_term: Object
    value: dict[str, Any] = field(repr=False)
    selector_results: dict[str, bool] = field(factory=dict, repr=False)

    def is_selected(self, selector: Object) -> bool:
        """Check whether a DeviceTaintRule's ``deviceSelector`` selects this device."""
        parts = zip(("driver", "pool", "device"), self.id, strict=True)
        return all(selector.get(key, own) == own for key, own in parts)

    def attribute(self, name: str) -> Any:
        """Return the attribute ``domain/name`` with its type (so 1 differs from true), or None."""
        domain, _, own = name.rpartition("/")
        found = self.value["attributes"][domain].get(own)
        return None if found is None else (type(found), found)


@frozen(eq=False)
class Slice:
    """The fields of a ResourceSlice that scheduling reads.

    ``count`` is the number of slices in its pool. Its devices are available on the node named in
    ``node``, or on the nodes that the selector ``term`` matches. If neither is set, they are
    available on all nodes.
    """

    name: str
    pool: tuple[str, str]
    generation: int
    count: int
    node: str
    term: NodeTerm | None
    devices: tuple[Device, ...]


def project_slice(obj: Object) -> Slice:
    """Read a ResourceSlice."""
    spec, pool = obj["spec"], obj["spec"]["pool"]
    driver, node = spec["driver"], spec.get("nodeName", "")
    node_selector_term = (
        spec["nodeSelector"]["nodeSelectorTerms"][0] if "nodeSelector" in spec else {}
    )
    term = node_term(node_selector_term) if "nodeSelector" in spec else None
    if node:
        node_selector_term = {
            "matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]
        }
    devices = tuple(
        Device((driver, pool["name"], each["name"]), node_selector_term, device_value(driver, each))
        for each in spec.get("devices") or ()
    )
    size = (pool["generation"], pool["resourceSliceCount"])
    return Slice(obj["metadata"]["name"], (driver, pool["name"]), *size, node, term, devices)


@frozen
class DeviceClaim:
    """The fields of a ResourceClaim that scheduling reads.

    ``devices_spec`` is its ``spec.devices``. ``terms`` are the node selector terms for the nodes
    that can use the allocated devices. ``consumers`` has the uids in ``status.reservedFor``, and
    ``owners`` those in ``ownerReferences``.
    """

    key: tuple[str, str]
    uid: str
    revision: int
    deleting: bool
    devices_spec: Object
    allocation: Object | None
    terms: tuple[NodeTerm, ...] | None
    consumers: tuple[str, ...]
    owners: tuple[str, ...]


def project_claim(obj: Object) -> DeviceClaim:
    """Read a ResourceClaim."""
    meta, status = obj["metadata"], obj.get("status") or {}
    selector = (status.get("allocation") or {}).get("nodeSelector")
    return DeviceClaim(
        key=(meta["namespace"], meta["name"]),
        uid=meta["uid"],
        revision=int(meta["resourceVersion"]),
        deleting="deletionTimestamp" in meta,
        devices_spec=obj["spec"]["devices"],
        allocation=status.get("allocation"),
        terms=tuple(map(node_term, selector["nodeSelectorTerms"])) if selector else None,
        consumers=tuple(each["uid"] for each in status.get("reservedFor") or ()),
        owners=tuple(each["uid"] for each in meta.get("ownerReferences") or ()),
    )
