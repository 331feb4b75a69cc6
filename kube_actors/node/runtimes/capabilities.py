"""Optional container runtime interfaces beyond ``ContainerRuntime``."""

from collections.abc import Callable, Coroutine, Mapping, Sequence
from pathlib import Path
from random import Random
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, runtime_checkable

from anyio.abc import ByteStream

from kube_actors.api import Object
from kube_actors.node.runtimes.security import Limits

if TYPE_CHECKING:
    from kube_actors.faults import DiskCorrupt, FileLoss
    from kube_actors.node.images import HeldImage
    from kube_actors.simulation.files import FileFaults

PodClock = Callable[[str], tuple[float, float]]
"""Returns the present offset in seconds and the rate of a pod's clock, given NAMESPACE/NAME."""


@runtime_checkable
class Limiting(Protocol):
    """A runtime that enforces resource limits and can update them in place."""

    async def limit(self, container_id: str, limits: Limits) -> None:
        """Apply resource limits to a running container. Raises RuntimeRefused."""


@runtime_checkable
class ExternalRuntime(Protocol):
    """A container runtime that depends on a separate daemon, such as containerd, which may be down.

    ``outage`` says why it is unavailable, and is "" while it works. An optional
    ``network_outage`` says the same of its pod network.
    """

    outage: str


@runtime_checkable
class HostProcesses(Protocol):
    """A runtime whose containers are processes of this machine.

    ``shares_ports`` is true if they have no network namespaces of their own.
    """

    shares_ports: bool

    def pid(self, container_id: str) -> int | None:
        """Return the PID of a running container's first process, or None."""


@runtime_checkable
class HaltsProcesses(Protocol):
    """A runtime that can stop the processes of its pods, for fault injection."""

    def pause_pods(self, names: frozenset[str]) -> None:
        """Keep exactly these pods stopped, each given as NAMESPACE/NAME."""

    def skew_pods(self, clock_of: PodClock | None, warn: Callable[[str], None]) -> None:
        """Give each pod's processes its clock; None ends all skew and drift."""

    def cut_power(self, *, is_orderly: bool, seed: str = "") -> "list[FileLoss]":
        """Halt all pods before the runtime is closed. Unless orderly, unsynced writes are lost.

        ``seed`` decides what FUSE volumes lose. Returns the losses.
        """


class VolumeWatch(NamedTuple):
    """Tells FUSE volumes to report their kinds of operation, and where to stop.

    Attributes:
        phase: A name for the time from now on, which each report repeats.
        stops: The points at which to stop, each as the ``operation``, ``previous`` and
            ``survivors`` of a ``DiskPoint``. If several occur at once, the first one counts.
        on_report: Called with the target name of a volume's pod, and with one of these reports:
            ``"seen", phase, operation, previous, survivors, count``; ``"reached", *stop``;
            ``"half full"``; ``"full"``; or ``"first writer ended"``.
    """

    phase: str
    stops: tuple[tuple[str, str, str], ...]
    on_report: Callable[..., None]


class VolumeFaults(NamedTuple):
    """The disk and I/O faults of real pods.

    Attributes:
        of: Returns the faults of a container, given its pod's target name and its own name.
        start_soon: Starts a task that no fault of the node stops.
        archive: Returns the path of a tar file to which a FUSE volume is saved after a fault. It
            gets the pod's target name, the volume's directory at each mount path, and the fault.
    """

    of: "Callable[[str, str], FileFaults]"
    start_soon: Callable[[Callable[[], Coroutine[Any, Any, None]]], object]
    archive: Callable[[str, dict[str, str], str], str] | None = None
    watch: VolumeWatch | None = None


@runtime_checkable
class ProvidesDisks(Protocol):
    """A runtime that can give a volume a file system of its own."""

    async def provide_disk(self, place: Path, size_bytes: int, *, wants_fuse: bool = False) -> None:
        """Show that file system to containers that mount ``place``. Raises OSError."""

    async def write_back_disks(self) -> None:
        """Make what has been written to those file systems durable."""

    def follow_volume_faults(self, faults: VolumeFaults | None) -> None:
        """Subject the file systems that use FUSE to these faults, which have just changed."""

    def file_sizes(self, pod_uid: str, pattern: str, *, reads: bool = False) -> dict[str, int]:
        """Return the size of each file of a pod's claims that has data, and matches a glob.

        With ``reads``, each file is read, and the zeros at its end do not count.
        """

    def corrupt_file(
        self,
        pod_uid: str,
        fault: "DiskCorrupt",
        random: Random,
        report: "Callable[[FileLoss | None], None]",
    ) -> None:
        """Damage a file of a pod's claims before its next container starts, and report it."""


@runtime_checkable
class ImageLister(Protocol):
    """A runtime that can list its stored images."""

    async def list_images(self) -> "Sequence[HeldImage]":
        """Return the images that are already present on the node. Raises OSError."""


@runtime_checkable
class RunsPrograms(Protocol):
    """The interface of a simulated runtime that can run Python programs as containers.

    Such a container's files and ports are those of the simulated machine.
    """

    def runs(self, image: str) -> bool:
        """Check whether this image runs as a Python program instead of being only simulated."""

    def provide(
        self,
        pod: Object,
        contents: Mapping[str, Mapping[str, tuple[bytes, int]]],
        shared: Mapping[str, tuple[str, ...]],
    ) -> None:
        """Create or refresh a pod's volumes, before its sandbox runs.

        ``contents`` has the contents and modes of the read-only volumes' files. ``shared`` has the
        storage keys of each volume that outlives the pod: the first one with stored files applies,
        or else the last. All other volumes start empty. A read-only volume that a refresh leaves
        out of ``contents`` keeps its files.
        """

    async def connect(self, container_id: str, port: int) -> ByteStream:
        """Connect from the node to a port of a container's pod. Raises OSError."""

    def pause_pod(self, address: str, paused: bool) -> None:
        """Stop the code of the pod whose actor has this address, or let it continue."""
