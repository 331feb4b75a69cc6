"""Simulated runtime: any image, no processes, scripted timing and failures.

Everything that takes time is an entry in one heap per node, so an idle pod costs no task and no
timer; the kubelet calls ``advance`` when the first is due. All randomness comes from the generator
it is given: same seed, same history.
"""

import hashlib
import logging
import random
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

import anyio
from attrs import evolve

from kube_actors._base.frozen import define
from kube_actors.node.images import split_name
from kube_actors.node.runtimes.pod_table import BaseRuntime
from kube_actors.node.runtimes.protocol import (
    ContainerConfig,
    ContainerState,
    ContainerStats,
    ContainerStatus,
    ExecResult,
    ImageSpec,
    ImageState,
    ImageStatus,
    LogQuery,
    ProbeKind,
    RuntimeRefused,
    SandboxConfig,
    SandboxState,
    SandboxStatus,
    ScriptedProbe,
)
from kube_actors.node.runtimes.session import Session, SessionConfig
from kube_actors.node.runtimes.simulated.log import log_lines
from kube_actors.node.runtimes.simulated.script import (
    BRIEFLY,
    FOR_EVER,
    Script,
    Stage,
    annotated,
    of_init_container,
)
from kube_actors.node.runtimes.simulated.session import SimulatedSession, scripted
from kube_actors.node.timers import Timers

_log = logging.getLogger(__name__)

_INF = float("inf")
KILLED = 137
_ABSENT = ImageStatus(ImageState.ABSENT)


@define(slots=True)
class _Container:
    status: ContainerStatus
    script: Script
    live_when_ready: bool
    ready_at: float = _INF
    overrides: dict[ProbeKind, bool] | None = None


@define(slots=True)
class _Pod:
    status: SandboxStatus
    annotations: tuple[tuple[str, str], ...]
    containers: list[_Container]
    pulls: dict[str, ImageStatus] | None = None


class SimulatedRuntime(BaseRuntime[_Pod]):
    """A container runtime that only pretends to run containers, with scripted timing and failures.

    ``script`` describes how containers behave by default, and ``by_image`` overrides it by image
    name, with or without a tag. ``rng`` is the random generator, or a function that returns it on
    demand, since most scripts need no randomness.
    """

    name = "simulated"
    version = "0.1.0"
    uses_files = False
    root_dir: Path | None = None
    on_exec: Callable[[str, str, Sequence[str]], Session | None] | None = None
    """If set, gets the pod, container and command of each exec session, and may answer it."""

    def __init__(
        self,
        rng: random.Random | Callable[[], random.Random],
        script: Script | None = None,
        by_image: Mapping[str, Script] | None = None,
    ) -> None:
        super().__init__()
        self._rng = rng
        self._script = script or Script()
        self._by_image = by_image or {}
        self._containers: dict[str, _Container] = {}
        self._images: dict[str, ImageStatus] = {}
        self._timers, self._now = Timers(), 0.0
        self._followers: dict[str, anyio.Event] = {}

    @property
    def _random(self) -> random.Random:
        return self._rng() if callable(self._rng) else self._rng

    def _duration_s(self, stage: Stage) -> float:
        return stage.duration_s(self._random) if stage.jitter_s else stage.delay_s

    def _fails(self, stage: Stage) -> bool:
        return stage.failure_rate > 0.0 and stage.fails(self._random)

    async def run(self) -> None:
        """Return at once: ``advance`` drives this runtime."""

    async def aclose(self) -> None:
        """Drop all pods and containers at once, as in a power loss."""
        self._pods.clear()
        self._containers.clear()
        self._timers = Timers()

    def next_due(self) -> float:
        """Return when the first of all scripted changes happens (unix seconds, inf: none)."""
        return self._timers.due_at

    def advance(self, now: float) -> None:
        """Apply the scripted changes that are due, by time and then in scheduling order."""
        self._now = now
        self._timers.fire(now)

    # Queries

    def containers(self, pod_uid: str) -> Sequence[ContainerStatus]:
        """Return the statuses of the pod's container instances that were not removed, oldest
        first.
        """
        pod = self._pods.get(pod_uid)
        return [container.status for container in pod.containers] if pod is not None else ()

    def image(self, pod_uid: str, image: ImageSpec) -> ImageStatus:
        """Return an image's pull status for this pod.

        A pending or failed pull affects only its own pod. A pulled image is present for all pods.
        """
        pod = self._pods.get(pod_uid)
        own = pod.pulls.get(image.image) if pod is not None and pod.pulls else None
        return own or self._images.get(image.image, _ABSENT)

    def scripted_probe(
        self, container_id: str, kind: ProbeKind, now: float
    ) -> ScriptedProbe | None:
        """Return the probe result that ``set_probe`` forced, or else the script's."""
        container = self._containers.get(container_id)
        if container is None or container.status.state is not ContainerState.RUNNING:
            return ScriptedProbe(False, _INF, "container is not running")
        if container.overrides is not None and kind in container.overrides:
            return ScriptedProbe(container.overrides[kind], _INF, "simulated failure")
        if kind is ProbeKind.LIVENESS:
            started_at, live_s = container.status.started_at, container.script.live_after_s
            live_at = started_at + (live_s or 0.0)
            if live_s is None and container.live_when_ready:
                live_at = container.ready_at
            if started_at < live_at > now:
                return ScriptedProbe(False, live_at, "simulated: still starting")
            fails_at = started_at + container.script.unhealthy_after_s
            healthy = now < fails_at
            return ScriptedProbe(healthy, fails_at if healthy else _INF, "simulated failure")
        ready = now >= container.ready_at
        return ScriptedProbe(ready, _INF if ready else container.ready_at, "simulated: not yet")

    def stats(self, container_ids: Iterable[str]) -> Mapping[str, ContainerStats]:
        """Return no usage: simulated containers have no processes."""
        return {}

    async def read_log(self, container_id: str, query: LogQuery) -> AsyncGenerator[bytes]:
        """Yield the simulated log: one line for the container's start and one for its exit."""
        written = 0
        while container_id in self._containers:
            status = self._containers[container_id].status
            lines = log_lines(status, query)
            for line in lines[written:]:
                yield line
            written = len(lines)
            if not query.follow or status.state is ContainerState.EXITED:
                return
            await self._followers.setdefault(container_id, anyio.Event()).wait()

    # Commands

    async def run_sandbox(self, config: SandboxConfig, now: float) -> None:
        """Create the sandbox, which becomes ready after its scripted delay."""
        status = SandboxStatus.of(config, SandboxState.STARTING, now)
        annotations = tuple(a for a in config.annotations if "simulate." in a[0])
        pod = self._pods[config.pod_uid] = _Pod(status, annotations, [])

        def ready(_: float) -> None:
            if pod.status.state is SandboxState.STARTING:
                pod.status = evolve(pod.status, state=SandboxState.READY)
                self._changed(config.pod_uid)

        stage = annotated(self._script, annotations).sandbox
        self._after(self._duration_s(stage), now, ready)

    async def stop_sandbox(self, pod_uid: str, now: float) -> None:
        """Stop the sandbox; its remaining containers exit at once with code 137."""
        pod = self._pods.get(pod_uid)
        if pod is not None:
            for container in pod.containers:
                self._exit(container, KILLED, now)
            pod.status = evolve(pod.status, state=SandboxState.STOPPED)
            self._changed(pod_uid)

    async def remove_sandbox(self, pod_uid: str) -> None:
        """Remove the pod and its containers, without notifying the listener."""
        pod = self._pods.pop(pod_uid, None)
        if pod is not None:
            for container in pod.containers:
                self._forget(container)

    async def pull_image(
        self, pod_uid: str, image: ImageSpec, now: float, logins: Sequence[str] = ()
    ) -> None:
        """Simulate an image pull, using the image's script and the pod's annotations."""
        pod, name = self._pods[pod_uid], image.image
        script = annotated(self._for_image(name), pod.annotations)
        pulls = pod.pulls = pod.pulls or {}
        pulls[name] = ImageStatus(ImageState.PULLING)
        denied = bool(script.login) and script.login not in logins

        def pulled(at: float) -> None:
            if denied or self._fails(script.pull):
                why = "pull access denied" if denied else "simulated failure"
                text = f'failed to pull and unpack image "{name}": {why}'
                pulls[name] = ImageStatus(ImageState.FAILED, "", "ErrImagePull", text, at)
            else:
                # An image that needs credentials is not shared with other pods.
                pulls.pop(name, None)
                kept = pulls if script.login else self._images
                kept[name] = ImageStatus(ImageState.PRESENT, f"simulated://{name}")
                pod.pulls = pod.pulls or None
            self._changed(pod_uid)

        self._after(self._duration_s(script.pull), now, pulled)

    async def create_container(self, config: ContainerConfig, now: float) -> str:
        """Create a container; annotations override its image's script or the default script."""
        pod = self._pods.get(config.pod_uid)
        if pod is None or pod.status.state is not SandboxState.READY:
            raise RuntimeRefused("CreateContainerError", "the pod's sandbox is not ready")
        key = f"{config.pod_uid}/{config.name}/{config.attempt}/{pod.status.created_at}"
        container_id = f"simulated://{hashlib.sha256(key.encode()).hexdigest()}"
        status = ContainerStatus.of(config, container_id, f"simulated://{config.image}", now)
        annotations = of_init_container(pod.annotations) if config.init else pod.annotations
        script = annotated(self._for_image(config.image), annotations)
        if script.run is None and (config.init or config.of_job):
            script = evolve(script, run=BRIEFLY)
        container = _Container(status, script, config.live_when_ready)
        pod.containers.append(container)
        self._containers[container_id] = container
        return container_id

    async def start_container(self, container_id: str, now: float) -> None:
        """Schedule the container's scripted start, readiness and exit.

        Never raises: after a scripted start failure, the container is EXITED with code 128.
        """
        container = self._containers[container_id]
        script = container.script

        def started(at: float) -> None:
            if container.status.state is not ContainerState.CREATED:
                return
            if self._fails(script.start):
                self._exit(container, 128, at, "StartError", "simulated failure")
                return
            container.status = evolve(container.status, state=ContainerState.RUNNING, started_at=at)
            never = self._fails(script.ready)
            container.ready_at = _INF if never else at + self._duration_s(script.ready)
            run = script.run or FOR_EVER
            run_s = self._duration_s(run)
            if run_s != _INF:
                code = 1 if self._fails(run) else script.exit_code
                self._after(run_s, at, lambda end: self._exit(container, code, end))
            self._on_start(container.status)
            self._changed(container.status.pod_uid)

        self._after(self._duration_s(script.start), now, started)

    async def stop_container(self, container_id: str, grace_s: float, now: float) -> None:
        """Stop the container after its scripted delay, or with code 137 after ``grace_s``."""
        container = self._containers.get(container_id)
        if container is None:
            return
        wanted_s = self._duration_s(container.script.stop)
        code = container.script.stop_exit_code if wanted_s <= grace_s else KILLED
        self._after(min(wanted_s, grace_s), now, lambda at: self._exit(container, code, at))

    async def remove_container(self, container_id: str) -> None:
        """Remove an exited container, and end any log streams that follow it."""
        container = self._containers.get(container_id)
        if container is not None and container.status.state is ContainerState.EXITED:
            self._forget(container)
            pod = self._pods.get(container.status.pod_uid)
            if pod is not None:
                pod.containers = [c for c in pod.containers if c is not container]

    async def exec(self, container_id: str, argv: Sequence[str], timeout_s: float) -> ExecResult:
        """Succeed at once, whatever the command."""
        return ExecResult(0)

    @asynccontextmanager
    async def open_session(
        self, container_id: str, config: SessionConfig
    ) -> AsyncGenerator[Session]:
        """Open an exec session with scripted output, or an attach session that follows the log."""
        container = self._containers.get(container_id)
        if container is None or container.status.state is not ContainerState.RUNNING:
            raise RuntimeRefused("NotRunning", "container is not running")
        if self.on_exec and config.command:
            pod = self._pods[container.status.pod_uid].status.name
            if session := self.on_exec(pod, container.status.name, config.command):
                yield session
                return
        script = container.script
        if config.command:
            output = scripted(script.exec_output)
            yield SimulatedSession(output, script.exec_exit_code)
        else:
            output = self.read_log(container_id, LogQuery(follow=True))
            yield SimulatedSession(output, 0)
        await output.aclose()

    # Fault injection

    def crash_container(
        self, container_id: str, now: float, exit_code: int = 1, reason: str = ""
    ) -> None:
        """Make a running container exit as if it crashed (137 with OOMKilled, 139, 1 …)."""
        self._exit(self._containers[container_id], exit_code, now, reason)

    def set_probe(self, container_id: str, kind: ProbeKind, success: bool | None) -> None:
        """Force a probe's result from now on; None restores the scripted result."""
        container = self._containers[container_id]
        container.overrides = container.overrides or {}
        if success is None:
            container.overrides.pop(kind, None)
        else:
            container.overrides[kind] = success
        self._changed(container.status.pod_uid)

    def _on_start(self, status: ContainerStatus) -> None:
        """React to a container's start; for subclasses."""

    def _for_image(self, image: str) -> Script:
        return self._by_image.get(image) or self._by_image.get(split_name(image)[0], self._script)

    def _after(self, delay_s: float, now: float, happen: Callable[[float], None]) -> None:
        if delay_s <= 0:
            happen(now)
        else:
            self._timers.at(now + delay_s, lambda: happen(self._now))

    def _exit(
        self, container: _Container, code: int, now: float, reason: str = "", message: str = ""
    ) -> None:
        status = container.status
        if status.state is ContainerState.EXITED or status.id not in self._containers:
            return
        container.status = status.exited(code, now, reason, message)
        self._on_end(status.id)
        self._changed(status.pod_uid)

    def _forget(self, container: _Container) -> None:
        self._containers.pop(container.status.id, None)
        self._on_end(container.status.id)

    def _on_end(self, container_id: str) -> None:
        """Wake the followers of a container's log, because it has exited or was removed."""
        follower = self._followers.pop(container_id, None)
        if follower is not None:
            follower.set()
