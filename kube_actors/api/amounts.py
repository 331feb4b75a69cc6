"""Amounts by resource name, as Kubernetes' ``ResourceList`` has them, and a pod's in all."""

from collections.abc import Iterable, Mapping
from typing import Any

from kube_actors.api.containers import containers_of, is_sidecar
from kube_actors.api.kinds import Object
from kube_actors.api.quantities import Quantity, amount_of

Amounts = dict[str, Quantity]

ONE = Quantity.of(1)
_OF_WHOLE_PODS = ("cpu", "memory")


def read_amounts(tree: Mapping[str, Any] | None) -> Amounts:
    """Read amounts; what is none is left out, for validation to refuse."""
    found = ((name, amount_of(value)) for name, value in (tree or {}).items())
    return {name: amount for name, amount in found if isinstance(amount, Quantity)}


def added(some: Amounts, more: Amounts) -> Amounts:
    """Return the sums; who is in one only stays as it is."""
    return {**some, **{name: some[name] + n if name in some else n for name, n in more.items()}}


def greatest(some: Amounts, others: Amounts) -> Amounts:
    """Return the greater of each."""
    return {**some, **{name: max(some.get(name, n), n) for name, n in others.items()}}


def written(given: Mapping[str, Quantity], names: Iterable[str] | None = None) -> str:
    """Return ``cpu=1,memory=1Gi`` by name, of ``names`` only if they are given."""
    chosen = sorted(given if names is None else (name for name in names if name in given))
    return ",".join(f"{name}={given[name]}" for name in chosen)


def pod_amounts(spec: Object, side: str) -> Amounts:
    """Return what a pod's containers have at a time as ``requests`` or ``limits``; no overhead.

    That is the sum over all that run together, or what one init container and the sidecars before
    it have, if that is more. What is said of the whole pod counts instead.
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
    """Say whether a resource may be given to a pod as a whole."""
    return name in _OF_WHOLE_PODS or name.startswith("hugepages-")


def pod_requests(spec: Object) -> Amounts:
    """Return what a pod takes of its node (``PodRequests`` in k8s.io/component-helpers)."""
    return added(pod_amounts(spec, "requests"), read_amounts(spec.get("overhead")))


def in_units(given: Amounts) -> dict[str, int]:
    """Return the integers that nodes are filled by, rounded up: millicores, bytes, pieces."""
    return {name: n.milli() if name == "cpu" else n.value() for name, n in given.items()}


def quality_of_service(pod: Object) -> str:
    """Return a pod's class, by cpu and memory of the whole pod or else of each container.

    Guaranteed limits both to what it requests, BestEffort asks for nothing, the rest is Burstable.
    """
    spec = pod.get("spec") or {}
    asked, guaranteed = False, True
    for asking in (spec,) if spec.get("resources") else containers_of(spec):
        resources = asking.get("resources") or {}
        requests, limits = _compute(resources.get("requests")), _compute(resources.get("limits"))
        asked = asked or bool(requests or limits)
        whole = len(limits) == len(_OF_WHOLE_PODS)
        guaranteed = guaranteed and whole and requests == limits
    if not asked:
        return "BestEffort"
    return "Guaranteed" if guaranteed else "Burstable"


def _compute(tree: Mapping[str, Any] | None) -> dict[str, int]:
    return {name: n.nano for name, n in read_amounts(tree).items() if n and name in _OF_WHOLE_PODS}
