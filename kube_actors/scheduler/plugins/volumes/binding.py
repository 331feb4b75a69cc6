"""VolumeBinding: claims must have their volumes, or get them where the pod will be.

A claim of a class that waits for its first consumer is given a volume here: one that there is and
that the node reaches, the smallest that is large enough, or a new one, which its provisioner makes
for the node that the claim's annotation names. Every other claim must be bound before.
"""

from collections.abc import Iterable

import attrs

from kube_actors.api.storage import NO_PROVISIONER, Claim, smallest
from kube_actors.scheduler.picture import Misfit, NodeState, Snapshot, Storage
from kube_actors.scheduler.plugins.rule import EachNode, Rule
from kube_actors.scheduler.pods import PodInfo

UNREACHED = Misfit("VolumeBinding", ("node(s) had volume node affinity conflict",))
UNFOUND = Misfit("VolumeBinding", ("node(s) didn't find available persistent volumes to bind",))
FULL = Misfit("VolumeBinding", ("node(s) did not have enough free storage",))
VANISHED = Misfit(
    "VolumeBinding", ("node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)",)
)
UNBOUND = "pod has unbound immediate PersistentVolumeClaims"


@attrs.frozen
class VolumeChoice:
    """What a claim gets on the chosen node: an existing volume, or with "" a new one."""

    claim: Claim
    volume: str


def obstacle(pod: PodInfo, snapshot: Snapshot) -> Misfit | None:
    """Say what about its claims keeps a pod from every node."""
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
            return Misfit("VolumeBinding", (text,))
    if any(not claim.bound and not _waits(claim, storage) for claim in _claims(pod, storage)):
        return Misfit("VolumeBinding", (UNBOUND,))
    return None


def rules(pod: PodInfo, snapshot: Snapshot) -> list[Rule]:
    """Make ready for this moment; ``obstacle`` has found nothing."""
    if not pod.volumes.claims:
        return []

    def check(node: NodeState) -> Misfit | None:
        found = choose_volumes(pod, snapshot, node)
        return found if isinstance(found, Misfit) else None

    return [EachNode(snapshot.slots, check)]


def choose_volumes(
    pod: PodInfo, snapshot: Snapshot, node: NodeState
) -> tuple[VolumeChoice, ...] | Misfit:
    """Find a volume on this node for every claim that has none yet."""
    storage, info = snapshot.storage, node.info
    chosen: list[VolumeChoice] = []
    for claim in _claims(pod, storage):
        if claim.bound:
            volume = storage.volume_of(claim)
            if volume is None:
                return VANISHED
            if not volume.reaches(info.labels, info.name):
                return UNREACHED
            continue
        if claim.selected_node and claim.selected_node != info.name:
            return UNFOUND
        taken = [choice.volume for choice in chosen]
        volume = smallest(
            volume
            for volume in (() if claim.selected_node else storage.free_for(claim))
            if volume.name not in taken and volume.reaches(info.labels, info.name)
        )
        if volume is None and not _can_make(claim, node, storage):
            return UNFOUND
        # What is being made has taken its room already.
        if volume is None and not (claim.selected_node or storage.has_room(claim, info.labels)):
            return FULL
        chosen.append(VolumeChoice(claim, volume.name if volume else ""))
    return tuple(chosen)


def _claims(pod: PodInfo, storage: Storage) -> Iterable[Claim]:
    keys = ((pod.namespace, name) for name in pod.volumes.claims)
    return [storage.claims[key] for key in keys if key in storage.claims]


def _waits(claim: Claim, storage: Storage) -> bool:
    found = storage.classes.get(claim.storage_class)
    return found is not None and found.waits and not claim.volume


def _can_make(claim: Claim, node: NodeState, storage: Storage) -> bool:
    found = storage.classes.get(claim.storage_class)
    if found is None or found.provisioner == NO_PROVISIONER:
        return False
    info = node.info
    terms = found.topologies
    return terms is None or any(term.matches(info.labels, info.name) for term in terms)
