"""The scheduler's projections of ResourceSlices and ResourceClaims."""

from typing import Any

from attrs import field, frozen

from kube_actors.api import Object
from kube_actors.api.cel import device_value
from kube_actors.api.selectors import NodeTerm, node_term

DeviceId = tuple[str, str, str]
"""Driver, pool and name."""


@frozen(eq=False)
class Device:
    """A DRA device; ``place`` is the node selector term for it, empty for all nodes.

    ``value`` is the input of CEL selectors; ``verdicts`` caches their results.
    """

    id: DeviceId
    place: Object
    value: dict[str, Any] = field(repr=False)
    verdicts: dict[str, bool] = field(factory=dict, repr=False)

    def attribute(self, name: str) -> Any:
        """Return the attribute ``domain/name`` with its type (so 1 differs from true), or None."""
        domain, _, own = name.rpartition("/")
        found = self.value["attributes"][domain].get(own)
        return None if found is None else (type(found), found)


@frozen(eq=False)
class Slice:
    """A ResourceSlice, one of ``count`` in its pool.

    It is available on one ``node``, on the nodes that ``term`` selects, or on all.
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
    place = spec["nodeSelector"]["nodeSelectorTerms"][0] if "nodeSelector" in spec else {}
    term = node_term(place) if "nodeSelector" in spec else None
    if node:
        place = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}
    devices = tuple(
        Device((driver, pool["name"], each["name"]), place, device_value(driver, each))
        for each in spec.get("devices") or ()
    )
    size = (pool["generation"], pool["resourceSliceCount"])
    return Slice(obj["metadata"]["name"], (driver, pool["name"]), *size, node, term, devices)


@frozen
class DeviceClaim:
    """A ResourceClaim; ``asked`` is its ``spec.devices``.

    ``terms`` select the nodes that can use its ``allocation``. ``consumers`` and ``owners`` are
    uids.
    """

    key: tuple[str, str]
    uid: str
    revision: int
    deleting: bool
    asked: Object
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
        asked=obj["spec"]["devices"],
        allocation=status.get("allocation"),
        terms=tuple(map(node_term, selector["nodeSelectorTerms"])) if selector else None,
        consumers=tuple(each["uid"] for each in status.get("reservedFor") or ()),
        owners=tuple(each["uid"] for each in meta.get("ownerReferences") or ()),
    )
