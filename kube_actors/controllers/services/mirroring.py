"""EndpointSlice mirroring controller: copies user-written Endpoints into slices for proxies.

Only Services without a selector are mirrored. Endpoints with the skip-mirror label or the leader
election annotation are skipped (pkg/controller/endpointslicemirroring).
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.manifest import kept_json
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Effect,
    Emit,
    Reference,
    Round,
    View,
    Watch,
    changed_key,
    identity,
    split_key,
)
from kube_actors.controllers.services.slices import (
    MANAGED_BY,
    SERVICE_NAME,
    Group,
    Publisher,
    SliceRecord,
    publish,
    slice_watch,
)

MANAGER = "endpointslicemirroring-controller.k8s.io"
SKIP = "endpointslice.kubernetes.io/skip-mirror"
LEADER = "control-plane.alpha.kubernetes.io/leader"
NOT_MIRRORED = (
    "endpoints.kubernetes.io/last-change-trigger-time",
    "kubectl.kubernetes.io/last-applied-configuration",
)
ADDRESSES_MAX = 1000


@frozen
class MirroredEndpoints(CachedObject):
    """A cached Endpoints object that may be mirrored into EndpointSlices.

    ``subsets`` holds its subsets as JSON; the list is empty if the object must not be mirrored.
    """

    labels: Mapping[str, str]
    subsets: bytes
    annotations: Mapping[str, str]


@frozen
class MirroredService(CachedObject):
    """A Service; ``unselecting`` means it has no selector, so users write its Endpoints."""

    unselecting: bool


@frozen
class Mirror:
    """The input for mirroring one Endpoints object into EndpointSlices.

    ``endpoints`` is None if there is nothing to mirror. ``slices`` are the existing mirrors.
    """

    endpoints: MirroredEndpoints | None
    slices: Sequence[SliceRecord]


def mirrored_endpoints(obj: Object) -> MirroredEndpoints:
    """Build the cache record of an Endpoints object for mirroring."""
    meta = obj["metadata"]
    labels, notes = meta.get("labels") or {}, meta.get("annotations") or {}
    left_alone = labels.get(SKIP) == "true" or LEADER in notes
    subsets = [] if left_alone else obj.get("subsets") or []
    mirrored = {key: text for key, text in notes.items() if key not in NOT_MIRRORED}
    return MirroredEndpoints(*identity(obj), labels, kept_json(subsets), mirrored)


def unselecting(obj: Object) -> MirroredService:
    """Build a Service's cache record, noting whether it lacks a selector."""
    return MirroredService(*identity(obj), not (obj.get("spec") or {}).get("selector"))


def gather(view: View, key: str) -> Mirror | None:
    """Collect the Endpoints to mirror and their existing slices."""
    namespace, name = split_key(key)
    service: MirroredService | None = view.get("services", namespace, name)
    slices = view.indexed("endpointslices", "service", key)
    endpoints: MirroredEndpoints | None = view.get("endpoints", namespace, name)
    if service is None or not service.unselecting:
        endpoints = None
    return Mirror(endpoints, slices) if endpoints is not None or slices else None


def reconcile(mirror: Mirror, _round: Round) -> tuple[Effect, ...]:
    """Create, update or delete the mirrored EndpointSlices to match the Endpoints."""
    endpoints = mirror.endpoints
    if endpoints is None:
        first = mirror.slices[0]
        nobody = Reference("v1", "Endpoints", first.namespace, first.service, "")
        return publish(Publisher(nobody, {}), (), mirror.slices)
    owner = Reference("v1", "Endpoints", endpoints.namespace, endpoints.name, endpoints.uid)
    ours = {SERVICE_NAME: endpoints.name, MANAGED_BY: MANAGER}
    publisher = Publisher(owner, {**endpoints.labels, **ours}, endpoints.annotations)
    subsets = orjson.loads(endpoints.subsets)
    written = publish(publisher, _groups(subsets), mirror.slices)
    return (*written, *(_skipped(owner, subsets) if written else ()))


def _addresses(subset: Mapping[str, Any]) -> list[tuple[dict[str, Any], bool]]:
    ready = [(each, True) for each in subset.get("addresses") or ()]
    return ready + [(each, False) for each in subset.get("notReadyAddresses") or ()]


def _groups(subsets: Sequence[Mapping[str, Any]]) -> list[Group]:
    groups: dict[str, Group] = {}
    for subset in subsets:
        ports = tuple(subset.get("ports") or ())
        for address, ready in _addresses(subset)[:ADDRESSES_MAX]:
            group = Group("IPv6" if ":" in address["ip"] else "IPv4", ports, [])
            groups.setdefault(group.key, group).endpoints.append(_endpoint(address, ready))
    return list(groups.values())


def _endpoint(address: Mapping[str, Any], ready: bool) -> dict[str, Any]:
    kept = {key: address[key] for key in ("hostname", "nodeName", "targetRef") if key in address}
    return {"addresses": [address["ip"]], "conditions": {"ready": ready}, **kept}


def _skipped(owner: Reference, subsets: Sequence[Mapping[str, Any]]) -> Iterator[Emit]:
    over = sum(max(0, len(_addresses(subset)) - ADDRESSES_MAX) for subset in subsets)
    if over:
        text = (
            f"A max of {ADDRESSES_MAX} addresses can be mirrored to EndpointSlices per Endpoints"
            f" subset. {over} addresses were skipped"
        )
        yield Emit(owner, "TooManyAddressesToMirror", text, "Warning")


ENDPOINTSLICE_MIRRORING: Controller[Mirror] = Controller(
    name="endpointslicemirroring",
    source="endpoint-slice-mirroring-controller",
    account="endpointslicemirroring-controller",
    watches=(
        Watch("endpoints", mirrored_endpoints, changed_key),
        Watch("services", unselecting, changed_key),
        slice_watch(MANAGER),
    ),
    gather=gather,
    reconcile=reconcile,
    interval_s=0.1,
)
