"""Arithmetic on ``ResourceList`` values, a pod's total requests and limits, and its QoS class."""

from collections.abc import Iterable, Mapping
from typing import Any

from kube_actors.api.containers import containers_of, is_sidecar
from kube_actors.api.kinds import Object
from kube_actors.api.quantities import Quantity, amount_of

Amounts = dict[str, Quantity]

ONE = Quantity.of(1)
_OF_WHOLE_PODS = ("cpu", "memory")


def read_amounts(tree: Mapping[str, Any] | None) -> Amounts:
    """Parse a ``ResourceList``. Invalid quantities are skipped; validation rejects them."""
    found = ((name, amount_of(value)) for name, value in (tree or {}).items())
    return {name: amount for name, amount in found if isinstance(amount, Quantity)}


def added(some: Amounts, more: Amounts) -> Amounts:
    """Add two resource lists, resource by resource; a missing resource counts as zero."""
    return {**some, **{name: some[name] + n if name in some else n for name, n in more.items()}}


def greatest(some: Amounts, others: Amounts) -> Amounts:
    """Return a resource list with the larger amount of each resource in two resource lists."""
    return {**some, **{name: max(some.get(name, n), n) for name, n in others.items()}}


def written(given: Mapping[str, Quantity], names: Iterable[str] | None = None) -> str:
    """Format amounts as ``cpu=1,memory=1Gi``, sorted by name and limited to ``names`` if given."""
    chosen = sorted(given if names is None else (name for name in names if name in given))
    return ",".join(f"{name}={given[name]}" for name in chosen)


def pod_amounts(spec: Object, side: str) -> Amounts:
    """Return a pod's effective resource requests or limits, without overhead.

    ``side`` is "requests" or "limits". The result is the sum over all containers that run together
    or, if greater, over one init container and the sidecars before it. Pod-level resources take
    precedence.
    """
    sidecars: Amounts = {}
    most: Amounts = {}
    for container in spec.get("initContainers") or ():
        own = read_amounts((container.get("resources") or {}).get(side))
        if is_sidecar(container):
            sidecars = added(sidecars, own)
            most = greatest(most, sidecars)
        else:
            most = greatest(most, added(sidecars, own))
    total = sidecars
    for container in spec.get("containers") or ():
        total = added(total, read_amounts((container.get("resources") or {}).get(side)))
    whole = read_amounts((spec.get("resources") or {}).get(side))
    return {**greatest(total, most), **{name: n for name, n in whole.items() if of_pod(name)}}


def of_pod(name: str) -> bool:
    """Check whether a resource may be set in pod-level resources."""
    return name in _OF_WHOLE_PODS or name.startswith("hugepages-")


def pod_requests(spec: Object) -> Amounts:
    """Return a pod's requests plus overhead (``PodRequests`` in k8s.io/component-helpers)."""
    return added(pod_amounts(spec, "requests"), read_amounts(spec.get("overhead")))


def in_units(given: Amounts) -> dict[str, int]:
    """Convert a resource list to integers: millicores for cpu, otherwise bytes or counts.

    Fractions are rounded up.
    """
    return {name: n.milli() if name == "cpu" else n.value() for name, n in given.items()}


def quality_of_service(pod: Object) -> str:
    """Return a pod's QoS class: Guaranteed, Burstable or BestEffort.

    It follows from the cpu and memory in the pod-level resources if those are set, and otherwise in
    each container's. Guaranteed has limits equal to requests for both, BestEffort sets neither, and
    everything else is Burstable.
    """
    spec = pod.get("spec") or {}
    has_resources, guaranteed = False, True
    for asking in (spec,) if spec.get("resources") else containers_of(spec):
        resources = asking.get("resources") or {}
        requests, limits = _compute(resources.get("requests")), _compute(resources.get("limits"))
        has_resources = has_resources or bool(requests or limits)
        whole = len(limits) == len(_OF_WHOLE_PODS)
        guaranteed = guaranteed and whole and requests == limits
    if not has_resources:
        return "BestEffort"
    return "Guaranteed" if guaranteed else "Burstable"


def _compute(tree: Mapping[str, Any] | None) -> dict[str, int]:
    return {name: n.nano for name, n in read_amounts(tree).items() if n and name in _OF_WHOLE_PODS}
