"""Attach/detach controller: manages VolumeAttachments for the CSI volumes of scheduled pods.

The driver's attacher does the work, and its finalizer holds the object until detached. Only then
does a single-node volume move to another node. A volume that its node still reports as in use is
detached only by force: six minutes after its last pod has gone if the node is not ready, or at once
if the node is out of service. Source: ``pkg/controller/volume/attachdetach``.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from kube_actors._base.frozen import frozen
from kube_actors.api import OUT_OF_SERVICE, Object, has_condition
from kube_actors.api.storage import NetworkDisk, Volume
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Create,
    Delete,
    Effect,
    Emit,
    Reference,
    Remember,
    RequeueAfter,
    Round,
    View,
    Watch,
    attribute_index,
    identity,
    independent,
    key_of,
    own_key,
    whole,
)
from kube_actors.controllers.objects.pods import FINISHED_PHASES
from kube_actors.controllers.storage.protection import CLAIM_FIELDS, claims_of
from kube_actors.controllers.storage.records import volume_record

_VOLUMES, _ATTACHMENTS = "persistentvolumes", "volumeattachments"
FORCE_DETACH_S = 360.0
"""Seconds that a node has to unmount a volume (``ReconcilerMaxWaitForUnmountDuration``)."""


@frozen
class Mounting(CachedObject):
    """A cached pod for the attach/detach controller: its node, and the PVCs that it needs there."""

    node: str
    claims: tuple[str, ...]


@frozen
class Attachment(CachedObject):
    """A VolumeAttachment."""

    volume: str
    node: str
    deleting: bool


@frozen
class Host(CachedObject):
    """A cached Node: its health, and the unique names of the volumes that it has mounted."""

    ready: bool
    out_of_service: bool
    in_use: tuple[str, ...]


@frozen
class Attachable:
    """A volume, the pods that need it attached, its VolumeAttachments, and their nodes."""

    volume: Volume
    disk: NetworkDisk
    pods: Sequence[Mounting]
    attachments: Sequence[Attachment]
    hosts: Mapping[str, Host]


class _Mount(NamedTuple):
    """A node that had the volume in use, and since when no pod there has needed it."""

    node: str
    unwanted_s: float | None


def _host(node: Object) -> Host:
    status, taints = node.get("status") or {}, (node.get("spec") or {}).get("taints") or ()
    return Host(
        *identity(node),
        has_condition(node, "Ready"),
        any(taint["key"] == OUT_OF_SERVICE for taint in taints),
        tuple(status.get("volumesInUse") or ()),
    )


def _mounting(pod: Object) -> Mounting:
    over = (pod.get("status") or {}).get("phase") in FINISHED_PHASES
    claims = tuple(key_of(pod["metadata"]["namespace"], name) for name in claims_of(pod))
    return Mounting(*identity(pod), pod.get("spec", {}).get("nodeName", ""), () if over else claims)


def _attachment(obj: Object) -> Attachment:
    spec, deleting = obj.get("spec", {}), "deletionTimestamp" in obj["metadata"]
    return Attachment(
        *identity(obj),
        spec.get("source", {}).get("persistentVolumeName", ""),
        spec.get("nodeName", ""),
        deleting,
    )


def _gather(view: View, name: str) -> Attachable | None:
    record = view.get(_VOLUMES, "", name)
    if record is None or record.disk is None:
        return None
    driver = view.get("csidrivers", "", record.disk.driver)
    needed = record.phase == "Bound" and (
        driver is None or driver.object().get("spec", {}).get("attachRequired", True)
    )
    pods = [pod for key in _claim(record) for pod in view.indexed("pods", "claim", key) if needed]
    attachments = view.indexed(_ATTACHMENTS, "volume", name)
    hosts = {each.node: host for each in attachments if (host := view.get("nodes", "", each.node))}
    return Attachable(record.volume, record.disk, pods, attachments, hosts)


def _detach(state: Attachable, round_: Round) -> tuple[list[Effect], list[Effect]]:
    """Return the deletions of attachments, and the effects that keep track of the others."""
    wanted, known = {pod.node for pod in state.pods}, dict(round_.memory or ())
    deletions: list[Effect] = []
    mounts, waits_s = [], []
    for each in (found for found in state.attachments if not found.deleting):
        # A Node that was deleted has not unmounted anything.
        host = state.hosts.get(each.node)
        is_mounted = state.disk.unique_name in host.in_use if host else each.node in known
        if each.node in wanted:
            if is_mounted:
                mounts.append(_Mount(each.node, None))
            continue
        since_s = known.get(each.node)
        since_s = round_.now_s if since_s is None else since_s
        left_s = since_s + FORCE_DETACH_S - round_.now_s
        is_forced = (host and host.out_of_service) or (left_s <= 0 and not (host and host.ready))
        if is_mounted:
            mounts.append(_Mount(each.node, since_s))
        if is_forced or not is_mounted:
            deletions.append(Delete("VolumeAttachment", "", each.name, each.uid))
        elif left_s > 0:
            waits_s.append(left_s)
    notes: list[Effect] = [Remember(tuple(mounts))] if mounts or known else []
    return deletions, [*notes, *map(RequeueAfter, sorted(waits_s)[:1])]


def reconcile(state: Attachable, round_: Round) -> tuple[Effect, ...]:
    """Detach a volume from nodes that no longer need it; attach it where access modes allow."""
    volume, wanted = state.volume, {pod.node: pod for pod in state.pods}
    effects, notes = _detach(state, round_)
    nodes = {each.node for each in state.attachments}
    for node, pod in wanted.items():
        if node in nodes or not node:
            continue
        if nodes and not any(mode.endswith("Many") for mode in volume.modes):
            text = (
                f'Multi-Attach error for volume "{volume.name}" Volume is already exclusively '
                "attached to one node and can't be attached to another"
            )
            about = Reference("v1", "Pod", pod.namespace, pod.name, pod.uid)
            effects.append(Emit(about, "FailedAttachVolume", text, "Warning"))
        else:
            nodes.add(node)
            effects.append(Create(_new_attachment(state, node), exists_ok=True))
    return (*notes, *independent(*([each] for each in effects)))


def _new_attachment(state: Attachable, node: str) -> Object:
    spec = {
        "attacher": state.disk.driver,
        "nodeName": node,
        "source": {"persistentVolumeName": state.volume.name},
    }
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "VolumeAttachment",
        "metadata": {"name": state.disk.attachment_name(node)},
        "spec": spec,
    }


def _claim(record: Any) -> Iterable[str]:
    return (key_of(*record.volume.claimed[:2]),) if record.volume.claimed else ()


def _volumes_of_pod(view: View, old: Mounting | None, new: Mounting | None) -> Iterable[str]:
    claims = () if old == new else (key for pod in (old, new) if pod for key in pod.claims)
    return [each.name for key in claims for each in view.indexed(_VOLUMES, "claim", key)]


def _volumes_of_node(view: View, old: Host | None, new: Host | None) -> Iterable[str]:
    names = {host.name for host in (old, new) if host}
    return [each.volume for name in names for each in view.indexed(_ATTACHMENTS, "node", name)]


ATTACH_DETACH: Controller[Attachable] = Controller(
    name="attachdetach",
    account="attachdetach-controller",
    watches=(
        Watch(_VOLUMES, volume_record, own_key, indexes={"claim": _claim}),
        Watch(
            "pods",
            _mounting,
            _volumes_of_pod,
            {"claim": lambda pod: pod.claims},
            with_fields=CLAIM_FIELDS,
        ),
        Watch(
            _ATTACHMENTS,
            _attachment,
            lambda _, old, new: ((new or old).volume,),
            indexes={"volume": attribute_index("volume"), "node": attribute_index("node")},
        ),
        Watch("nodes", _host, _volumes_of_node, lazy=True),
        Watch("csidrivers", whole, lambda view, *_: [each.name for each in view.values(_VOLUMES)]),
    ),
    gather=_gather,
    reconcile=reconcile,
    idle_without=_VOLUMES,
)
