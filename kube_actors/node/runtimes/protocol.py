"""The container runtime interface, modelled on CRI.

Commands (run a sandbox, pull an image, stop a container) do not wait for their outcome. On each
state change the runtime calls its listener with the pod's UID, and the kubelet rereads the state. A
runtime can therefore outlive the kubelet, which adopts running containers after a restart.
"""

from collections.abc import AsyncGenerator, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, contextmanager
from enum import StrEnum
from pathlib import Path
from typing import Protocol

from attrs import evolve, field

from kube_actors._base.frozen import frozen
from kube_actors.net.namespaces import HostPort
from kube_actors.node.runtimes.security import Limits, Security, User
from kube_actors.node.runtimes.session import Session, SessionConfig

Listener = Callable[[str], None]


class SandboxState(StrEnum):
    """The state of a pod sandbox.

    STOPPED: its containers were killed and its IP address may be reused. DEAD: it exited
    unexpectedly, and ``run_sandbox`` replaces it.
    """

    STARTING = "starting"
    READY = "ready"
    STOPPED = "stopped"
    DEAD = "dead"


class ContainerState(StrEnum):
    """A container's state, as in CRI.

    A CREATED container has no process yet. EXITED is final: a restart creates a new container.
    """

    CREATED = "created"
    RUNNING = "running"
    EXITED = "exited"


class ImageState(StrEnum):
    """An image's state; FAILED remains until the kubelet retries the pull."""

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


@contextmanager
def refused_as(reason: str, *others: type[Exception]) -> Iterator[None]:
    """Raise RuntimeRefused in place of an OSError, or of one of the ``others``."""
    errors: tuple[type[Exception], ...] = (OSError, *others)
    try:
        yield
    except errors as error:
        raise RuntimeRefused(reason, str(error)) from error


@frozen
class MemoryVolume:
    """A directory to back with tmpfs, of at most ``bytes_max`` bytes (0: no limit)."""

    place: Path
    bytes_max: int = 0


@frozen
class SandboxConfig:
    """A pod sandbox's configuration: IP address, directory and annotations.

    An empty ``hostname`` means the pod's name. ``handler`` comes from its RuntimeClass. ``of_node``
    lists the namespaces that it shares with the host: net, ipc.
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
    labels: tuple[tuple[str, str], ...] = ()


@frozen
class SandboxStatus:
    """A pod sandbox's state in the runtime; ``created_at`` is in unix seconds.

    ``enforces`` names the optional pod features that the runtime enforces for this sandbox.
    ``former`` holds the IDs of containers from the pod's previous sandboxes. ``route_error``
    says why the pod reaches neither Services nor DNS, and is empty if it does.
    """

    pod_uid: str
    namespace: str
    name: str
    ip: str
    state: SandboxState
    created_at: float
    enforces: frozenset[str] = frozenset()
    former: tuple[str, ...] = ()
    route_error: str = ""

    @classmethod
    def of(cls, config: SandboxConfig, state: SandboxState, now: float) -> "SandboxStatus":
        """Return the status of a new sandbox."""
        return cls(config.pod_uid, config.namespace, config.name, config.ip, state, now)


@frozen
class ImageSpec:
    """An image that a pod needs, for a container or as an image volume.

    ``has_command``: the container sets a command, so the image needs no entry point. ``volume`` is
    ``volume/<name>`` for an image volume, which always needs the real image.
    """

    image: str
    has_command: bool = False
    volume: str = ""


@frozen
class ImageStatus:
    """An image's pull state; if FAILED, with a ``reason`` (ErrImagePull …) and ``message``.

    ``substitution`` says what runs in place of the image, if it is not the real one.
    """

    state: ImageState
    ref: str = ""
    reason: str = ""
    message: str = ""
    failed_at: float = 0.0
    substitution: str = ""


@frozen
class Mount:
    """A mount of ``host_path`` at ``container_path`` inside a container.

    ``host_path`` must resolve inside ``volume``, even through symbolic links. ``propagation`` is
    the pod's ``mountPropagation``. If ``image`` is set, ``host_path`` is a path in that image.
    """

    container_path: str
    host_path: Path
    read_only: bool = False
    volume: Path | None = None
    propagation: str = "None"
    image: str = ""


@frozen
class Origin:
    """Records which version of the pod a container was started for, to tell if it must be replaced.

    The runtime stores it with the container, so it survives kubelet restarts. ``definition``
    encodes the spec values whose change requires a restart ("" if unknown). ``round`` counts how
    often a ``RestartAllContainers`` rule had restarted the pod by then.
    """

    definition: str = ""
    round: int = 0


@frozen
class ContainerConfig:
    """The configuration for creating one container.

    - ``attempt``: the restart count, from 0.
    - ``env``: ordered, later entries win; bytes that are not UTF-8 use ``surrogateescape``.
    - ``managed``: kubelet-managed files (/etc/hosts …), for runtimes that can mount them.
    - ``stdin``: keep stdin open for attach; with ``stdin_once``, until the first client detaches.
    - ``init``, ``of_job``: the container is expected to run to completion.
    - ``message_from_log``: on failure, the termination message defaults to the log's tail.
    - ``target``: the container whose processes this one can see.
    - ``live_when_ready``: a simulated container fails its liveness probe until it is ready.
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
    oom_score_adj: int = 0
    live_when_ready: bool = False


@frozen
class ContainerStatus:
    """The status of one container run; times are unix seconds, or 0.0 if not reached yet."""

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

    @classmethod
    def of(cls, config: ContainerConfig, id_: str, image_ref: str, now: float) -> "ContainerStatus":
        """Return the status of a new container."""
        who = (id_, config.pod_uid, config.name, config.attempt)
        return cls(*who, ContainerState.CREATED, config.image, image_ref, now, origin=config.origin)

    def exited(self, code: int, now: float, reason: str, message: str) -> "ContainerStatus":
        """Return the status after an exit. Without a ``reason``, the code decides it."""
        return evolve(
            self,
            state=ContainerState.EXITED,
            started_at=self.started_at or now,
            finished_at=now,
            exit_code=code,
            reason=reason or ("Completed" if code == 0 else "Error"),
            message=message,
        )


@frozen
class ExecResult:
    """The result of an exec command; ``output`` is its stdout and stderr, at most 10 kB.

    ``exit_code`` is -1 if it ``timed_out``. If ``errored``, the command could not be started and
    ``output`` holds the reason.
    """

    exit_code: int
    output: str = ""
    timed_out: bool = False
    errored: bool = False


@frozen
class ScriptedProbe:
    """A simulated probe result, which stays the same until ``valid_until``."""

    success: bool
    valid_until: float
    message: str = ""


@frozen
class ContainerStats:
    """A container's total CPU seconds and resident bytes, summed over its processes.

    ``tasks`` is the number of PIDs in use. ``written_*`` is disk usage outside the pod's directory.
    """

    cpu_s: float = 0.0
    memory_bytes: int = 0
    tasks: int = 0
    written_bytes: int = 0
    written_inodes: int = 0


@frozen
class LogQuery:
    """Options for reading a container's log; -1 means no limit; ``since`` is unix seconds."""

    follow: bool = False
    timestamps: bool = False
    tail_lines: int = -1
    limit_bytes: int = -1
    since: float = field(default=-1.0)


class ContainerRuntime(Protocol):
    """The interface through which a kubelet manages sandboxes, images and containers.

    If ``uses_files`` is true, volumes, environment and logs are real and ``root_dir`` is the node's
    directory. Otherwise the kubelet does not resolve references such as ConfigMaps.
    """

    @property
    def name(self) -> str:
        """The runtime's name, used as the scheme of its IDs: ``process``, ``simulated``."""

    @property
    def version(self) -> str:
        """The runtime's version, as shown in the Node's ``nodeInfo``."""

    @property
    def uses_files(self) -> bool:
        """True if containers have real files and processes, False if they are simulated."""

    @property
    def root_dir(self) -> Path | None:
        """The node's private directory; None for a simulated runtime."""

    def attach(self, listener: Listener, now: Callable[[], float]) -> None:
        """Register the kubelet's callback, which is called with a pod's UID after each change.

        It replaces any earlier one. ``now`` is the clock for the runtime to use, in unix seconds.
        """

    async def run(self) -> None:
        """Do the runtime's background work until cancelled.

        A runtime that is driven only by calls to ``advance`` returns at once. Containers keep
        running while this is not active; only their state updates are delayed.
        """

    async def aclose(self) -> None:
        """Stop all containers and release resources; the runtime's creator calls this."""

    def shortcoming(self) -> str:
        """Return a description of features that this machine does not support, or "".

        It may be known only after a sandbox has been run.
        """

    def handles(self, handler: str) -> bool:
        """Check whether the runtime supports this RuntimeClass handler."""

    def next_due(self) -> float:
        """Return the Unix time of the next simulated state change, at which to call ``advance``.

        Returns inf if there is none, as is always so for a runtime with real containers.
        """

    def advance(self, now: float) -> None:
        """Apply all state changes that are due at ``now``, and notify the listener."""

    async def run_sandbox(self, config: SandboxConfig, now: float) -> None:
        """Begin to create the pod's sandbox; it may be STARTING for a while.

        It may get a different IP address than requested. Raises OSError.
        """

    async def stop_sandbox(self, pod_uid: str, now: float) -> None:
        """Kill the pod's containers at once; the sandbox's status stays until it is removed."""

    async def remove_sandbox(self, pod_uid: str) -> None:
        """Kill the pod's remaining processes, and remove its sandbox, containers and logs."""

    def sandboxes(self) -> Sequence[SandboxStatus]:
        """Return all pod sandboxes, including those that an earlier kubelet created."""

    def sandbox(self, pod_uid: str) -> SandboxStatus | None:
        """Return the pod's sandbox, None before it is run and once it is removed."""

    async def pull_image(
        self, pod_uid: str, image: ImageSpec, now: float, logins: Sequence[str] = ()
    ) -> None:
        """Start pulling an image for a pod; a failure is reported by ``image``, not raised.

        ``logins`` are ``user:password`` credentials for the registry, best match first.
        """

    def image(self, pod_uid: str, image: ImageSpec) -> ImageStatus:
        """Return the image's status for this pod, with the error if its pull failed."""

    async def create_container(self, config: ContainerConfig, now: float) -> str:
        """Create a container and return its ID. Raises RuntimeRefused (CreateContainerError …)."""

    async def start_container(self, container_id: str, now: float) -> None:
        """Start a created container.

        Raises RuntimeRefused (RunContainerError …); the container is then EXITED with code 128.
        """

    async def stop_container(self, container_id: str, grace_s: float, now: float) -> None:
        """Signal a container and kill it after ``grace_s``; later calls can only shorten that."""

    def crash_container(
        self, container_id: str, now: float, exit_code: int = 1, reason: str = ""
    ) -> None:
        """Fault injection: kill a running container, and report this exit code and reason."""

    async def remove_container(self, container_id: str) -> None:
        """Remove a container and its log if it has exited; otherwise do nothing."""

    def containers(self, pod_uid: str) -> Sequence[ContainerStatus]:
        """Return the statuses of the pod's containers, oldest first, including exited instances."""

    async def exec(self, container_id: str, argv: Sequence[str], timeout_s: float) -> ExecResult:
        """Run a command in the container for at most ``timeout_s``.

        Never raises: if the command cannot start, the result is ``errored`` and holds the reason.
        """

    def open_session(
        self, container_id: str, config: SessionConfig
    ) -> AbstractAsyncContextManager[Session]:
        """Open an exec or attach session.

        After the context is left, a command runs on until it exits or its container ends, as in
        containerd. It gets the input that was written, and then EOF unless it has a terminal.

        Entering raises RuntimeRefused, with reason ``NotRunning`` if the container is not running
        and another reason if the command cannot start.
        """

    def scripted_probe(
        self, container_id: str, kind: ProbeKind, now: float
    ) -> ScriptedProbe | None:
        """Return a simulated probe result, or None if a real probe must be run."""

    def read_log(self, container_id: str, query: LogQuery) -> AsyncGenerator[bytes]:
        """Yield a container's log in chunks of whole lines; with ``follow``, until it exits."""

    def stats(self, container_ids: Iterable[str]) -> Mapping[str, ContainerStats]:
        """Return the usage of those containers that are real and running, from one sample."""
