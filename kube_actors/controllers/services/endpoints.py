"""Endpoints controller: writes each Service's ready and not-ready addresses.

Ports that the same pods serve form one subset (``RepackSubsets``). Terminating pods are left out
unless the Service publishes not-ready addresses. At most 1000 addresses are written, ready ones
first, and the annotation ``endpoints.kubernetes.io/over-capacity`` tells when that cut some off.
"""

from collections.abc import Mapping, Sequence
from typing import Any

import orjson
from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.manifest import kept_json
from kube_actors.controllers.loop import (
    Announce,
    CachedObject,
    Controller,
    Create,
    Delete,
    Effect,
    Reference,
    Round,
    View,
    Watch,
    changed_key,
    identity,
    split_key,
)
from kube_actors.controllers.services import backends
from kube_actors.controllers.services.backends import BackendPod, ServiceRecord, ServiceState

ADDRESSES_MAX = 1000
OVER_CAPACITY = "endpoints.kubernetes.io/over-capacity"
MANAGED_BY = "endpoints.kubernetes.io/managed-by"
MANAGER = "endpoint-controller"


@frozen
class EndpointsRecord(CachedObject):
    """A cached Endpoints object; ``subsets`` is stored as JSON."""

    labels: Mapping[str, str]
    over_capacity: str
    subsets: bytes


def endpoints_record(obj: Object) -> EndpointsRecord:
    """Build the cache record of an Endpoints object."""
    meta = obj["metadata"]
    return EndpointsRecord(
        *identity(obj),
        labels=meta.get("labels") or {},
        over_capacity=(meta.get("annotations") or {}).get(OVER_CAPACITY, ""),
        subsets=kept_json(obj.get("subsets") or []),
    )


def gather(view: View, key: str) -> ServiceState | None:
    """Collect a Service, its pods and its Endpoints."""
    namespace, name = split_key(key)
    service: ServiceRecord | None = view.get("services", namespace, name)
    existing = view.get("endpoints", namespace, name)
    found = () if existing is None else (existing,)
    if service is None or service.deleting:
        # Keep Endpoints that a user or a leader election created.
        ours = existing is not None and existing.labels.get(MANAGED_BY) == MANAGER
        return ServiceState(None, (), found) if ours and service is None else None
    if not service.selector:
        return None
    pods = backends.pods_of(view, service)
    return ServiceState(service, pods, found)


def reconcile(state: ServiceState, _round: Round) -> tuple[Effect, ...]:
    """Create, update or delete a Service's Endpoints to match its pods."""
    existing: EndpointsRecord | None = state.existing[0] if state.existing else None
    service = state.service
    if service is None:
        if existing is None:
            return ()
        return (Delete("Endpoints", existing.namespace, existing.name, existing.uid),)
    wanted, over = subsets(service, state.pods)
    labels = {**backends.published_labels(service), MANAGED_BY: MANAGER}
    key = f"{service.namespace}/{service.name}"
    uid = existing.uid if existing else ""
    about = Reference("v1", "Endpoints", service.namespace, service.name, uid)
    if existing is None:
        text = f"Failed to create endpoint for service {key}: {{error}}"
        failed = Announce(about, failed_reason="FailedToCreateEndpoint", failed_message=text)
        return (Create(_new(service, wanted, labels, over), failed),)
    same = (
        dict(existing.labels) == labels
        and existing.over_capacity == over
        and orjson.loads(existing.subsets) == wanted
    )
    if same:
        return ()
    gone = dict.fromkeys(key for key in existing.labels if key not in labels)
    meta = {"labels": {**gone, **labels}, "annotations": {OVER_CAPACITY: over or None}}
    text = f"Failed to update endpoint {key}: {{error}}"
    failed = Announce(about, failed_reason="FailedToUpdateEndpoint", failed_message=text)
    return (evolve(existing.patch("Endpoints", metadata=meta, subsets=wanted), announce=failed),)


def _new(service: ServiceRecord, wanted: list[Any], labels: dict[str, str], over: str) -> Object:
    meta: dict[str, Any] = {
        "name": service.name,
        "namespace": service.namespace,
        "labels": labels,
    }
    if over:
        meta["annotations"] = {OVER_CAPACITY: over}
    return {"apiVersion": "v1", "kind": "Endpoints", "metadata": meta, "subsets": wanted}


def subsets(service: ServiceRecord, pods: Sequence[BackendPod]) -> tuple[list[Any], str]:
    """Return the Endpoints subsets, and "truncated" if there were too many addresses."""
    family = service.families[0]
    placed = []
    for pod in pods:
        address = backends.address_of(pod, family)
        shown = service.publish_not_ready or not pod.deleting
        if address and shown and not pod.finished:
            ready = pod.ready or service.publish_not_ready
            placed.append((not ready, address, pod))
    placed.sort(key=lambda place: place[:2])
    serving: dict[bytes, list[int]] = {}
    for place, (_, _, pod) in enumerate(placed[:ADDRESSES_MAX]):
        # A headless Service without ports has addresses all the same.
        for port in backends.ports_for(service, pod) if service.ports else ({},):
            serving.setdefault(orjson.dumps(_endpoint_port(port)), []).append(place)
    groups: dict[tuple[int, ...], list[Any]] = {}
    for key, places in sorted(serving.items()):
        groups.setdefault(tuple(places), []).append(orjson.loads(key))
    result = []
    for group, ports in groups.items():
        subset: dict[str, Any] = {}
        for not_ready, address, pod in map(placed.__getitem__, group):
            member = "notReadyAddresses" if not_ready else "addresses"
            subset.setdefault(member, []).append(_address(service, pod, address))
        result.append({**subset, "ports": ports} if service.ports else subset)
    return result, "truncated" if len(placed) > ADDRESSES_MAX else ""


def _endpoint_port(port: dict[str, Any]) -> dict[str, Any]:
    return {member: value for member, value in port.items() if value != ""}


def _address(service: ServiceRecord, pod: BackendPod, address: str) -> dict[str, Any]:
    result: dict[str, Any] = {"ip": address}
    if pod.hostname and pod.subdomain == service.name:
        result["hostname"] = pod.hostname
    if pod.node:
        result["nodeName"] = pod.node
    result["targetRef"] = backends.target_reference(pod)
    return result


ENDPOINTS: Controller[ServiceState] = Controller(
    name="endpoints",
    account="endpoint-controller",
    watches=(
        *backends.WATCHES,
        Watch("endpoints", endpoints_record, changed_key, updated=True),
    ),
    gather=gather,
    reconcile=reconcile,
    workers=5,
    interval_s=0.1,
)
