"""DynamicResources plugin: filters nodes by whether they can serve the pod's ResourceClaims."""

from functools import cache

from kube_actors.api import Object
from kube_actors.api.selectors import allows
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.devices.allocation import Unallocatable, allocate
from kube_actors.scheduler.devices.records import DeviceClaim
from kube_actors.scheduler.plugins.rule import PerNodeFilter, Rule
from kube_actors.scheduler.pods.pod import PodInfo

DEVICE_PLUGIN = "DynamicResources"
_CONSUMERS_MAX = 256

DeviceChoice = list[tuple[DeviceClaim, Object]]
"""Each claim of a pod, with the allocation that it has or is to get."""


def _failure(text: str) -> FilterFailure:
    return FilterFailure(DEVICE_PLUGIN, (text,))


def pre_filter_devices(pod: PodInfo, snapshot: Snapshot) -> FilterFailure | None:
    """Return the failure if the pod's ResourceClaims are unusable on every node."""
    for name, is_own in pod.devices:
        claim = snapshot.devices.claims.get((pod.namespace, name))
        if not name:
            return _failure(f'pod "{pod.key}": ResourceClaim not created yet')
        if claim is None:
            return _failure(f'could not find ResourceClaim "{pod.namespace}/{name}"')
        if claim.deleting:
            return _failure(f'resourceclaim "{name}" is being deleted')
        if is_own and pod.uid not in claim.owners:
            return _failure(f"ResourceClaim {name} was not created for pod {pod.key}")
        if claim.key in snapshot.devices.assumed:
            return _failure(f"resource claim {name} is in the process of being allocated")
        if len(claim.consumers) >= _CONSUMERS_MAX and pod.uid not in claim.consumers:
            return _failure("resourceclaim in use")
    return None


def choose_devices(
    pod: PodInfo, snapshot: Snapshot, node: NodeState
) -> DeviceChoice | FilterFailure:
    """Choose devices on one node for the pod's ResourceClaims, or return why that fails.

    The caller must have checked with ``pre_filter_devices`` that the claims exist and are usable.
    """
    name, labels = node.info.name, node.info.labels
    claims = [snapshot.devices.claims[pod.namespace, each] for each, _ in pod.devices]
    if not all(allows({}, claim.terms, labels, name) for claim in claims):
        return _failure("resourceclaim not available on the node")
    unallocated = [claim for claim in claims if claim.allocation is None]
    try:
        found = allocate(unallocated, snapshot.devices, name, labels)
    except Unallocatable as error:
        return _failure(str(error))
    if found is None:
        return _failure("cannot allocate all claims")
    return [(claim, claim.allocation or found.pop(0)) for claim in claims]


def rules_of_devices(pod: PodInfo, snapshot: Snapshot) -> list[Rule]:
    """Return the filter for a pod with ResourceClaims; it searches each node once."""
    if not pod.devices:
        return []

    @cache
    def check(node: NodeState) -> FilterFailure | None:
        found = choose_devices(pod, snapshot, node)
        return found if isinstance(found, FilterFailure) else None

    return [PerNodeFilter(snapshot.slots, check)]
