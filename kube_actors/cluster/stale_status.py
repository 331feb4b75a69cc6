"""Finds the objects whose status claims more than their pods provide. Pure.

After a restart, the store still has the last run's statuses until each controller has caught up.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from kube_actors.api import Object, has_condition
from kube_actors.api.selectors import from_label_selector

_REPLICAS = ("readyReplicas", "availableReplicas")
_COUNTS = {
    "replicasets": _REPLICAS,
    "replicationcontrollers": _REPLICAS,
    "deployments": _REPLICAS,
    "statefulsets": _REPLICAS,
    "daemonsets": ("numberReady", "numberAvailable"),
    "jobs": ("ready",),
    "poddisruptionbudgets": ("currentHealthy",),
}
RESOURCES = ("pods", "services", "endpoints", "endpointslices", *_COUNTS)
"""The resources that ``overstated`` reads."""
WRITERS = {
    "replicasets": ("replicaset",),
    "replicationcontrollers": ("replication",),
    "deployments": ("deployment", "replicaset"),
    "statefulsets": ("statefulset",),
    "daemonsets": ("daemonset",),
    "jobs": ("job",),
    "poddisruptionbudgets": ("disruption",),
    "endpoints": ("endpoints",),
    "endpointslices": ("endpointslice",),
}
"""The controllers that must run to correct each resource."""


def is_ready(obj: Object) -> bool:
    """Check whether a Pod or Node has the condition Ready."""
    return has_condition(obj, "Ready")


def overstated(objects: Mapping[str, Sequence[Object]]) -> Iterator[str]:
    """Yield ``resource/namespace/name`` of each object that counts a pod which is not ready."""
    ready = {pod["metadata"]["uid"]: pod for pod in objects["pods"] if is_ready(pod)}
    owned: dict[str, int] = defaultdict(int, dict.fromkeys(ready, 1))
    for child in (*ready.values(), *objects["replicasets"]):
        for owner in child["metadata"].get("ownerReferences") or ():
            owned[owner["uid"]] += owned[child["metadata"]["uid"]]
    for resource, fields in _COUNTS.items():
        for obj in objects[resource]:
            is_budget = resource == "poddisruptionbudgets"
            actual = _selected(obj, ready) if is_budget else owned[obj["metadata"]["uid"]]
            if any(((obj.get("status") or {}).get(field) or 0) > actual for field in fields):
                yield f"{resource}/{key_of(obj)}"
    services = {key_of(service): service["spec"] for service in objects["services"]}
    for resource in ("endpoints", "endpointslices"):
        for obj in objects[resource]:
            meta = obj["metadata"]
            name = (meta.get("labels") or {}).get("kubernetes.io/service-name", meta["name"])
            spec = services.get(f"{meta['namespace']}/{name}", {})
            follows_pods = spec.get("selector") and not spec.get("publishNotReadyAddresses")
            if follows_pods and not all(_serves(*entry, ready) for entry in _ready_addresses(obj)):
                yield f"{resource}/{key_of(obj)}"


def key_of(obj: Object) -> str:
    """Return ``namespace/name``."""
    return f"{obj['metadata']['namespace']}/{obj['metadata']['name']}"


def _selected(budget: Object, pods: Mapping[str, Object]) -> int:
    selector = from_label_selector((budget.get("spec") or {}).get("selector"))
    return sum(
        selector.matches(pod["metadata"].get("labels") or {})
        for pod in pods.values()
        if pod["metadata"]["namespace"] == budget["metadata"]["namespace"]
    )


def _ready_addresses(obj: Object) -> Iterator[tuple[Object, str]]:
    for endpoint in obj.get("endpoints") or ():
        if (endpoint.get("conditions") or {}).get("ready"):
            yield endpoint, endpoint["addresses"][0]
    for subset in obj.get("subsets") or ():
        for address in subset.get("addresses") or ():
            yield address, address["ip"]


def _serves(endpoint: Object, ip: str, ready: Mapping[str, Object]) -> bool:
    uid = (endpoint.get("targetRef") or {}).get("uid")
    return not uid or (uid in ready and {"ip": ip} in ready[uid]["status"].get("podIPs", ()))
