"""Finds which faults can be injected into real pods, and sets up their volumes.

The volumes can lose unsynced writes, as a disk does in a power cut.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any, Final, Literal

import anyio
from anyio.abc import TaskStatus

from kube_actors.actor.loop import run_in_thread
from kube_actors.api import Object
from kube_actors.api.storage import DISK_PROVISIONER, DISK_PROVISIONERS, FUSE_PROVISIONER
from kube_actors.campaign import prefer_private
from kube_actors.chaos.plan import (
    CORRUPTION,
    DEFAULT_CLASS,
    Application,
    Objects,
    Plan,
    name_of,
    named_disk_faults,
)
from kube_actors.chaos.record import NoDisks, SparedVolume
from kube_actors.client import Client, objects_of
from kube_actors.cluster import Cluster, NodeSpec, PodNetworkName, PreferPrivate
from kube_actors.host import (
    has_other_ids,
    is_real_root,
    mapping_command,
    shifting_obstacle,
    skipping_status,
)
from kube_actors.host.features import FUSE, NAMESPACES, NFTABLES, SUBORDINATE_IDS
from kube_actors.node.images import IMAGE_RUNTIMES
from kube_actors.node.runtimes import ProvidesDisks
from kube_actors.simulation.files import kinds_of

_WRITE_BACK_S: Final = 30.0
"""The default of Linux's ``vm.dirty_expire_centisecs``."""
_HELD_S: Final = 3.0
"""A reason that has prevented clock jumps for less than this does not slow a test noticeably."""


def real_nodes(cluster: Cluster) -> list[NodeSpec]:
    """Return the nodes whose pods are processes or containers."""
    return [node for node in cluster.config.nodes if node.runtime != "simulated"]


def pod_network_of(plan: Plan, network: PodNetworkName) -> PodNetworkName | PreferPrivate:
    """Return the cluster's ``pod_network``, avoiding the IP addresses that the plan mentions."""
    inputs = (plan.always, plan.expect, plan.schedule, plan.probes, plan.write_check, plan.charts)
    return prefer_private(network, objects_of(plan.manifests), inputs, plan.cluster.get("images"))


def lacks_of(cluster: Cluster) -> dict[str, str]:
    """Return the features that real pods may need but the host machine lacks, with the reasons."""
    nodes = [node for node in real_nodes(cluster) if node.runtime != "cri"]
    needed = [NAMESPACES] if any(node.isolation != "none" for node in nodes) else []
    needed += [NFTABLES] if nodes and cluster.wiring.fabric is None else []
    lacks = {feature.name: feature.obstacle() for feature in needed if feature.lack()}
    if not has_other_ids() and any(node.runtime in IMAGE_RUNTIMES for node in nodes):
        unmapped = f"prefix this command with `{mapping_command()}`"
        lacks[SUBORDINATE_IDS.name] = SUBORDINATE_IDS.obstacle() or unmapped
    if nodes and not is_real_root():
        lacks["root"] = "without root, a privileged container has no more rights than your user"
    return lacks


def pod_faults(cluster: Cluster) -> frozenset[str]:
    """Return the names of the in-pod faults that can be injected into this cluster's real pods."""
    nodes, names = real_nodes(cluster), set[str]()
    if nodes and cluster.wiring.fabric is not None:
        names |= {"partition", "loss", "delay"}
    if nodes and all(node.runtime != "cri" for node in nodes):
        names.add(CORRUPTION)
        names |= {"pause"} if shifting_obstacle() else {"pause", "clock-skew"}
    return frozenset(names)


def choose_disks(
    plan: Plan, nodes: Sequence[NodeSpec], *, has_points: bool = False
) -> str | NoDisks:
    """Return the provisioner for volumes that lose unsynced writes, or why none is available.

    Without such a provisioner, PVCs get plain directories. The volumes are backed by ext4 or by
    FUSE. FUSE is slower, so it is used only for disk faults, for a schedule that ``has_points``,
    or to check data where ext4 is not available.
    """
    from kube_actors.node.runtimes import disks_unavailable

    has_disk_faults = has_points or bool(named_disk_faults(plan))
    if not (plan.skip_idle or has_disk_faults):
        return NoDisks("real time")
    if any(node.runtime == "cri" or node.isolation == "none" for node in nodes):
        return NoDisks("runtime")
    if obstacle := NAMESPACES.obstacle():
        return NoDisks("machine", f"mount namespaces: {obstacle}")
    if has_disk_faults and not FUSE.lack():
        return FUSE_PROVISIONER
    if plan.skip_idle and not disks_unavailable():
        return DISK_PROVISIONER
    if not (plan.checks_data or has_disk_faults):
        return NoDisks("no check")
    return NoDisks("machine", f"FUSE: {lack}") if (lack := FUSE.lack()) else FUSE_PROVISIONER


def disks_of(plan: Plan) -> str | NoDisks | None:
    """Predict which volume provisioner ``choose_disks`` will return for a plan.

    Returns None if some nodes are simulated.
    """
    arguments: dict[str, Any] = {"nodes": plan.nodes, "pod_network": plan.pod_network}
    cluster = Cluster(**arguments | dict(plan.cluster))
    nodes = real_nodes(cluster)
    return choose_disks(plan, nodes) if len(nodes) == len(cluster.config.nodes) else None


async def use_disks(
    client: Client, manifests: Sequence[Object], provisioner: str
) -> NoDisks | None:
    """Switch the default StorageClass to ``provisioner``.

    Returns None on success, or else the reason why the class was left unchanged.
    """
    names = {(obj.get("kind"), (obj.get("metadata") or {}).get("name")) for obj in manifests}
    if ("StorageClass", DEFAULT_CLASS) in names:
        return NoDisks("own class")
    found = await client.get("storageclasses", DEFAULT_CLASS)
    metadata = {key: found["metadata"][key] for key in ("name", "annotations")}
    # A StorageClass's provisioner is immutable, so recreate the class.
    await client.delete("storageclasses", DEFAULT_CLASS)
    await client.create({**found, "metadata": metadata, "provisioner": provisioner})
    return None


async def write_back(cluster: Cluster, task_status: TaskStatus[None]) -> None:
    """Flush the disk volumes now, and then as often as Linux would. Runs until cancelled.

    The kernel's own writeback is on the machine's clock. When the cluster's clock jumps over idle
    time, a power cut would otherwise lose data that is minutes old, such as a database's first
    configuration.
    """

    async def flush() -> None:
        runtimes: list[object] = [machine.runtime for machine in cluster.faults.machines.values()]
        for runtime in runtimes:
            if isinstance(runtime, ProvidesDisks):
                await runtime.write_back_disks()

    await flush()
    task_status.started()
    while True:
        await anyio.sleep(_WRITE_BACK_S)
        await flush()


async def file_kinds(cluster: Cluster, objects: Objects) -> dict[str, tuple[str, ...]]:
    """Return the name patterns of the files with data on each real pod's claims."""
    kinds = {}
    for pod in objects.get("pods", ()):
        machine = cluster.faults.machines.get(f"node/{pod['spec'].get('nodeName')}")
        runtime: object = machine and machine.runtime
        if isinstance(runtime, ProvidesDisks):
            sizes = partial(runtime.file_sizes, pod["metadata"]["uid"], "*", reads=True)
            kinds[name_of(pod)] = kinds_of(await run_in_thread(sizes))
    return kinds


async def watch_clock(plan: Plan) -> None:
    """Pass each reason that prevents clock jumps to ``plan.on_clock_held``, until cancelled."""
    known: set[str] = set()
    while plan.on_clock_held and plan.skip_idle and plan.jumps:
        await anyio.sleep(_HELD_S)
        for reason, held_s in skipping_status().held_s.items():
            if held_s >= _HELD_S and reason not in known:
                known.add(reason)
                plan.on_clock_held(reason)


def spared_volumes(
    app: Application, objects: Objects, obstacle: NoDisks | None
) -> list[SparedVolume]:
    """Return the volumes that keep their unsynced writes when their node is killed.

    ``obstacle`` is why the default StorageClass provides no disk volumes, if it does not.
    """
    classes = objects.get("storageclasses", ())
    disks = {c["metadata"]["name"] for c in classes if c["provisioner"] in DISK_PROVISIONERS}
    claims = {
        name_of(claim): claim["spec"].get("storageClassName")
        for claim in objects.get("persistentvolumeclaims", ())
    }

    def spared(pod: Object) -> Iterator[tuple[str, NoDisks | Literal["no claim", "other class"]]]:
        mounts = (m for found in pod["spec"]["containers"] for m in found.get("volumeMounts", ()))
        written = {mount["name"] for mount in mounts if not mount.get("readOnly")}
        for volume in (v for v in pod["spec"].get("volumes", ()) if v["name"] in written):
            if claim := volume.get("persistentVolumeClaim"):
                key = f"persistentvolumeclaim/{pod['metadata']['namespace']}/{claim['claimName']}"
                if claims.get(key) not in disks:
                    is_default = claims.get(key) == DEFAULT_CLASS
                    yield volume["name"], obstacle if obstacle and is_default else "other class"
            elif volume.keys() & {"emptyDir", "hostPath"} and not _is_memory(volume):
                yield volume["name"], "no claim"

    return [
        SparedVolume(name, volume, why)
        for name, workload in app.workloads.items()
        for volume, why in spared(workload.pods[0])
    ]


def _is_memory(volume: Object) -> bool:
    return (volume.get("emptyDir") or {}).get("medium") == "Memory"
