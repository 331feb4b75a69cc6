"""A simulated runtime in which chosen images run as programs, under one actor per pod."""

import errno
import logging
import traceback
from collections import deque
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager
from functools import partial
from random import Random
from typing import TYPE_CHECKING, Final

import anyio
from attrs import Factory, define, evolve, field

from kube_actors._base.frozen import frozen
from kube_actors.actor import Actor, Address, Child, Supervisor
from kube_actors.api import Object
from kube_actors.client import USER_AGENT, Client
from kube_actors.node.env import expand_all
from kube_actors.node.images import Catalogue, Image, PythonImage, split_name
from kube_actors.node.runtimes.programs.asgi import HttpServer
from kube_actors.node.runtimes.programs.container import Container, Program
from kube_actors.node.runtimes.programs.http import HttpClient
from kube_actors.node.runtimes.programs.sockets import Sockets
from kube_actors.node.runtimes.programs.stalls import Stalls
from kube_actors.node.runtimes.programs.storage import PodVolumes, Storage
from kube_actors.node.runtimes.properties import REPORTS, Properties, report_env
from kube_actors.node.runtimes.protocol import (
    ContainerConfig,
    ContainerStatus,
    ExecResult,
    LogQuery,
    ProbeKind,
    RuntimeRefused,
    SandboxConfig,
    ScriptedProbe,
)
from kube_actors.node.runtimes.session import DETACHED_MAX, Session, SessionConfig
from kube_actors.node.runtimes.simulated import (
    Script,
    SimulatedRuntime,
    SimulatedSession,
    Stage,
    sleep_of,
)
from kube_actors.node.timestamps import format_log_timestamp
from kube_actors.simulation.files import FileFaults, Files, FileSystem, Mount
from kube_actors.simulation.network import Host, Stream, connect

if TYPE_CHECKING:
    from kube_actors.node.runtimes.programs.python.container import PythonContainer

logger = logging.getLogger(__name__)

LOG_LINES_MAX: Final = 10_000
LINE_CHARACTERS_MAX: Final = 16_384
_EXEC_BYTES_MAX: Final = 10_240
_MESSAGE_LINES, _MESSAGE_CHARACTERS = 80, 2048
_KILLED: Final = 137


@frozen
class Programs:
    """Cluster-wide configuration and state for pods whose containers run on the simulated machine.

    Attributes:
        by_image: The program of each image name or glob, as in a ``Catalogue``.
        http_server: Serves an ASGI app on one connection.
        apiservers: The API servers' addresses.
        storage: The pods' volumes.
        properties: What the pods report.
        notes: The remarks that have been logged, each once.
        file_faults: Returns the faults of a container's files, given its pod's target name.
        clock_offset_s: Returns how far a pod's clock is ahead of its node's.
    """

    by_image: Mapping[str, Program | PythonImage]
    http_server: HttpServer
    apiservers: tuple[Address, ...]
    storage: Storage
    properties: Properties
    notes: set[str] = Factory(set)
    file_faults: Callable[[str, str], FileFaults] = lambda pod, container: FileFaults()
    clock_offset_s: Callable[[str], float] = lambda pod: 0.0
    _keys: dict[str, str] = Factory(dict)

    def of(self, image: str) -> Program | PythonImage | None:
        """Return an image's program, or None if the image is only simulated."""
        if image not in self._keys:
            catalogue = Catalogue(dict.fromkeys(self.by_image, Image()))
            self._keys[image] = catalogue.key_for(image, stock=False) or ""
        return self.by_image.get(self._keys[image])


@define
class _Sandbox:
    pod: Object
    volumes: PodVolumes
    host: Host | None = None
    paused: bool = False
    ip: str = ""
    address: str = ""
    actor: Actor | None = None
    waiting: list["_Run"] = Factory(list)

    @property
    def target(self) -> str:
        return f"pod/{self.pod['metadata']['namespace']}/{self.pod['metadata']['name']}"


@define
class _Run:
    id: str
    config: ContainerConfig
    sandbox: _Sandbox
    mounts: list[Mount]
    container: "Container | PythonContainer | None" = None
    unfinished_line: bytes = field(default=b"", repr=False)
    exited: bool = False
    log: deque[tuple[float, str]] = Factory(lambda: deque(maxlen=LOG_LINES_MAX))
    lines: int = 0
    changed: anyio.Event = Factory(anyio.Event)

    def notify(self) -> None:
        self.changed.set()
        self.changed = anyio.Event()


class ProgramRuntime(SimulatedRuntime):
    """Runs the images in ``programs`` as coroutines or guest processes, and simulates all others.

    ``supervisor`` returns the node's supervisor. ``host`` is the node on the simulated network.
    ``add_host`` puts a pod there, given its IP address and its actor's address.
    """

    def __init__(
        self,
        rng: Callable[[], Random],
        script: Script | None,
        by_image: Mapping[str, Script] | None,
        *,
        programs: Programs,
        supervisor: Callable[[], Supervisor | None],
        host: Host,
        add_host: Callable[[Object, str, str], Host],
    ) -> None:
        super().__init__(rng, script, by_image)
        self._programs, self._supervisor = programs, supervisor
        self._host, self._add_host = host, add_host
        self._sandboxes: dict[str, _Sandbox] = {}
        self._detached: dict[anyio.CancelScope, None] = {}
        self._runs: dict[str, _Run] = {}

    async def aclose(self) -> None:
        """Drop all pods as in a power cut, which loses a part of what they have not synced."""
        await super().aclose()
        for sandbox in self._sandboxes.values():
            sandbox.volumes.close()
        if spared := self._programs.storage.power_off(self._host.ip, self._random):
            files = spared[0] + (" and other files" if len(set(spared)) > 1 else "")
            text = f"a power cut loses nothing of {files}: writes by C code count as synced"
            self._log_note("volumes", f"{text}, except on skipped time")

    def _log_note(self, subject: str, text: str) -> None:
        if text not in self._programs.notes:
            self._programs.notes.add(text)
            logger.warning("%s: %s", subject, text, extra={"not_simulated": text})

    # The interface RunsPrograms.

    def runs(self, image: str) -> bool:
        """Check whether an image runs as a program."""
        return self._programs.of(image) is not None

    def provide(
        self,
        pod: Object,
        contents: Mapping[str, Mapping[str, tuple[bytes, int]]],
        shared: Mapping[str, tuple[str, ...]],
    ) -> None:
        """Create or refresh a pod's volumes; running containers see the new contents."""
        new = _Sandbox(pod, PodVolumes(self._programs.storage))
        sandbox = self._sandboxes.setdefault(pod["metadata"]["uid"], new)
        sandbox.pod = pod
        sandbox.volumes.provide(pod, contents, shared, self._clock())

    async def connect(self, container_id: str, port: int) -> Stream:
        """Connect from the node to a port of a container's pod. Raises OSError."""
        run = self._runs.get(container_id)
        if run is None or run.sandbox.host is None:
            raise ConnectionRefusedError(errno.ECONNREFUSED, "connection refused")
        return await connect(self._host, run.sandbox.host.ip, port)

    def pause_pod(self, address: str, paused: bool) -> None:
        """Stop the code of the pod whose actor has this address, or let it continue."""
        for sandbox in self._sandboxes.values():
            if sandbox.address == address:
                sandbox.paused = paused
        for run in self._runs.values():
            if run.sandbox.address == address and run.container is not None:
                run.container.pause(paused)
                run.notify()

    # Sandboxes and containers.

    async def run_sandbox(self, config: SandboxConfig, now: float) -> None:
        """Create the pod's sandbox; if the pod has coroutine containers, start their actor too."""
        sandbox, supervisor = self._sandboxes.get(config.pod_uid), self._supervisor()
        if sandbox is not None and supervisor is not None:
            await self._stop_actor(sandbox)
            # Faults find the node and the pod in this address. Only the host's IP is ever shared.
            unique = config.pod_uid if sandbox.pod["spec"].get("hostNetwork") else config.ip
            sandbox.address = (
                f"sandbox/{config.node_name}/{unique}/{config.namespace}/{config.name}"
            )
            sandbox.ip, sandbox.paused = config.ip, False
            sandbox.host = self._add_host(sandbox.pod, config.ip, sandbox.address)
            supervisor.start(Child(sandbox.address, partial(self._run_pod, sandbox)))
        await super().run_sandbox(config, now)

    async def stop_sandbox(self, pod_uid: str, now: float) -> None:
        """Kill the pod's containers and stop its actor."""
        await super().stop_sandbox(pod_uid, now)
        await self._stop_actor(self._sandboxes.get(pod_uid))

    async def remove_sandbox(self, pod_uid: str) -> None:
        """Remove the pod with its actor, logs and volumes."""
        await super().remove_sandbox(pod_uid)
        await self._stop_actor(sandbox := self._sandboxes.pop(pod_uid, None))
        if sandbox is not None:
            sandbox.volumes.close()
        self._programs.storage.remove_pod(pod_uid)

    async def _stop_actor(self, sandbox: _Sandbox | None) -> None:
        supervisor = self._supervisor()
        if sandbox is not None and supervisor is not None and sandbox.address in supervisor:
            address, sandbox.address = sandbox.address, ""
            with anyio.CancelScope(shield=True):
                await supervisor.stop(address)
            if sandbox.host is not None:
                sandbox.host.remove()

    async def create_container(self, config: ContainerConfig, now: float) -> str:
        """Create a container; if its image maps to a program, starting it will run that."""
        # A pod that began without a program has no actor, so its ephemeral containers run none.
        if not (self.runs(config.image) and (sandbox := self._sandboxes.get(config.pod_uid))):
            return await super().create_container(config, now)
        mounts = sandbox.volumes.mounts(sandbox.pod, config, now)
        container_id = await super().create_container(config, now)
        self._runs[container_id] = _Run(container_id, config, sandbox, mounts)
        return container_id

    async def stop_container(self, container_id: str, grace_s: float, now: float) -> None:
        """Send SIGTERM, and kill the container after ``grace_s``."""
        run = self._runs.get(container_id)
        if run is not None and run.container is not None:
            run.container.signal(kill=False)
        await super().stop_container(container_id, grace_s, now)

    def _for_image(self, image: str) -> Script:
        script, never = super()._for_image(image), Stage(float("inf"))
        return evolve(script, run=never, stop=never) if self.runs(image) else script

    def _on_start(self, status: ContainerStatus) -> None:
        if run := self._runs.get(status.id):
            if run.sandbox.actor is None:
                run.sandbox.waiting.append(run)
            else:
                run.sandbox.actor.spawn(self._run_container, run.sandbox.actor, run)

    def _on_end(self, container_id: str) -> None:
        super()._on_end(container_id)
        if run := self._runs.get(container_id):
            self._end_line(run)
            run.exited = True
            run.notify()
            if run.container is not None:
                run.container.signal(kill=True)
            if container_id not in self._containers:
                del self._runs[container_id]

    async def _run_pod(self, sandbox: _Sandbox, actor: Actor) -> None:
        sandbox.actor = actor
        try:
            while sandbox.waiting:
                actor.spawn(self._run_container, actor, sandbox.waiting.pop(0))
            await anyio.sleep_forever()
        finally:
            sandbox.actor = None
            for run in self._runs.values():
                if run.sandbox is sandbox and run.container is not None:
                    run.container.signal(kill=True)

    async def _run_container(self, actor: Actor, run: _Run) -> None:
        code, reason, message = _KILLED, "", ""
        program, storage = self._programs.of(run.config.image), self._programs.storage
        read_only = run.config.security.read_only_root and isinstance(program, PythonImage)
        faults = self._programs.file_faults(run.sandbox.target, run.config.name)
        files = FileSystem(
            storage.scratch(), run.mounts, self._host.ip, read_only=read_only, faults=faults
        )
        try:
            if run.exited:
                return
            if isinstance(program, PythonImage):
                run.container = python = self._python(actor, run, program, files)
                python.pause(run.sandbox.paused)
                run.notify()
                output = partial(self._write_output, run)
                result, reason, message = await python.run(output, storage.directory.parent)
            else:
                run.container = coroutine = self._coroutine(actor, run, files)
                coroutine.files.stall = Stalls(coroutine, faults, self._host).add
                coroutine.pause(run.sandbox.paused)
                result = await coroutine.run(program)
            code = result if run.sandbox.actor is actor else _KILLED
        finally:
            run.container = None
            files.scratch.remove()
            if not run.exited and run.id in self._containers:
                self._end_line(run)
                if code and not message and run.config.message_from_log:
                    tail = list(run.log)[-_MESSAGE_LINES:]
                    message = "".join(f"{text}\n" for _, text in tail)[-_MESSAGE_CHARACTERS:]
                self._exit(self._containers[run.id], code, self._clock(), reason, message)

    def _pod_clock(self, run: _Run) -> Callable[[], float]:
        now, offset_s, pod = self._clock, self._programs.clock_offset_s, run.sandbox.target
        return lambda: now() + offset_s(pod)

    def _python(
        self, actor: Actor, run: _Run, image: PythonImage, files: FileSystem
    ) -> "PythonContainer":
        from kube_actors.node.runtimes.programs.python.container import PythonContainer

        config, pod, host = run.config, run.sandbox.pod, run.sandbox.host
        assert host is not None
        namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
        reader = self._programs.properties.reader(namespace, name, config.name, self._clock)
        files.add(Mount(REPORTS, files.scratch, "reports", on_write=reader))
        env = {
            "HOSTNAME": host.name,
            "NODE_NAME": pod["spec"]["nodeName"],
            "POD_IP": run.sandbox.ip,
            "POD_NAME": name,
            "POD_NAMESPACE": namespace,
            "VERSION": split_name(config.image)[1],
            **image.env,
            **dict(config.env),
            **report_env(),
        }

        def note(text: str) -> None:
            self._write_log(run, f"kube-actors: {text}")
            self._log_note(f"pod {namespace}/{name}", text)

        seed = str(actor.random.getrandbits(64))
        return PythonContainer(
            image, config, files, host, env=env, now=self._pod_clock(run), seed=seed, note=note
        )

    def _coroutine(self, actor: Actor, run: _Run, files: FileSystem) -> Container:
        config, sandbox = run.config, run.sandbox
        metadata, spec, env = sandbox.pod["metadata"], sandbox.pod["spec"], dict(config.env)
        namespace, account = metadata["namespace"], spec.get("serviceAccountName") or "default"
        assert sandbox.host is not None
        sockets = Sockets(sandbox.host)
        groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}")
        client = Client(
            actor,
            self._programs.apiservers,
            user=f"system:serviceaccount:{namespace}:{account}",
            groups=(*groups, "system:authenticated"),
        ).logging_warnings()
        client.transport.user_agent = USER_AGENT
        return Container(
            name=config.name,
            pod=metadata["name"],
            namespace=namespace,
            ip=sandbox.ip,
            args=tuple(expand_all((*config.command, *config.args), env)),
            env=env,
            files=Files(files, self._clock),
            http=HttpClient.over(sockets.connect),
            client=client,
            random=Random(actor.random.getrandbits(64)),
            write_log=partial(self._write_log, run),
            sockets=sockets,
            wall_clock=self._pod_clock(run),
            http_server=self._programs.http_server,
        )

    # Probes, commands and logs.

    def scripted_probe(
        self, container_id: str, kind: ProbeKind, now: float
    ) -> ScriptedProbe | None:
        """Return a simulated probe result, or None if the container runs a coroutine.

        None tells the kubelet to execute the probe.
        """
        if container_id in self._runs:
            return None
        return super().scripted_probe(container_id, kind, now)

    async def exec(self, container_id: str, argv: Sequence[str], timeout_s: float) -> ExecResult:
        """Run a command. A coroutine gets it in ``on_exec``; without that, only ``sleep`` runs."""
        if (run := self._runs.get(container_id)) is None:
            return ExecResult(0)
        with anyio.move_on_after(timeout_s):
            while run.sandbox.paused and not run.exited:
                await run.changed.wait()
            if isinstance(self._programs.of(run.config.image), PythonImage):
                output = bytearray()
                code = await self._exec_python(run, argv, output.extend)
                return ExecResult(code, output[:_EXEC_BYTES_MAX].decode(errors="replace"))
            if not isinstance(run.container, Container) or run.container.on_exec is None:
                if sleep_s := sleep_of(argv):
                    await anyio.sleep(sleep_s)
                return ExecResult(0)
            try:
                return ExecResult(await run.container.on_exec(argv))
            except Exception:
                self._write_log(run, traceback.format_exc())
                return ExecResult(1, "on_exec raised: see the container's log")
        return ExecResult(-1, timed_out=True)

    async def _exec_python(
        self, run: _Run, argv: Sequence[str], write: Callable[[bytes], object]
    ) -> int:
        while run.container is None and not run.exited:  # A postStart hook may come first.
            await run.changed.wait()
        if run.container is None or isinstance(run.container, Container):
            write(b"container is not running")
            return _KILLED
        return await run.container.exec(argv, write)

    @asynccontextmanager
    async def open_session(
        self, container_id: str, config: SessionConfig
    ) -> AsyncGenerator[Session]:
        """Open a session. A Python container's command gets no input, and answers when it ends."""
        run = self._runs.get(container_id)
        if not (run and config.command) or isinstance(run.container, Container | None):
            async with super().open_session(container_id, config) as simulated:
                yield simulated
            return

        if run.exited or run.sandbox.actor is None:
            raise RuntimeRefused("NotRunning", "container is not running")
        output, ended, scope = bytearray(), anyio.Event(), anyio.CancelScope()
        has_client = True

        def write(data: bytes) -> None:
            if has_client:
                output.extend(data)

        async def execute() -> None:
            try:
                with scope:
                    session.exit_code = await self._exec_python(run, config.command, write)
            finally:
                self._detached.pop(scope, None)
                ended.set()

        async def answer() -> AsyncGenerator[bytes]:
            await ended.wait()
            if output:
                yield bytes(output)

        async with aclosing(answer()) as chunks:
            session = SimulatedSession(chunks, _KILLED)
            # The pod's actor runs the command, so that it outlives the session.
            run.sandbox.actor.spawn(execute)
            try:
                yield session
            finally:
                has_client = False
                if not ended.is_set():
                    self._detached[scope] = None
                for oldest in list(self._detached)[:-DETACHED_MAX]:
                    oldest.cancel()

    def _write_output(self, run: _Run, data: bytes) -> None:
        lines, newline, rest = (run.unfinished_line + data).rpartition(b"\n")
        run.unfinished_line = rest[:LINE_CHARACTERS_MAX]
        if newline:
            self._write_log(run, (lines + newline).decode(errors="replace"))

    def _end_line(self, run: _Run) -> None:
        if run.unfinished_line:
            self._write_output(run, b"\n")

    def _write_log(self, run: _Run, text: str) -> None:
        for line in () if run.exited else text.removesuffix("\n").split("\n"):
            run.log.append((self._clock(), line[:LINE_CHARACTERS_MAX]))
            run.lines += 1
        run.notify()

    async def read_log(self, container_id: str, query: LogQuery) -> AsyncGenerator[bytes]:
        """Yield the lines that a program logged, of which the last 10,000 are kept."""
        run = self._runs.get(container_id)
        if run is None:
            async with aclosing(super().read_log(container_id, query)) as simulated:
                async for line in simulated:
                    yield line
            return
        read = max(0, run.lines - query.tail_lines) if query.tail_lines >= 0 else 0
        room = query.limit_bytes if query.limit_bytes >= 0 else 1 << 62
        while True:
            changed, exited = run.changed, run.exited
            lines, read = list(run.log)[max(0, len(run.log) - (run.lines - read)) :], run.lines
            data = "".join(
                f"{format_log_timestamp(at)} {text}\n" if query.timestamps else f"{text}\n"
                for at, text in lines
                if at >= query.since
            ).encode(errors="replace")[:room]
            if data:
                room -= len(data)
                yield data
            if exited or not (query.follow and room):
                return
            await changed.wait()
