"""Disk and I/O faults of real pods: which volumes they reach, and how they get there."""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from random import Random
from typing import TYPE_CHECKING

from anyio.abc import TaskGroup

from kube_actors.api import Object
from kube_actors.api.storage import DISK_PROVISIONER, FUSE_PROVISIONER, NODE_PROVISIONERS
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.machines import Machine, cached
from kube_actors.faults import DiskCorrupt, Fault, FileLoss
from kube_actors.node.runtimes import ProvidesDisks, VolumeFaults, VolumeWatch

if TYPE_CHECKING:
    from kube_actors.simulation.files import FileFaults


def volume_obstacle(fault: Fault, pod: Object, machines: Mapping[str, Machine]) -> str:
    """Return why a disk or I/O fault cannot reach a real pod's volumes; "" if it can."""
    from kube_actors.node.runtimes import disks_unavailable

    runtime: object = machines[f"node/{pod['spec']['nodeName']}"].runtime
    if not isinstance(runtime, ProvidesDisks):
        return "its node uses a CRI runtime, is down, or runs in another process"
    provisioners = _provisioners(pod, machines)
    if isinstance(fault, DiskCorrupt):
        if provisioners.isdisjoint(NODE_PROVISIONERS):
            return "it has no PersistentVolumeClaim of a built-in provisioner"
        files = runtime.file_sizes(pod["metadata"]["uid"], fault.path)
        return "" if files else f"no file with data on its claims matches {fault.path!r}"
    if FUSE_PROVISIONER in provisioners or (
        DISK_PROVISIONER in provisioners and disks_unavailable()
    ):
        return ""
    problem = "it is a real pod, and has no volume that is served through FUSE"
    if DISK_PROVISIONER in provisioners:
        problem += f", because {DISK_PROVISIONER} gives ext4 to root"
    return f"{problem}; give it a claim of a StorageClass with the provisioner {FUSE_PROVISIONER}"


def _provisioners(pod: Object, machines: Mapping[str, Machine]) -> set[str]:
    """Return the provisioners of the classes of a pod's claims."""
    metadata = pod["metadata"]
    claims = {
        (volume.get("persistentVolumeClaim") or {}).get("claimName")
        or f"{metadata['name']}-{volume['name']}"
        for volume in pod["spec"].get("volumes") or ()
        if volume.keys() & {"persistentVolumeClaim", "ephemeral"}
    }
    classes = {
        entry.decode()["spec"].get("storageClassName")
        for entry in cached(machines, "persistentvolumeclaims")
        if entry.namespace == metadata["namespace"] and entry.name in claims
    }
    entries = cached(machines, "storageclasses", "storage.k8s.io")
    return {entry.decode()["provisioner"] for entry in entries if entry.name in classes}


class RealVolumes:
    """Passes the active disk and I/O faults to the nodes of real pods.

    Attributes:
        tasks: Runs the tasks that answer the volumes' servers; the injector sets it.
    """

    def __init__(
        self,
        seed: int,
        machines: Mapping[str, Machine],
        active: Callable[[], Iterable[FaultHandle]],
    ) -> None:
        self._machines, self._active = machines, active
        self._random = Random(f"{seed}/volumes")
        self.tasks: TaskGroup | None = None
        self._archive: Callable[[str, dict[str, str], str], str] | None = None
        self._watch: VolumeWatch | None = None

    def reseed(self, seed: int) -> None:
        """Restart the random choices of disk and I/O faults from ``seed``."""
        self._random.seed(f"{seed}/volumes")

    def follow(self, watch: VolumeWatch) -> None:
        """Have the FUSE volumes report their operations from now on."""
        self._watch = watch
        self.apply()

    def save_after_faults(self, archive: Callable[[str, dict[str, str], str], str]) -> None:
        """Have the FUSE volumes saved after each fault, as ``VolumeFaults.archive`` describes."""
        self._archive = archive
        self.apply()

    def apply(self) -> None:
        """Tell the nodes that the faults have changed."""
        for machine in self._machines.values():
            if self.tasks is not None and not machine.is_simulated:
                machine.volume_faults = VolumeFaults(
                    self._faults_of, self.tasks.start_soon, self._archive, self._watch
                )
                runtime: object = machine.runtime
                if isinstance(runtime, ProvidesDisks):
                    runtime.follow_volume_faults(machine.volume_faults)

    def _faults_of(self, pod: str, container: str) -> "FileFaults":
        from kube_actors.cluster.faults.files import PodFileFaults

        return PodFileFaults(self._active, self._random, pod, container)

    def corrupt(self, handle: FaultHandle, pod: Object) -> None:
        """Have a pod's node damage a file before the pod's containers restart."""
        runtime: object = self._machines[f"node/{pod['spec']['nodeName']}"].runtime
        assert isinstance(runtime, ProvidesDisks)
        assert isinstance(handle.fault, DiskCorrupt)
        random, report = Random(self._random.random()), partial(_report, handle, handle.fault.path)
        runtime.corrupt_file(pod["metadata"]["uid"], handle.fault, random, report)
        handle.count()


def _report(handle: FaultHandle, path: str, loss: FileLoss | None) -> None:
    if loss is None:
        handle.affected -= 1
        handle.warn(f"it damaged nothing: no file with data on the pod's claims matches {path}")
    else:
        handle.losses.append(loss)
