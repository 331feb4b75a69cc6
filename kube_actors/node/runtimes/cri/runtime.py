"""CRI runtime: manages sandboxes, images, containers and streams through the engine."""

import logging
import math
from collections.abc import (
    AsyncGenerator,
    Awaitable,
    Callable,
    Iterable,
    Mapping,
    Sequence,
)
from contextlib import asynccontextmanager, suppress
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

import anyio
from anyio.abc import TaskGroup
from attrs import evolve

from kube_actors.actor.loop import run_in_thread
from kube_actors.node.images import HeldImage
from kube_actors.node.runtimes import protocol
from kube_actors.node.runtimes.cri import cgroups, configs
from kube_actors.node.runtimes.cri.container import CriContainer
from kube_actors.node.runtimes.cri.engine import CALL_S, Engine, EngineError
from kube_actors.node.runtimes.cri.messages import pb
from kube_actors.node.runtimes.cri.network import route_to_services
from kube_actors.node.runtimes.cri.pod import CriPod
from kube_actors.node.runtimes.cri.relister import RELIST_S, Relister
from kube_actors.node.runtimes.cri.session import CommandSession, PortSession, streamed
from kube_actors.node.runtimes.cri.status import read_problems, uses_systemd
from kube_actors.node.runtimes.pod_table import BaseRuntime
from kube_actors.node.runtimes.process import Volumes, clear_pod_files, read_log
from kube_actors.node.runtimes.protocol import (
    ContainerState,
    ImageState,
    ImageStatus,
    RuntimeRefused,
)
from kube_actors.node.runtimes.security import Limits
from kube_actors.node.runtimes.session import Session, SessionConfig
from kube_actors.serialization import make_private_directory

logger = logging.getLogger(__name__)

_PULL_S, _RETRY_S = 3600.0, 5.0
CHECK_S = 10.0
"""The timeout of each call of the health check; a slower engine counts as down."""
_KUBELET_SECCOMP_ROOT = Path("/var/lib/kubelet/seccomp")
_BackgroundJob = Callable[[], Awaitable[None]]


class CriRuntime(BaseRuntime[CriPod]):
    """A ``ContainerRuntime`` that runs pods in a CRI engine such as containerd.

    Several nodes may share one engine. Each labels its own sandboxes and containers.
    """

    uses_files = True

    def __init__(self, root_dir: Path, engine: Engine) -> None:
        super().__init__()
        self.root_dir = root_dir = root_dir.absolute()
        self._engine, self.name, self.version = engine, "cri", "unknown"
        self.outage = self.network_outage = ""
        self._cleared = self._systemd = False
        self._labels = {"kube-actors.dev/node-directory": str(root_dir)}
        self._node_filter = {"label_selector": configs.pairs(self._labels.items())}
        self._containers: dict[str, CriContainer] = {}
        stop = partial(self._stop_or_remove_sandbox, "Stop")
        self._relister = Relister(engine, self._node_filter, self._pods, self._containers, stop)
        self._jobs: list[_BackgroundJob] = []
        self._tasks: TaskGroup | None = None
        self._tries = count()

    @classmethod
    async def open(cls, root_dir: Path, socket: str) -> "CriRuntime":
        """Create the runtime, setting ``outage`` if the engine is down. Raises OSError."""
        runtime = cls(root_dir, Engine(socket))
        await runtime._check_health()
        clear_pod_files(root_dir, ("volumes",))
        return runtime

    async def _check_health(self) -> bool:
        """Query the engine's version and readiness, and return whether it answered.

        The first time that it is ready, this removes the node's leftover sandboxes.
        """
        try:
            response = await self._engine.call("Version", "v1", pb.Version, CHECK_S)
            outage, self.network_outage = await read_problems(self._engine, CHECK_S)
            if not self._cleared and not outage:
                self._systemd = await uses_systemd(self._engine, CHECK_S)
                await self._remove_all_sandboxes(CHECK_S)
                self.name, self._cleared = response.runtime_name, True
            self.version, self.outage = response.runtime_version, outage
        except EngineError as error:
            self.outage = str(error)
            return False
        return True

    async def _monitor_health(self, on_outage: Callable[[], None]) -> None:
        while True:
            await anyio.sleep(_RETRY_S)
            if not await self._check_health():
                on_outage()

    async def _remove_all_sandboxes(self, timeout_s: float) -> None:
        ours = pb.Filtered(filter=self._node_filter)
        listed = await self._engine.call("ListPodSandbox", ours, pb.Sandboxes, timeout_s)
        for sandbox in listed.items:
            await self._stop_or_remove_sandbox("Stop", sandbox.id)
            await self._stop_or_remove_sandbox("Remove", sandbox.id, pod_uid=sandbox.metadata.uid)

    async def aclose(self) -> None:
        """Remove all sandboxes of this node, if the engine answers."""
        self._engine.end_calls_in(math.inf)
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(self._monitor_health, tasks.cancel_scope.cancel)
            with suppress(EngineError):
                await self._remove_all_sandboxes(CHECK_S / 10 if self.outage else 3 * CHECK_S)
            tasks.cancel_scope.cancel()
        with suppress(OSError):
            clear_pod_files(self.root_dir, ("volumes",))

    def containers(self, pod_uid: str) -> Sequence[protocol.ContainerStatus]:
        """Return the statuses of the pod's container instances, as of the last poll of the
        engine.
        """
        return [c.status for c in self._containers.values() if c.config.pod_uid == pod_uid]

    def stats(self, container_ids: Iterable[str]) -> Mapping[str, protocol.ContainerStats]:
        """Return the containers' resource usage from the last poll, at most a few seconds old."""
        known = {
            f"{self.name}://{engine_id}": used for engine_id, used in self._relister.stats.items()
        }
        return {each: known[each] for each in container_ids if each in known}

    def read_log(self, container_id: str, query: protocol.LogQuery) -> AsyncGenerator[bytes]:
        """Read a container's log from the files that the engine writes. Raises OSError."""
        run = self._containers[container_id]
        if self.name == "docker" and run.status.started_at and not run.path.is_symlink():
            raise OSError("Docker keeps no log file for it; set Docker's log-driver to json-file")
        return read_log(run, query)

    def image(self, pod_uid: str, image: protocol.ImageSpec) -> ImageStatus:
        """Return an image's cached pull status.

        The first call starts a lookup in the CRI engine; the status is PULLING until that finishes.
        """
        pod = self._pods.get(pod_uid)
        if pod is not None and image.image not in pod.images:
            self._find_image(pod, image.image, ())
        return pod.images[image.image] if pod else ImageStatus(ImageState.ABSENT)

    async def list_images(self) -> Sequence[HeldImage]:
        """Return all of the engine's images, including those pulled by others. Raises OSError."""
        listed = (await self._engine.call("ListImages", "", pb.Images)).images
        return [HeldImage((*each.repo_digests, *each.repo_tags), each.size) for each in listed]

    async def pull_image(
        self, pod_uid: str, image: protocol.ImageSpec, now: float, logins: Sequence[str] = ()
    ) -> None:
        """Start pulling an image, trying each login in turn and then anonymous access."""
        self._find_image(self._pods[pod_uid], image.image, (*logins, ""))

    def _find_image(self, pod: CriPod, name: str, logins: Sequence[str]) -> None:
        async def find() -> None:
            for login in logins or ("",):
                user, _, password = login.partition(":")
                request = pb.AskImage(
                    image={"text": name}, auth={"username": user, "password": password}
                )
                try:
                    if logins:
                        await self._engine.call("PullImage", request, timeout_s=_PULL_S)
                    ref = (await self._image(name)).id
                    found = ImageStatus(ImageState.PRESENT if ref else ImageState.ABSENT, ref)
                    break
                except EngineError as error:
                    found = ImageStatus(
                        ImageState.FAILED, "", "ErrImagePull", str(error), self._clock()
                    )
            pod.images[name] = found
            self._changed(pod.config.pod_uid)

        pod.images[name] = ImageStatus(ImageState.PULLING)
        self._start_job(find)

    async def _image(self, name: str) -> Any:
        request = pb.AskImage(image={"text": name})
        return (await self._engine.call("ImageStatus", request, pb.AboutImage)).image

    async def run_sandbox(self, config: protocol.SandboxConfig, now: float) -> None:
        """Create the sandbox on the engine's network. Raises OSError."""
        assert config.directory is not None
        if self.outage:
            raise OSError(f"container runtime is down: {self.outage}")
        if self.network_outage and "net" not in config.of_node:
            raise OSError(f"network is not ready: {self.network_outage}")
        make_private_directory(config.directory)
        request = pb.RunSandbox(config=self._sandbox_config(config), runtime_handler=config.handler)
        # Use a new attempt number: the engine reserves the name even if its response was lost.
        request.config.metadata.attempt = next(self._tries)
        # Shielded: a created sandbox must be recorded even if the kubelet is cancelled.
        with anyio.CancelScope(shield=True):
            try:
                made = (await self._engine.call("RunPodSandbox", request)).text
            except EngineError:
                cgroups.remove(config.pod_uid)
                raise
            verbose = pb.AskSandbox(id=made, verbose=True)
            try:
                about = await self._engine.call("PodSandboxStatus", verbose, pb.AboutSandbox)
            except EngineError:
                self._start_job(
                    partial(self._stop_or_remove_sandbox, "Remove", made, pod_uid=config.pod_uid)
                )
                raise
            route_error = ""
            try:
                await route_to_services(self._engine, config, made, about)
            except OSError as error:
                route_error = str(error)
                name = f"{config.namespace}/{config.name}"
                logger.warning("%s cannot reach Services or DNS: %s", name, error)
        config = evolve(config, ip=about.status.network.text or config.ip)
        status = protocol.SandboxStatus.of(config, protocol.SandboxState.READY, now)
        status = evolve(status, enforces=configs.ENFORCED, route_error=route_error)
        if dead := self._pods.get(config.pod_uid):
            self._start_job(partial(self._stop_or_remove_sandbox, "Remove", dead.id))
            status = evolve(status, former=tuple(run.id for run in self.containers(config.pod_uid)))
        self._pods[config.pod_uid] = CriPod(made, config, status)

    def _sandbox_config(self, config: protocol.SandboxConfig) -> Any:
        parent = cgroups.parent_of(config.pod_uid, systemd=self._systemd)
        return configs.sandbox_config(config, self._labels, parent)

    def _seccomp_root(self) -> Path:
        own = self.root_dir / "seccomp"
        return own if own.is_dir() else _KUBELET_SECCOMP_ROOT

    async def stop_sandbox(self, pod_uid: str, now: float) -> None:
        """Stop the sandbox and kill its containers."""
        if (
            pod := self._pods.get(pod_uid)
        ) and pod.status.state is not protocol.SandboxState.STOPPED:
            await self._stop_or_remove_sandbox("Stop", pod.id)
            pod.status = evolve(pod.status, state=protocol.SandboxState.STOPPED)

    async def remove_sandbox(self, pod_uid: str) -> None:
        """Remove the sandbox and its containers."""
        await self.stop_sandbox(pod_uid, self._clock())
        if pod := self._pods.pop(pod_uid, None):
            for each in self.containers(pod_uid):
                self._containers.pop(each.id).end(137, "Error", "", self._clock())
            await self._stop_or_remove_sandbox("Remove", pod.id, pod_uid=pod_uid)

    async def _stop_or_remove_sandbox(
        self, verb: str, sandbox: str, after_s: float = 0.0, pod_uid: str = ""
    ) -> None:
        """Stop or remove a sandbox, retrying in the background until the engine succeeds.

        With ``pod_uid``, that pod's cgroup is removed too.
        """
        await anyio.sleep(after_s)
        try:
            if verb == "Stop":
                await self._kill_containers(sandbox)
            await self._engine.call(f"{verb}PodSandbox", sandbox)
        except EngineError as error:
            if error.code != "NOT_FOUND":
                self._start_job(
                    partial(self._stop_or_remove_sandbox, verb, sandbox, _RETRY_S, pod_uid)
                )
        if pod_uid:
            cgroups.remove(pod_uid)

    async def _kill_containers(self, sandbox: str) -> None:
        """Kill a sandbox's containers, as a kubelet does: cri-dockerd stops only the sandbox."""
        pod_uids = {uid for uid, pod in self._pods.items() if pod.id == sandbox}
        for run in list(self._containers.values()):
            if run.config.pod_uid in pod_uids and not run.ended:
                try:
                    await self._engine.call("StopContainer", pb.StopContainer(container_id=run.id))
                except EngineError as error:
                    if error.code != "NOT_FOUND":
                        raise

    async def create_container(self, config: protocol.ContainerConfig, now: float) -> str:
        """Create a container from the image that its name now resolves to."""
        pod = self._pods[config.pod_uid]
        log = Path(f"{pod.config.directory}/logs/{config.name}/{config.attempt}.log")
        runs = {c.name: self._containers[c.id].id for c in self.containers(config.pod_uid)}
        with protocol.refused_as("CreateContainerError"), anyio.CancelScope(shield=True):
            image = await self._image(config.image)
            if text := config.security.refusal(image.uid.value):
                raise RuntimeRefused("CreateContainerConfigError", text)
            living = (c.config.mounts for c in self._containers.values() if not c.ended)
            configs.check_parts(config.mounts, [each for mounts in living for each in mounts])
            volumes = Volumes(config, log.with_suffix(".message"))
            cgroups.set_weight(config.pod_uid, config.limits)
            target = runs.get(config.target, "")
            made = configs.container_config(
                config, pod.config, image, volumes.mounts, target, self._seccomp_root()
            )
            made.labels.extend(self._node_filter["label_selector"])
            sandbox_config = self._sandbox_config(pod.config)
            request = pb.CreateContainer(
                pod_sandbox_id=pod.id, config=made, sandbox_config=sandbox_config
            )
            engine_id = (await self._engine.call("CreateContainer", request)).text
            await run_in_thread(log.touch)
        status = protocol.ContainerStatus.of(config, f"{self.name}://{engine_id}", image.id, now)
        self._containers[status.id] = CriContainer(engine_id, config, status, volumes, log)
        return status.id

    async def start_container(self, container_id: str, now: float) -> None:
        """Start the container."""
        run = self._containers[container_id]
        try:
            with anyio.CancelScope(shield=True):
                await self._engine.call("StartContainer", run.id)
                run.status = evolve(run.status, state=ContainerState.RUNNING, started_at=now)
        except EngineError as error:
            run.end(128, "StartError", str(error), now)
            raise RuntimeRefused("RunContainerError", str(error)) from None
        await run.read_user(self._engine)

    async def limit(self, container_id: str, limits: Limits) -> None:
        """Update the container's resource limits."""
        if (run := self._containers[container_id]).config.limits != limits:
            resources = configs.resources(limits, run.config.oom_score_adj)
            request = pb.UpdateResources(container_id=run.id, linux=resources)
            with protocol.refused_as("ResizeError"):
                await self._engine.call("UpdateContainerResources", request)
                cgroups.set_weight(run.config.pod_uid, limits)
            run.config = evolve(run.config, limits=limits)

    async def stop_container(self, container_id: str, grace_s: float, now: float) -> None:
        """Begin to stop the container within ``grace_s``."""
        self._stop(container_id, now + grace_s)

    def crash_container(
        self, container_id: str, now: float, exit_code: int = 1, reason: str = ""
    ) -> None:
        """Fault injection: kill a running container, and report this exit code and reason."""
        self._containers[container_id].faked_exit = (exit_code, reason)
        self._stop(container_id, 0.0)

    def _stop(self, container_id: str, deadline: float) -> None:
        async def stop(run: CriContainer) -> None:
            while not run.ended:
                left_s = max(math.ceil(deadline - self._clock()), 0)
                request = pb.StopContainer(container_id=run.id, timeout=left_s)
                with suppress(EngineError):
                    await self._engine.call("StopContainer", request, timeout_s=left_s + CALL_S)
                await anyio.sleep(2 * RELIST_S)

        if container_id in self._containers:
            self._start_job(partial(stop, self._containers[container_id]))

    async def remove_container(self, container_id: str) -> None:
        """Remove an exited container and its log files."""
        if (run := self._containers.get(container_id)) and run.ended:
            del self._containers[container_id]
            for suffix in (".log", ".log.1", ".message"):
                run.path.with_suffix(suffix).unlink(missing_ok=True)
            with suppress(EngineError):
                await self._engine.call("RemoveContainer", run.id)

    async def exec(
        self, container_id: str, argv: Sequence[str], timeout_s: float
    ) -> protocol.ExecResult:
        """Run a command in the container to completion."""
        engine_id = container_id.partition("://")[2]
        request = pb.ExecSync(container_id=engine_id, cmd=argv, timeout=math.ceil(timeout_s))
        try:
            done = await self._engine.call("ExecSync", request, pb.Executed, timeout_s + CALL_S)
        except EngineError as error:
            late = error.code == "DEADLINE_EXCEEDED"
            return protocol.ExecResult(-1, str(error), timed_out=late, errored=not late)
        return protocol.ExecResult(
            done.exit_code, (done.stdout + done.stderr)[:10240].decode(errors="replace")
        )

    @asynccontextmanager
    async def open_session(
        self, container_id: str, config: SessionConfig
    ) -> AsyncGenerator[Session]:
        """Open an exec or attach stream through the engine's streaming server."""
        run = self._containers.get(container_id)
        if run is None or run.ended:
            raise RuntimeRefused("NotRunning", "container is not running")
        ways = {"stdin": config.stdin, "tty": config.tty, "stdout": True, "stderr": not config.tty}
        request = pb.Exec(cmd=config.command, **ways) if config.command else pb.Attach(**ways)
        request.container_id = run.id
        with protocol.refused_as("ExecError"):
            url = (await self._engine.call(request.DESCRIPTOR.name, request)).text
        roles = [name.replace("tty", "resize") for name, wanted in ways.items() if wanted]
        async with streamed(url, partial(CommandSession, roles)) as session:
            yield session

    @asynccontextmanager
    async def forward_port(self, pod_uid: str, port: int) -> AsyncGenerator[Session]:
        """Have the engine connect to a port on the pod's loopback."""
        if pod_uid not in self._pods:
            raise RuntimeRefused("NotListening", "the pod is gone")
        request = pb.PortForward(pod_sandbox_id=self._pods[pod_uid].id, port=[port])
        with protocol.refused_as("NotListening"):
            url = (await self._engine.call("PortForward", request)).text
        async with streamed(url, partial(PortSession, port)) as session:
            yield session

    async def run(self) -> None:
        """Run background jobs and the relister until cancelled; the next kubelet resumes them."""
        async with anyio.create_task_group() as tasks:
            self._tasks = tasks
            self._engine.end_calls_in(math.inf)
            try:
                tasks.start_soon(self._monitor_health, self._engine.fail_calls_in_flight)
                for job in self._jobs:
                    tasks.start_soon(self._run_job, job)
                await self._relister.run(self._changed, self._clock)
            finally:
                self._tasks = None
                # Limit the shielded calls, because the kubelet's shutdown waits for them.
                self._engine.end_calls_in(CHECK_S)

    def _start_job(self, job: _BackgroundJob) -> None:
        self._jobs.append(job)
        if self._tasks is not None:
            self._tasks.start_soon(self._run_job, job)

    async def _run_job(self, job: _BackgroundJob) -> None:
        await job()
        self._jobs.remove(job)
