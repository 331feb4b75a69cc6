"""What faults can do to a cluster's real pods, and the volumes with which a kill is a power cut."""

from collections.abc import Iterator, Sequence
from typing import Final, Literal

import anyio
from anyio.abc import TaskStatus

from kube_actors.api import Object
from kube_actors.api.storage import DISK_PROVISIONER
from kube_actors.campaign import prefer_private
from kube_actors.chaos.plan import DEFAULT_CLASS, Application, Objects, Plan, name_of
from kube_actors.chaos.record import NoDisks, SparedVolume
from kube_actors.client import Client, objects_of
from kube_actors.cluster import Cluster, NodeSpec, PodNetworkName, PreferPrivate
from kube_actors.host import has_other_ids, is_real_root, mapping_command, shifting_obstacle
from kube_actors.host.features import NAMESPACES, NFTABLES, SUBORDINATE_IDS
from kube_actors.node.images import IMAGE_RUNTIMES
from kube_actors.node.runtimes import ProvidesDisks

_WRITE_BACK_S: Final = 30.0
"""The default of Linux's ``vm.dirty_expire_centisecs``."""


def real_nodes(cluster: Cluster) -> list[NodeSpec]:
    """Return the nodes whose pods are processes or containers."""
    return [node for node in cluster.config.nodes if node.runtime != "simulated"]


def pod_network_of(plan: Plan, network: PodNetworkName) -> PodNetworkName | PreferPrivate:
    """Return the cluster's ``pod_network``, given the addresses that the plan names."""
    inputs = (plan.always, plan.expect, plan.schedule, plan.probes, plan.write_check, plan.charts)
    return prefer_private(network, objects_of(plan.manifests), inputs, plan.cluster.get("images"))


def lacks_of(cluster: Cluster) -> dict[str, str]:
    """Return why each feature is missing that this cluster's real pods would have used."""
    nodes = [node for node in real_nodes(cluster) if node.runtime != "cri"]
    needed = [NAMESPACES] * any(node.isolation != "none" for node in nodes)
    needed += [NFTABLES] * bool(nodes and cluster.wiring.fabric is None)
    lacks = {feature.name: feature.obstacle() for feature in needed if feature.lack()}
    if not has_other_ids() and any(node.runtime in IMAGE_RUNTIMES for node in nodes):
        unmapped = f"run this below `{mapping_command()}`"
        lacks[SUBORDINATE_IDS.name] = SUBORDINATE_IDS.obstacle() or unmapped
    if nodes and not is_real_root():
        lacks["root"] = "a privileged container has no more rights than you"
    return lacks


def pod_faults(cluster: Cluster) -> frozenset[str]:
    """Return the names of the faults inside a pod that reach this cluster's real pods."""
    nodes, names = real_nodes(cluster), set[str]()
    if nodes and cluster.wiring.fabric is not None:
        names |= {"partition", "loss", "delay"}
    if nodes and all(node.runtime != "cri" for node in nodes):
        names |= {"pause"} if shifting_obstacle() else {"pause", "clock-skew"}
    return frozenset(names)


def why_no_disks(nodes: Sequence[NodeSpec]) -> NoDisks | None:
    """Return why the nodes cannot provide disk volumes, or None."""
    from kube_actors.node.runtimes import disks_unavailable, namespaces_unavailable

    if any(node.runtime == "cri" or node.isolation == "none" for node in nodes):
        return NoDisks("runtime")
    if lacking := disks_unavailable() or (namespaces_unavailable() and "mount namespaces"):
        return NoDisks("machine", lacking)
    return None


async def use_disks(client: Client, manifests: Sequence[Object]) -> NoDisks | None:
    """Make the default StorageClass provide disk volumes. Returns why it cannot, or None."""
    names = {(obj.get("kind"), (obj.get("metadata") or {}).get("name")) for obj in manifests}
    if ("StorageClass", DEFAULT_CLASS) in names:
        return NoDisks("own class")
    found = await client.get("storageclasses", DEFAULT_CLASS)
    metadata = {key: found["metadata"][key] for key in ("name", "annotations")}
    await client.delete("storageclasses", DEFAULT_CLASS)  # Its provisioner is immutable.
    await client.create({**found, "metadata": metadata, "provisioner": DISK_PROVISIONER})
    return None


async def write_back(cluster: Cluster, task_status: TaskStatus[None]) -> None:
    """Flush the disk volumes now, and then as often as Linux would. Runs until cancelled.

    The kernel's own writeback is on the machine's clock. On skipped time, a power cut would
    otherwise lose data that is minutes old, such as a database's first configuration.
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


def spared_volumes(
    app: Application, objects: Objects, obstacle: NoDisks | None
) -> list[SparedVolume]:
    """Return the volumes that keep unsynced writes in a kill.

    ``obstacle`` is why the default StorageClass provides no disk volumes, if it does not.
    """
    classes = objects.get("storageclasses", ())
    disks = {c["metadata"]["name"] for c in classes if c["provisioner"] == DISK_PROVISIONER}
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
