"""Containers as real processes: no root, no daemon, and images are optional.

Each container is a process group (``group``) with its own root (``sandbox``), the pod's address in
``POD_IP`` and its output in CRI-format files (``log_files``). One task watches all of them through
one epoll descriptor, so a container needs no task or thread. Closing the runtime kills and reaps
every group, even under cancellation. If our process is killed, the ``reaper`` kills them, and the
next start cleans up any process that a PID file still names.
"""

import signal
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from functools import cache, partial
from importlib.util import find_spec
from pathlib import Path

import anyio
from attrs import evolve

from kube_actors.actor.loop import run_in_thread
from kube_actors.faults import FileLoss
from kube_actors.host.features import find_parents
from kube_actors.net.namespaces import NodeNetwork
from kube_actors.node.images import Catalogue, Image, ImagePolicy
from kube_actors.node.runtimes.capabilities import PodClock
from kube_actors.node.runtimes.pod_table import BaseRuntime
from kube_actors.node.runtimes.process.applets import link_applets
from kube_actors.node.runtimes.process.clocks import PodClocks
from kube_actors.node.runtimes.process.container import START_FAILED, ProcessContainer
from kube_actors.node.runtimes.process.disks import DiskVolumes
from kube_actors.node.runtimes.process.group import Stdin, kill_marked
from kube_actors.node.runtimes.process.leftovers import OrphanKiller, clear_leftovers
from kube_actors.node.runtimes.process.log_files import read_log
from kube_actors.node.runtimes.process.pod import ProcessPod
from kube_actors.node.runtimes.process.pulls import Pulls
from kube_actors.node.runtimes.process.sandbox import (
    Isolation,
    PodNamespaces,
    oci_program,
    oci_version,
)
from kube_actors.node.runtimes.process.sessions import attach, collect, exec_session
from kube_actors.node.runtimes.process.stats import tree_stats
from kube_actors.node.runtimes.process.watch import REAP_S_MAX, GroupWatch
from kube_actors.node.runtimes.protocol import (
    ContainerConfig,
    ContainerStats,
    ContainerStatus,
    ExecResult,
    ImageSpec,
    ImageStatus,
    LogQuery,
    RuntimeRefused,
    SandboxConfig,
    SandboxState,
    SandboxStatus,
    refused_as,
)
from kube_actors.node.runtimes.security import Limits
from kube_actors.node.runtimes.session import Session, SessionConfig
from kube_actors.serialization import make_private_directory

Images = Mapping[str, Image | tuple[str, ...]]


@cache
def _has_seccomp() -> bool:
    return find_spec("pyseccomp") is not None


_LOST_STATUS = (
    "the exit status was lost: the cluster's process ignores SIGCHLD or reaps all its children, "
    "and Linux before 6.15 keeps no copy"
)


class ProcessRuntime(BaseRuntime[ProcessPod]):
    """A ``ContainerRuntime`` that runs host processes; each node needs its own ``root_dir``.

    The creator must close it: ``aclose`` (or leaving ``async with``) kills all its processes.
    ``images`` are added to the built-in ones. ``handler`` applies to pods without a RuntimeClass:
    "process", or "oci", "runc" or "crun" for real images. With a ``network``, each pod gets its own
    network namespace. Raises OSError if the directory cannot be created.
    """

    uses_files = True
    on_exec: Callable[[str, str, Sequence[str]], Session | None] | None = None
    """If set, gets the pod, container and command of each exec session, and may answer it."""

    def __init__(
        self,
        root_dir: Path,
        *,
        images: Images | None = None,
        isolation: str = "required",
        handler: str = "process",
        network: NodeNetwork | None = None,
        policy: ImagePolicy | None = None,
    ) -> None:
        super().__init__()
        self.root_dir = root_dir = root_dir.absolute()
        self.name, self._network, self.version = handler, network, oci_version(handler) or "0.1.0"
        self.shares_ports = network is None
        inside = network.fabric.inside if network else ()
        self._isolation = Isolation(isolation, inside, root_dir / "overlay-probe")
        self.catalogue = Catalogue().with_images(images or {})
        self._containers: dict[str, ProcessContainer] = {}
        policy = policy or ImagePolicy()
        self._winners = self.catalogue if policy.entries_win else None
        self._pulls = Pulls(self.catalogue, policy, by_default=handler != "process")
        self.list_images = self._pulls.held
        self._cgroups = find_parents()
        self._watch, self._orphan_killer = GroupWatch(), OrphanKiller()
        # Many threads that create or delete files at once would starve the event loop of the GIL.
        self._deleting = anyio.CapacityLimiter(1)
        self._creating, self._has_applets = anyio.CapacityLimiter(1), False
        self._closed = self._paused = self._lost_power = False
        self._paused_pods: frozenset[str] = frozenset()
        self._clocks = PodClocks(self._pods.values, self._is_paused)
        self._disks = DiskVolumes(self._isolation, root_dir / "claims")
        self.provide_disk = self._disks.provide
        self.write_back_disks = self._disks.write_back
        self.follow_volume_faults = self._disks.follow
        self.file_sizes = self._disks.file_sizes
        self.corrupt_file = self._disks.corrupt
        self._faked_exits: dict[str, tuple[int, str]] = {}
        clear_leftovers(root_dir)

    async def __aenter__(self) -> "ProcessRuntime":
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    async def aclose(self) -> None:
        """Kill and reap all containers, and detach the pods from the network."""
        try:
            if self._network and self._lost_power:
                # First, because the kernel resets the connections of a killed process.
                with suppress(OSError):
                    await self._network.silence(True)
        finally:
            self.close()
        if self._network:
            await self._network.detach_all()

    # Queries

    def shortcoming(self) -> str:
        """Return a warning if namespace isolation was requested but is unavailable, else ""."""
        return self._isolation.shortcoming()

    def handles(self, handler: str) -> bool:
        """Check whether a RuntimeClass handler is "process" or an installed OCI runtime."""
        return handler == "process" or oci_program(handler) is not None

    def containers(self, pod_uid: str) -> Sequence[ContainerStatus]:
        """Return the statuses of the pod's container instances, oldest first."""
        pod = self._pods.get(pod_uid)
        return [each.status for each in pod.containers] if pod else []

    def image(self, pod_uid: str, image: ImageSpec) -> ImageStatus:
        """Return an image's status from the catalogue or, for OCI pods, from the image store."""
        return self._pulls.status(self._pods.get(pod_uid), image)

    def stats(self, container_ids: Iterable[str]) -> Mapping[str, ContainerStats]:
        """Return each running container's resource usage, summed over its processes."""
        pids = ((each, self.pid(each)) for each in container_ids)
        return tree_stats({each: pid for each, pid in pids if pid is not None})

    def pid(self, container_id: str) -> int | None:
        """Return the PID of a running container's process group leader, or None."""
        container = self._containers.get(container_id)
        return container.group.pid if container is not None and container.group else None

    def read_log(self, container_id: str, query: LogQuery) -> AsyncGenerator[bytes]:
        """Read the log files; raises KeyError for a container that was removed."""
        return read_log(self._containers[container_id].log, query)

    # Commands

    async def run_sandbox(self, config: SandboxConfig, now: float) -> None:
        """Make the pod's directory and network; the sandbox is ready then. Raises OSError."""
        assert config.directory is not None
        make_private_directory(config.directory)
        await self._isolation.open()
        launcher, oci = self._isolation.launcher, oci_program(config.handler or self.name)
        if launcher is None and (oci or self._network):
            why = self._isolation.refused or "isolation is none"
            raise OSError(f"OCI images and pod networking need namespaces: {why}")
        network = self._network.path if self._network else ""
        if self._network and "net" not in config.of_node:
            name = f"{config.namespace}/{config.name}"
            network = await self._network.attach(config.pod_uid, config.ip, config.ports, name)
        status = SandboxStatus.of(config, SandboxState.READY, now)
        status = evolve(status, enforces=self._enforces(oci))
        namespaces = PodNamespaces(launcher, config, network) if launcher else None
        self._pods[config.pod_uid] = ProcessPod(
            config, status, namespaces, oci, self.root_dir, self._winners
        )
        self._changed(config.pod_uid)

    def _enforces(self, oci: str | None) -> frozenset[str]:
        given = {
            **dict.fromkeys(("limits", "requests.cpu", "the pod's own limits"), self._cgroups),
            "hostPID": self._isolation.launcher is None,
            "SYS_PTRACE among other containers": not oci,
            "seccompProfile": oci or (self._isolation.launcher and _has_seccomp()),
            **dict.fromkeys(("hostPort", "net sysctls"), self._network),
        }
        return self._isolation.enforces.union(filter(given.get, given))

    async def stop_sandbox(self, pod_uid: str, now: float) -> None:
        """Kill the pod's processes at once; exits are recorded when they are reaped."""
        if pod := self._pods.get(pod_uid):
            pod.kill()
            self._pulls.give_up(pod)
            if self._network:
                await self._network.detach(pod_uid)
            pod.status = evolve(pod.status, state=SandboxState.STOPPED)
            self._changed(pod_uid)

    async def remove_sandbox(self, pod_uid: str) -> None:
        """Kill the pod, wait up to ``REAP_S_MAX`` for it to exit, and delete its files.

        Without a PID namespace, processes that left their group are found by their environment.
        """
        pod = self._pods.get(pod_uid)
        if pod is None or pod.config.directory is None:
            return
        await self.stop_sandbox(pod_uid, self._clock())
        with anyio.move_on_after(REAP_S_MAX):
            while pod.alive:
                await self._watch.wait_end()
        if pod.containers and not (pod.namespaces and pod.namespaces.has_pids):
            # By directory, not by uid: clusters with the same seed have the same uids.
            await run_in_thread(kill_marked, f"KUBE_ACTORS_POD_DIR={pod.config.directory}")
        if pod.namespaces:
            await run_in_thread(pod.namespaces.forget)
        await self._disks.release(pod_uid)
        pod.release()
        for container in pod.containers:
            self._containers.pop(container.status.id, None)
        self._pods.pop(pod_uid, None)
        # In a thread: deletion can take 0.1 s, and the control plane shares this event loop.
        with anyio.CancelScope(shield=True):
            await run_in_thread(pod.remove_files, limiter=self._deleting)

    async def pull_image(
        self, pod_uid: str, image: ImageSpec, now: float, logins: Sequence[str] = ()
    ) -> None:
        """Start an image pull; in a non-OCI pod, an image not in the catalogue fails at once."""
        self._pulls.begin(self._pods[pod_uid], image, logins, now)
        self._changed(pod_uid)

    async def create_container(self, config: ContainerConfig, now: float) -> str:
        """Build the container's root with its mounts; nothing runs yet."""
        pod = self._pods.get(config.pod_uid)
        if pod is None or pod.status.state is not SandboxState.READY:
            raise RuntimeRefused("CreateContainerError", "the pod's sandbox is not ready")
        with anyio.CancelScope(shield=True):
            container = await run_in_thread(self._create, pod, config, now, limiter=self._creating)
        pod.containers.append(container)
        self._containers[container.status.id] = container
        return container.status.id

    def _create(self, pod: ProcessPod, config: ContainerConfig, now: float) -> ProcessContainer:
        if not self._has_applets and self.catalogue.is_busybox(config.image):
            with refused_as("CreateContainerError"):
                link_applets(self.root_dir)
            self._has_applets = True
        return pod.create(config, self.catalogue, self._cgroups, now, self._clock)

    async def start_container(self, container_id: str, now: float) -> None:
        """Start the container's process.

        It is first registered with the reaper, which kills it if this Python process dies.
        """
        container = self._containers[container_id]
        # Shielded: the next kubelet would never start a container that is left as created.
        with anyio.CancelScope(shield=True):
            await self._start(container)
        await container.begin(now, partial(self._changed, container.config.pod_uid))
        if (pod := self._pods.get(container.config.pod_uid)) and self._is_paused(pod):
            self._signal_pause(pod)

    async def _start(self, container: ProcessContainer) -> None:
        pod = self._pods[container.config.pod_uid]
        namespaces = pod.namespaces
        await self._orphan_killer.sweep()
        # Only the logs of earlier runs are kept, so that their files count against no limit.
        for earlier in list(pod.containers):
            if earlier.config.name == container.config.name and earlier.status.finished_at:
                await run_in_thread(earlier.place.remove)
        try:
            await self._isolation.open()
            await self._disks.mount(pod.config, container.config)
            # In a thread: on a busy machine, spawning would block the event loop too long.
            group = await run_in_thread(container.spawn)
        except (RuntimeRefused, OSError) as error:
            text = error.message if isinstance(error, RuntimeRefused) else str(error)
            self._ended(container, START_FAILED, "StartError", text)
            raise RuntimeRefused("RunContainerError", text) from error
        finally:
            while namespaces and namespaces.unwatched:
                self._watch.admit(namespaces.unwatched.pop(0))
        if namespaces and not (namespaces.has_pids and namespaces.is_alone(container.config)):
            self._orphan_killer.follow(container)
        self._watch.admit(group, container.write, partial(self._ended, container))

    async def limit(self, container_id: str, limits: Limits) -> None:
        """Update a container's cgroup limits, if cgroups are available."""
        container = self._containers[container_id]
        try:
            if self._cgroups and limits != container.cgroup.limits:
                await run_in_thread(container.limit, limits)
        except OSError as error:
            raise RuntimeRefused(
                "ResizeError", f"cannot update the container's limits: {error.strerror}"
            ) from error

    async def stop_container(self, container_id: str, grace_s: float, now: float) -> None:
        """Send the stop signal to the main process and, after ``grace_s``, SIGKILL to all."""
        container = self._containers.get(container_id)
        if container is None or container.group is None:
            return
        self._watch.kill_after(container.group, grace_s)

    async def remove_container(self, container_id: str) -> None:
        """Remove an exited container and its files; do nothing if it is still running."""
        container = self._containers.get(container_id)
        if container is not None and container.group is None:
            container.remove()
            self._pods[container.config.pod_uid].containers.remove(container)
            del self._containers[container_id]

    async def exec(self, container_id: str, argv: Sequence[str], timeout_s: float) -> ExecResult:
        """Run a command in the container, with its working directory and environment.

        If the command cannot start, the result has exit code 126 and the reason. The command is
        killed on timeout or cancellation.
        """
        container = self._containers.get(container_id)
        if container is None or (running := container.group) is None:
            return ExecResult(-1, "container is not running", errored=True)
        try:
            group = await run_in_thread(container.spawn_beside, argv, Stdin.NOTHING)
        except (RuntimeRefused, OSError) as error:
            text = error.message if isinstance(error, RuntimeRefused) else str(error)
            return ExecResult(126, text, errored=True)
        return await collect(group, running, self._watch, timeout_s)

    @asynccontextmanager
    async def open_session(
        self, container_id: str, config: SessionConfig
    ) -> AsyncGenerator[Session]:
        """Open an exec session for a new command, or attach to the container's main process."""
        container = self._containers.get(container_id)
        if container is None or (running := container.group) is None:
            raise RuntimeRefused("NotRunning", "container is not running")
        if self.on_exec and config.command:
            pod = self._pods[container.config.pod_uid].config.name
            if session := self.on_exec(pod, container.config.name, config.command):
                yield session
                return
        if config.command:
            stdin = Stdin.of(is_open=config.stdin, tty=config.tty)
            with refused_as("ExecError"):
                group = await run_in_thread(container.spawn_beside, config.command, stdin)
            with exec_session(group, running, self._watch) as command:
                yield command
        else:
            with attach(container, stdin=config.stdin) as attached:
                yield attached

    def signal_container(self, container_id: str, number: int) -> None:
        """Inject a fault: send a signal (SIGKILL, SIGSTOP …) to a container's process group."""
        container = self._containers.get(container_id)
        if container is not None and container.group is not None:
            container.group.signal(number)

    def crash_container(
        self, container_id: str, now: float, exit_code: int = 1, reason: str = ""
    ) -> None:
        """Fault injection: kill a running container, and report this exit code and reason."""
        if (group := self._containers[container_id].group) is not None:
            self._faked_exits[container_id] = (exit_code, reason)
            group.kill()

    def pause(self, paused: bool) -> None:
        """Fault injection: stop every process of every container, or continue them."""
        self._paused = paused
        for pod in self._pods.values():
            self._signal_pause(pod)

    def pause_pods(self, names: frozenset[str]) -> None:
        """Fault injection: keep exactly these pods stopped, each given as NAMESPACE/NAME."""
        before = [(pod, self._is_paused(pod)) for pod in self._pods.values()]
        self._paused_pods = names
        for pod, was_paused in before:
            if was_paused != self._is_paused(pod):
                self._signal_pause(pod)

    def skew_pods(self, clock_of: PodClock | None, warn: Callable[[str], None]) -> None:
        """Fault injection: give each pod's processes its skewed or drifting clock."""
        self._clocks.skew(clock_of, warn)

    def cut_power(self, *, is_orderly: bool, seed: str = "") -> list[FileLoss]:
        """Halt all pods before ``aclose``. Unless it is orderly, unsynced writes are lost."""
        self._lost_power = True
        self.pause(True)
        return [] if is_orderly else self._disks.cut_power(seed)

    def _is_paused(self, pod: ProcessPod) -> bool:
        name = f"{pod.config.namespace}/{pod.config.name}"
        return self._paused or self._lost_power or name in self._paused_pods

    def _signal_pause(self, pod: ProcessPod) -> None:
        number = signal.SIGSTOP if self._is_paused(pod) else signal.SIGCONT
        for container in pod.containers:
            if container.group is not None:
                container.group.signal_family(number)

    # Main loop and shutdown

    async def run(self) -> None:
        """Copy container output, record exits and pull images, until cancelled."""
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(self._pulls.run, self._changed, self._clock)
            tasks.start_soon(self._orphan_killer.run)
            tasks.start_soon(self._clocks.run)
            await self._watch.run()

    def close(self) -> None:
        """Kill and reap everything; synchronous, so that no cancellation can interrupt it."""
        if self._closed:
            return
        self._closed = True
        self._listener = None
        self._disks.follow(None)  # A process cannot end while a fault holds its file operation.
        self._watch.kill_all()
        if self._containers:
            kill_marked(f"KUBE_ACTORS_NODE_DIR={self.root_dir}")
        self._watch.close()
        self._isolation.close()
        self._disks.close()
        for pod in self._pods.values():
            pod.release()

    def _ended(self, container: ProcessContainer, code: int, *why: str) -> None:
        if container.group and container.group.lost_status:
            why = ("Unknown", _LOST_STATUS)
        container.group = None
        if faked := self._faked_exits.pop(container.status.id, None):
            code, why = faked[0], faked[1:]
        container.ended(code, self._clock(), *why)
        if (pod := self._pods.get(container.config.pod_uid)) and pod.namespaces:
            pod.namespaces.end(container.config)
        self._changed(container.config.pod_uid)
