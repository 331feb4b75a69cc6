"""VolumeBinding plugin: a pod's claims must be bound, or bindable on the chosen node.

A WaitForFirstConsumer claim gets its volume here: the smallest sufficient existing volume that the
node can reach, or a new one, provisioned for the node named in the claim's annotation. All other
claims must already be bound.
"""

from collections.abc import Iterable

from kube_actors._base.frozen import frozen
from kube_actors.api.storage import NO_PROVISIONER, Claim, smallest
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.cache.storage import Storage
from kube_actors.scheduler.plugins.rule import PerNodeFilter, Rule
from kube_actors.scheduler.pods.pod import PodInfo

NODE_CONFLICT = FilterFailure("VolumeBinding", ("node(s) had volume node affinity conflict",))
BIND_CONFLICT = FilterFailure(
    "VolumeBinding", ("node(s) didn't find available persistent volumes to bind",)
)
NOT_ENOUGH_SPACE = FilterFailure("VolumeBinding", ("node(s) did not have enough free storage",))
PV_NOT_FOUND = FilterFailure(
    "VolumeBinding", ("node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)",)
)
UNBOUND = "pod has unbound immediate PersistentVolumeClaims"


@frozen
class VolumeChoice:
    """The volume chosen for a claim: an existing volume's name, or "" to provision one."""

    claim: Claim
    volume: str


def pre_filter_volumes(pod: PodInfo, snapshot: Snapshot) -> FilterFailure | None:
    """Return the failure if the pod's claims rule out every node."""
    storage, volumes = snapshot.storage, pod.volumes
    for name in volumes.claims:
        claim = storage.claims.get((pod.namespace, name))
        text = ""
        if claim is None:
            text = f'persistentvolumeclaim "{name}" not found'
            if name in volumes.ephemeral:
                text = (
                    "waiting for ephemeral volume controller to create the"
                    f' persistentvolumeclaim "{name}"'
                )
        elif claim.lost:
            text = (
                f'persistentvolumeclaim "{name}" bound to non-existent persistentvolume'
                f' "{claim.volume}"'
            )
        elif claim.deleting:
            text = f'persistentvolumeclaim "{name}" is being deleted'
        elif name in volumes.ephemeral and claim.owner != pod.uid:
            text = (
                f"PVC {claim.namespace}/{name} was not created for pod {pod.key} (pod is not owner)"
            )
        if text:
            return FilterFailure("VolumeBinding", (text,))
    if any(
        not claim.bound and not _waits_for_first_consumer(claim, storage)
        for claim in _claims(pod, storage)
    ):
        return FilterFailure("VolumeBinding", (UNBOUND,))
    return None


def rules(pod: PodInfo, snapshot: Snapshot) -> list[Rule]:
    """Build the filter that rejects nodes on which the pod's claims cannot get their volumes.

    The caller must have checked with ``pre_filter_volumes`` that the claims exist and are usable.
    """
    if not pod.volumes.claims:
        return []

    def check(node: NodeState) -> FilterFailure | None:
        found = choose_volumes(pod, snapshot, node)
        return found if isinstance(found, FilterFailure) else None

    return [PerNodeFilter(snapshot.slots, check)]


def choose_volumes(
    pod: PodInfo, snapshot: Snapshot, node: NodeState
) -> tuple[VolumeChoice, ...] | FilterFailure:
    """Find a volume on this node for every claim that has none yet."""
    storage, info = snapshot.storage, node.info
    chosen: list[VolumeChoice] = []
    for claim in _claims(pod, storage):
        if claim.bound:
            volume = storage.volume_of(claim)
            if volume is None:
                return PV_NOT_FOUND
            if not volume.reaches(info.labels, info.name):
                return NODE_CONFLICT
            continue
        selected = storage.selected_node(claim)
        if selected and selected != info.name:
            return BIND_CONFLICT
        taken = [choice.volume for choice in chosen]
        volume = smallest(
            volume
            for volume in (() if selected else storage.available_volumes(claim))
            if volume.name not in taken and volume.reaches(info.labels, info.name)
        )
        if volume is None and not _can_provision(claim, node, storage):
            return BIND_CONFLICT
        # A volume that is already being provisioned has used its capacity.
        if volume is None and not (selected or storage.has_capacity(claim, info.labels)):
            return NOT_ENOUGH_SPACE
        chosen.append(VolumeChoice(claim, volume.name if volume else ""))
    return tuple(chosen)


def _claims(pod: PodInfo, storage: Storage) -> Iterable[Claim]:
    keys = ((pod.namespace, name) for name in pod.volumes.claims)
    return [storage.claims[key] for key in keys if key in storage.claims]


def _waits_for_first_consumer(claim: Claim, storage: Storage) -> bool:
    found = storage.classes.get(claim.storage_class)
    return found is not None and found.waits and not claim.volume


def _can_provision(claim: Claim, node: NodeState, storage: Storage) -> bool:
    found = storage.classes.get(claim.storage_class)
    if found is None or found.provisioner == NO_PROVISIONER:
        return False
    info = node.info
    terms = found.topologies
    return terms is None or any(term.matches(info.labels, info.name) for term in terms)
