"""The container runtime interface, modelled on CRI.

Commands (run a sandbox, pull an image, stop a container) do not wait for their outcome. On each
state change the runtime calls its listener with the pod's UID, and the kubelet rereads the state. A
runtime can therefore outlive the kubelet, which adopts running containers after a restart.
"""

from collections.abc import AsyncGenerator, Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from enum import StrEnum
from pathlib import Path
from typing import Protocol

from attrs import field, frozen

from kube_actors.network import HostPort
from kube_actors.node.runtimes.security import Limits, Security, User
from kube_actors.node.runtimes.session import Session, SessionConfig

Listener = Callable[[str], None]


class SandboxState(StrEnum):
    """STOPPED: its containers are dead and its address may be given away.

    DEAD: it has ended by itself; ``run_sandbox`` puts another in its place.
    """

    STARTING = "starting"
    READY = "ready"
    STOPPED = "stopped"
    DEAD = "dead"


class ContainerState(StrEnum):
    """CREATED: it has its place but no process yet; EXITED is final, a restart is a new run."""

    CREATED = "created"
    RUNNING = "running"
    EXITED = "exited"


class ImageState(StrEnum):
    """FAILED stays until the next pull; how long to wait for that is the kubelet's affair."""

    ABSENT = "absent"
    PULLING = "pulling"
    PRESENT = "present"
    FAILED = "failed"


class ProbeKind(StrEnum):
    """The probes of a container; ``<kind>Probe`` is the field of its spec."""

    STARTUP = "startup"
    LIVENESS = "liveness"
    READINESS = "readiness"


class RuntimeRefused(Exception):
    """A runtime operation failed; ``reason`` appears in the container's waiting state."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(f"{reason}: {message}")
        self.reason = reason
        self.message = message


@frozen
class MemoryVolume:
    """A directory whose files are to lie in memory, at most ``bytes_max`` of them (0: no limit)."""

    place: Path
    bytes_max: int = 0


@frozen
class SandboxConfig:
    """A pod sandbox's configuration: IP address, directory and annotations.

    ``hostname`` is what its containers are called; "" means the pod's name. ``handler`` is its
    RuntimeClass's. ``of_node`` are the namespaces that it shares with its node: net, pid, ipc.
    """

    pod_uid: str
    namespace: str
    name: str
    ip: str
    node_name: str = ""
    directory: Path | None = None
    annotations: tuple[tuple[str, str], ...] = ()
    hostname: str = ""
    memory: tuple[MemoryVolume, ...] = ()
    handler: str = ""
    of_node: tuple[str, ...] = ()
    shares_processes: bool = False
    privileged: bool = False
    fs_group: int | None = None
    sysctls: tuple[tuple[str, str], ...] = ()
    ports: tuple[HostPort, ...] = ()


@frozen
class SandboxStatus:
    """A pod sandbox's state in the runtime; ``created_at`` is in unix seconds.

    ``enforces`` names the fields of a pod that not every runtime follows, and this one does here.
    ``former`` are the ids of runs in a sandbox before this one.
    """

    pod_uid: str
    namespace: str
    name: str
    ip: str
    state: SandboxState
    created_at: float
    enforces: frozenset[str] = frozenset()
    former: tuple[str, ...] = ()


@frozen
class ImageSpec:
    """``has_command``: the pod says what to run, so the image need not bring an entry point.

    ``volume`` is ``volume/<name>`` if it is wanted for its files, which nothing can stand in for.
    """

    image: str
    has_command: bool = False
    volume: str = ""


@frozen
class ImageStatus:
    """``reason`` (ErrImagePull, InvalidImageName …) and ``message`` are set when it FAILED."""

    state: ImageState
    ref: str = ""
    reason: str = ""
    message: str = ""
    failed_at: float = 0.0


@frozen
class Mount:
    """``host_path`` appears at ``container_path`` inside the container.

    ``volume`` is the directory that it must not leave, whatever links are planted there.
    ``propagation`` is the pod's word for who sees what is mounted there later. With an ``image``,
    ``host_path`` is a path in that one.
    """

    container_path: str
    host_path: Path
    read_only: bool = False
    volume: Path | None = None
    propagation: str = "None"
    image: str = ""


@frozen
class Origin:
    """What a run was started from, kept with it for whichever kubelet finds it.

    ``definition`` stands for all that cannot change without a new run; "" is not known. ``round``
    counts how often all containers of the pod were begun anew.
    """

    definition: str = ""
    round: int = 0


@frozen
class ContainerConfig:
    """``attempt`` counts from 0 and is the restart count; ``env`` is ordered, later wins.

    Values of ``env`` are bytes: those that are not UTF-8 are held as by ``surrogateescape``.

    ``managed`` are the kubelet's own files (/etc/hosts …), for runtimes that can put them there.
    ``stdin`` stays open for who attaches, until the first is done with it if ``stdin_once``.
    ``init`` containers and those ``of_job`` are meant to end. With ``message_from_log``
    a run that fails without a termination message has the end of its log as one. ``target`` is the
    container whose processes it is to see.
    """

    pod_uid: str
    name: str
    attempt: int
    image: str
    command: tuple[str, ...] = ()
    args: tuple[str, ...] = ()
    env: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    working_dir: str = ""
    mounts: tuple[Mount, ...] = ()
    managed: tuple[Mount, ...] = ()
    termination_message_path: str = "/dev/termination-log"
    stdin: bool = False
    stdin_once: bool = False
    tty: bool = False
    origin: Origin = Origin()
    init: bool = False
    of_job: bool = False
    message_from_log: bool = False
    security: Security = field(default=Security())
    limits: Limits = field(default=Limits())
    target: str = ""


@frozen
class ContainerStatus:
    """Times are unix seconds, 0.0 when it has not happened; ``id`` has the runtime's scheme."""

    id: str
    pod_uid: str
    name: str
    attempt: int
    state: ContainerState
    image: str
    image_ref: str
    created_at: float
    started_at: float = 0.0
    finished_at: float = 0.0
    exit_code: int = 0
    reason: str = ""
    message: str = ""
    origin: Origin = Origin()
    user: User | None = None


@frozen
class ExecResult:
    """``exit_code`` is -1 when ``timed_out``; ``output`` is stdout and stderr, at most 10 kB.

    ``errored``: the command could not be started, and ``output`` says why.
    """

    exit_code: int
    output: str = ""
    timed_out: bool = False
    errored: bool = False


@frozen
class ScriptedProbe:
    """What a runtime without processes answers to a probe: it holds until ``valid_until``."""

    success: bool
    valid_until: float
    message: str = ""


@frozen
class ContainerStats:
    """CPU seconds used since the start and resident bytes, summed over its processes.

    ``tasks`` each hold a process number. ``written_*`` lie outside of its pod's directory.
    """

    cpu_s: float = 0.0
    memory_bytes: int = 0
    tasks: int = 0
    written_bytes: int = 0
    written_inodes: int = 0


@frozen
class LogQuery:
    """Which part of a container's log; -1 means no limit; ``since`` is unix seconds."""

    follow: bool = False
    timestamps: bool = False
    tail_lines: int = -1
    limit_bytes: int = -1
    since: float = field(default=-1.0)


class ContainerRuntime(Protocol):
    """Everything a kubelet needs; see the module for what commands promise.

    ``uses_files`` says whether volumes, environment and logs are real: a runtime without them
    is never asked to resolve a ConfigMap. ``root_dir`` is then the node's directory.
    """

    @property
    def name(self) -> str:
        """The scheme of its container ids and images: ``process``, ``simulated``."""

    @property
    def version(self) -> str:
        """What the Node's ``nodeInfo`` shows as the version of the runtime."""

    @property
    def uses_files(self) -> bool:
        """Return whether there are real files and processes; see the class."""

    @property
    def root_dir(self) -> Path | None:
        """The directory that is this node's own, None without files."""

    def attach(self, listener: Listener, now: Callable[[], float]) -> None:
        """Call ``listener`` with a pod's uid after each change; ``now`` gives unix seconds.

        The newest listener replaces any before it.
        """

    async def run(self) -> None:
        """Drive the runtime until cancelled; returns at once if ``advance`` is all it needs.

        What runs goes on when nobody drives it: only the news of it waits.
        """

    async def aclose(self) -> None:
        """End everything that still runs and release it; done by whoever made the runtime."""

    def shortcoming(self) -> str:
        """Return a description of features that this machine does not support, or "".

        It may be known only after a sandbox has been run.
        """

    def handles(self, handler: str) -> bool:
        """Check whether it runs pods whose RuntimeClass names this handler."""

    def next_due(self) -> float:
        """Return when ``advance`` must be called next (unix seconds, inf if it drives itself)."""

    def advance(self, now: float) -> None:
        """Let everything happen that is due; listeners are called for what changed."""

    async def run_sandbox(self, config: SandboxConfig, now: float) -> None:
        """Begin to create the pod's sandbox; it may be STARTING for a while.

        It may get a different IP address than requested. Raises OSError.
        """

    async def stop_sandbox(self, pod_uid: str, now: float) -> None:
        """Kill what runs in the pod at once; its status stays until it is removed."""

    async def remove_sandbox(self, pod_uid: str) -> None:
        """Kill what is left of the pod at once and forget it, its containers and its logs."""

    def sandboxes(self) -> Sequence[SandboxStatus]:
        """Return all pods that the runtime knows, also those of a former kubelet."""

    def sandbox(self, pod_uid: str) -> SandboxStatus | None:
        """Return the pod's sandbox, None before it is run and once it is removed."""

    async def pull_image(
        self, pod_uid: str, image: ImageSpec, now: float, logins: Sequence[str] = ()
    ) -> None:
        """Begin to pull for a pod; a failure shows in ``image``, nothing is raised.

        ``logins`` are ``user:password`` for its registry, the best first.
        """

    def image(self, pod_uid: str, image: ImageSpec) -> ImageStatus:
        """Return whether the pod could use the image now, and why not when its pull FAILED."""

    async def create_container(self, config: ContainerConfig, now: float) -> str:
        """Return the container's id. Raises RuntimeRefused (CreateContainerError …)."""

    async def start_container(self, container_id: str, now: float) -> None:
        """Raises RuntimeRefused (RunContainerError …); the container is then EXITED with 128."""

    async def stop_container(self, container_id: str, grace_s: float, now: float) -> None:
        """Ask it to end, make it end after ``grace_s``. Asking again can only shorten."""

    async def remove_container(self, container_id: str) -> None:
        """Forget a run that has EXITED, with its log; otherwise do nothing."""

    def containers(self, pod_uid: str) -> Sequence[ContainerStatus]:
        """The pod's containers with all kept attempts, oldest first."""

    async def exec(self, container_id: str, argv: Sequence[str], timeout_s: float) -> ExecResult:
        """Run a command beside the container's program for at most ``timeout_s``.

        Nothing is raised: what cannot be run has ``errored``, with the reason as its output.
        """

    def open_session(
        self, container_id: str, config: SessionConfig
    ) -> AbstractAsyncContextManager[Session]:
        """Open an exec or attach session; leaving the context ends a running command.

        Entering raises RuntimeRefused: ``NotRunning`` for the container, other reasons for the
        command.
        """

    def scripted_probe(
        self, container_id: str, kind: ProbeKind, now: float
    ) -> ScriptedProbe | None:
        """Return a simulated probe result, or None if a real probe must be run."""

    def read_log(self, container_id: str, query: LogQuery) -> AsyncGenerator[bytes, None]:
        """Chunks of whole lines until the end, or while it runs if ``follow``."""

    def stats(self, container_ids: Iterable[str]) -> Mapping[str, ContainerStats]:
        """Return the usage of those containers that are real and running, from one sample."""
