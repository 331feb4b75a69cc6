"""Kubelet request handler: ``ReadLog`` for ``kubectl logs``, ``ReadUsage`` for ``kubectl top``.

Streaming requests (``kubectl exec``) are passed to the session server.
"""

from collections.abc import AsyncGenerator, Callable, Mapping
from contextlib import aclosing, suppress
from functools import partial
from typing import Any

import anyio
import orjson

from kube_actors.actor import Actor, Blob, Delivery, MetricsText, ReadMetrics, Tasks
from kube_actors.api import container_statuses, containers_of
from kube_actors.client import (
    ApiResponse,
    KubeletRefused,
    LogChunk,
    OpenSession,
    ReadLog,
    ReadPods,
    ReadUsage,
    SessionInput,
    SessionSize,
)
from kube_actors.node.pods import PodEntry
from kube_actors.node.runtimes import ContainerRuntime, ContainerState, LogQuery, SandboxState
from kube_actors.node.serving.session_server import SessionServer, not_found, stop_when_unread
from kube_actors.node.serving.stored_logs import stored_logs
from kube_actors.node.serving.usage import UsageMeter

STREAMS_MAX = 256
_Reader = Callable[[LogQuery], AsyncGenerator[bytes]]


class LogServer:
    """Dispatches kubelet API requests, and serves at most ``STREAMS_MAX`` log streams at once."""

    def __init__(
        self,
        actor: Actor,
        runtime: ContainerRuntime,
        pods: Mapping[str, PodEntry],
        tasks: Tasks,
        metrics: Callable[[], MetricsText],
        usage: UsageMeter,
    ) -> None:
        self._actor = actor
        self._runtime = runtime
        self._pods = pods
        self._tasks = tasks
        self._usage = usage
        self._metrics = metrics
        self._sessions = SessionServer(runtime, self._find_running)
        self._streams = 0

    def answer(self, delivery: Delivery) -> None:
        """Start handling a request; reject an unknown message type with BadRequest."""
        if isinstance(delivery.message, ReadMetrics):
            delivery.reply(self._metrics())
        elif isinstance(delivery.message, ReadPods):
            items = [each.object() for each in self._pods.values() if not each.gone]
            listed = {"kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": items}
            delivery.reply(ApiResponse(200, Blob(orjson.dumps(listed))))
        elif isinstance(delivery.message, ReadUsage):
            self._tasks.start_soon(self._reply_with_usage, delivery)
        elif isinstance(delivery.message, OpenSession):
            self._tasks.start_soon(self._sessions.serve, delivery, delivery.message)
        elif isinstance(delivery.message, SessionInput | SessionSize):
            self._sessions.take(delivery)
        elif not isinstance(delivery.message, ReadLog):
            name = type(delivery.message).__name__
            delivery.fail(KubeletRefused("BadRequest", f"a kubelet does not handle {name}"))
        elif self._streams >= STREAMS_MAX:
            delivery.fail(KubeletRefused("Internal", "too many logs are being read"))
        else:
            self._streams += 1
            self._tasks.start_soon(self._serve, delivery, delivery.message)

    async def _reply_with_usage(self, delivery: Delivery) -> None:
        delivery.reply(await self._usage.read())

    async def _serve(self, delivery: Delivery, request: ReadLog) -> None:
        writer = delivery.open()
        try:
            read = self._find(request)
            query = LogQuery(
                follow=request.follow,
                timestamps=request.timestamps,
                tail_lines=request.tail_lines,
                limit_bytes=request.limit_bytes,
                since=self._actor.clock.now() - request.since_s if request.since_s >= 0 else -1,
            )
            failure = None
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(stop_when_unread, delivery, tasks.cancel_scope)
                try:
                    with suppress(anyio.BrokenResourceError):
                        # An empty chunk lets an API server send its HTTP headers at once.
                        if request.follow and delivery.source.startswith("apiserver/"):
                            await writer.send(LogChunk(Blob(b"")))
                        async with aclosing(read(query)) as chunks:
                            async for chunk in chunks:
                                await writer.send(LogChunk(Blob(chunk)))
                except OSError as error:
                    failure = KubeletRefused("Internal", f"the node cannot read the log: {error}")
                tasks.cancel_scope.cancel()
            writer.close(failure)
        except KubeletRefused as refusal:
            writer.close(refusal)
        finally:
            self._streams -= 1

    def _find_running(self, request: OpenSession) -> str:
        """Return the container's ID, or for port-forward the pod's UID. Raises KubeletRefused."""
        entry = self._entry(request, request.uid)
        if not request.container:
            self._check_ports(entry)
            return entry.uid
        for run in self._runtime.containers(entry.uid):
            if run.name == request.container and run.state is ContainerState.RUNNING:
                return run.id
        raise not_found(request)

    def _check_ports(self, entry: PodEntry) -> None:
        sandbox = self._runtime.sandbox(entry.uid)
        # A terminated pod's IP address may already belong to another pod.
        if sandbox is None or sandbox.state is not SandboxState.READY:
            raise KubeletRefused("Internal", f'pod "{entry.name}" is not running')
        if not self._runtime.uses_files:
            raise KubeletRefused("Internal", f'pod "{entry.name}" is simulated: it has no ports')

    def _entry(self, request: ReadLog | OpenSession, uid: str = "") -> PodEntry:
        entry = next(
            (
                entry
                for entry in self._pods.values()
                if entry.name == request.pod
                and entry.namespace == request.namespace
                and uid in ("", entry.uid)
            ),
            None,
        )
        if entry is None:
            raise KubeletRefused("NotFound", f'pod "{request.pod}" not found on this node')
        return entry

    def _find(self, request: ReadLog) -> _Reader:
        """Return the reader of the log that is asked for. Raises KubeletRefused."""
        entry = self._entry(request, request.uid)
        name = self._container(entry, request)
        runs = [r for r in self._runtime.containers(entry.uid) if r.name == name]
        stored = sorted(stored_logs(self._runtime.root_dir, entry.uid, name).items())
        logs: list[_Reader] = [log.read for n, log in stored if not runs or n < runs[0].attempt]
        logs += [partial(self._runtime.read_log, run.id) for run in runs]
        status = container_statuses(entry.object()).get(name) or {}
        container = f'container "{name}" in pod "{request.pod}"'
        if request.previous:
            # While the container waits for a restart, its latest run is the "previous" one.
            last = (status.get("lastState") or {}).get("terminated") or {}
            latest = runs[-1].id if runs else status.get("containerID", "")
            if last.get("containerID") != latest:
                del logs[-1:]
            if not logs:
                raise KubeletRefused("BadRequest", f"previous terminated {container} not found")
        if not logs:
            if "terminated" in (status.get("state") or ()):
                raise KubeletRefused("BadRequest", f"{container} is terminated")
            reason = _waiting_reason(entry.object(), name)
            raise KubeletRefused("BadRequest", f"{container} is waiting to start: {reason}")
        return logs[-1]

    def _container(self, entry: PodEntry, request: ReadLog) -> str:
        spec = entry.object()["spec"]
        apps = [container["name"] for container in spec["containers"]]
        names = [container["name"] for container in containers_of(spec, ephemeral=True)]
        if request.container:
            if request.container not in names:
                text = f"container {request.container} is not valid for pod {request.pod}"
                raise KubeletRefused("BadRequest", text)
            return request.container
        if len(apps) > 1:
            text = (
                f"a container name must be specified for pod {request.pod}, "
                f"choose one of: [{' '.join(apps)}]"
            )
            raise KubeletRefused("BadRequest", text)
        return str(apps[0])


def _waiting_reason(pod: dict[str, Any], name: str) -> str:
    state = (container_statuses(pod).get(name) or {}).get("state") or {}
    return str((state.get("waiting") or {}).get("reason") or "ContainerCreating")
