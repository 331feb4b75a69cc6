"""EndpointSlice reconciler: distributes endpoints over slices, for both slice controllers.

An endpoint stays in its slice, so that a change touches few slices. New endpoints fill existing
slices first, then new slices of at most 100. Slice names are derived from the owner's UID, so
creates are idempotent. A Service without endpoints keeps one empty slice, as in Kubernetes.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

import orjson
from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.manifest import kept_json
from kube_actors.controllers.loop import (
    CachedObject,
    Create,
    Delete,
    Patch,
    Reference,
    View,
    Watch,
    identity,
)
from kube_actors.controllers.objects.naming import safe_suffix, suffixed

ENDPOINTS_MAX = 100
SERVICE_NAME = "kubernetes.io/service-name"
MANAGED_BY = "endpointslice.kubernetes.io/managed-by"


@frozen
class SliceRecord(CachedObject):
    """A cached EndpointSlice.

    ``endpoints`` holds its endpoints as JSON. ``group`` is a string key made of its IP family and
    ports.
    """

    service: str
    labels: Mapping[str, str]
    group: str
    endpoints: bytes
    annotations: Mapping[str, str] = field(factory=dict)


@frozen
class Group:
    """Endpoints that share an address family and port numbers."""

    family: str
    ports: tuple[dict[str, Any], ...]
    endpoints: list[dict[str, Any]]

    @property
    def key(self) -> str:
        """A string made of the IP family and ports, used to find the slices for these endpoints."""
        return group_key(self.family, self.ports)


@frozen
class Publisher:
    """The owner, labels and annotations to give the EndpointSlices of one Service.

    If ``annotations`` is None, the slices keep the annotations they have.
    """

    owner: Reference
    labels: Mapping[str, str]
    annotations: Mapping[str, str] | None = None


def group_key(family: str, ports: Any) -> str:
    """Return a string key for an IP family and a list of ports."""
    bare = [
        {name: value for name, value in port.items() if value not in ("", None)}
        for port in ports or ()
    ]
    return f"{family} {orjson.dumps(bare, option=orjson.OPT_SORT_KEYS).decode()}"


def slice_watch(manager: str) -> Watch:
    """Return an EndpointSlice watch that indexes slices by their Service.

    Only slices whose managed-by label equals ``manager`` are indexed.
    """

    def record(obj: Object) -> SliceRecord:
        labels = obj["metadata"].get("labels") or {}
        ours = labels.get(MANAGED_BY) == manager
        return SliceRecord(
            *identity(obj),
            service=labels.get(SERVICE_NAME, "") if ours else "",
            labels=labels if ours else {},
            group=group_key(obj.get("addressType", ""), obj.get("ports")),
            endpoints=kept_json(obj.get("endpoints") or []) if ours else b"[]",
            annotations=obj["metadata"].get("annotations") or {} if ours else {},
        )

    return Watch("endpointslices", record, _keys, {"service": _service}, updated=True)


def _keys(_view: View, old: SliceRecord | None, new: SliceRecord | None) -> list[str]:
    if old == new:
        return []
    records = [record for record in (old, new) if record is not None and record.service]
    return [f"{record.namespace}/{record.service}" for record in records]


def _service(record: SliceRecord) -> tuple[str, ...]:
    return (f"{record.namespace}/{record.service}",) if record.service else ()


def publish(
    publisher: Publisher, groups: Iterable[Group], existing: Sequence[SliceRecord]
) -> tuple[Create | Patch | Delete, ...]:
    """Return the creates, patches and deletes that bring a Service's EndpointSlices up to date.

    ``groups`` are the desired endpoints, grouped by IP family and ports. Existing slices that
    belong to none of the groups are deleted.
    """
    by_group: dict[str, list[SliceRecord]] = {}
    for slice_ in sorted(existing, key=lambda slice_: slice_.name):
        by_group.setdefault(slice_.group, []).append(slice_)
    taken = {slice_.name for slice_ in existing}
    effects: list[Create | Patch | Delete] = []
    for group in groups:
        effects += _group_effects(publisher, group, by_group.pop(group.key, []), taken)
    for stale in by_group.values():
        effects += [_remove(slice_) for slice_ in stale]
    return tuple(effects)


def _who(endpoint: Mapping[str, Any]) -> tuple[str, str]:
    return (endpoint.get("targetRef") or {}).get("uid", ""), endpoint["addresses"][0]


def _group_effects(
    publisher: Publisher, group: Group, slices: list[SliceRecord], taken: set[str]
) -> Iterator[Create | Patch | Delete]:
    left = {_who(endpoint): endpoint for endpoint in group.endpoints}
    contents: list[tuple[SliceRecord, list[Any], list[Any]]] = []
    for slice_ in slices:
        before = orjson.loads(slice_.endpoints)
        contents.append(
            (slice_, before, [left.pop(one) for one in map(_who, before) if one in left])
        )
    # Add new endpoints to the fullest slices that still have capacity.
    for _, _, kept in sorted(contents, key=lambda content: -len(content[2])):
        while left and len(kept) < ENDPOINTS_MAX:
            kept.append(left.pop(next(iter(left))))
    needed = bool(group.endpoints)
    for place, (slice_, before, kept) in enumerate(contents):
        if not kept and (needed or place > 0):
            yield _remove(slice_)
        elif (relabelled := _relabelled(slice_, publisher)) or kept != before:
            yield slice_.patch("EndpointSlice", metadata=relabelled, endpoints=kept)
    fresh = list(left.values())
    empty = not needed and not slices
    for start in range(0, max(len(fresh), 1 if empty else 0), ENDPOINTS_MAX):
        yield Create(_new(publisher, group, fresh[start : start + ENDPOINTS_MAX], taken))


def _relabelled(slice_: SliceRecord, publisher: Publisher) -> Object:
    """Return the metadata patch that gives a slice the publisher's labels and annotations."""
    both = {
        "labels": (slice_.labels, publisher.labels),
        "annotations": (slice_.annotations, publisher.annotations),
    }
    return {
        member: {**dict.fromkeys(there), **wanted}
        for member, (there, wanted) in both.items()
        if wanted is not None and wanted != there
    }


def _remove(slice_: SliceRecord) -> Delete:
    return Delete("EndpointSlice", slice_.namespace, slice_.name, slice_.uid)


def _new(publisher: Publisher, group: Group, endpoints: list[Any], taken: set[str]) -> Object:
    """Build a new EndpointSlice with the first unused name derived from its owner and group."""
    owner, place = publisher.owner, 0
    while True:
        name = suffixed(owner.name, safe_suffix(f"{owner.uid}/{group.key}/{place}", 5))
        if name not in taken:
            break
        place += 1
    taken.add(name)
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {
            "name": name,
            "generateName": f"{owner.name}-",
            "namespace": owner.namespace,
            "labels": publisher.labels,
            **({"annotations": publisher.annotations} if publisher.annotations else {}),
            "ownerReferences": [owner.as_controller()],
        },
        "addressType": group.family,
        "endpoints": endpoints,
        "ports": list(group.ports),
    }
