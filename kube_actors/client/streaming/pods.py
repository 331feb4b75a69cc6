"""kubectl's pod operations (logs, exec, attach, cp, port-forward) for ``Client`` and ``Cluster``.

A request that starts something in a pod is never retried. All methods raise ``StatusError`` if the
request is rejected or the node is lost, and ``ActorError`` if no API server responds.
"""

from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, aclosing, asynccontextmanager, suppress
from pathlib import Path
from subprocess import CompletedProcess
from urllib.parse import parse_qsl, unquote

import anyio

from kube_actors._base.blocks import block
from kube_actors.actor import ActorError, Blob
from kube_actors.api import BUILTIN, Object, StatusError, errors
from kube_actors.client.conditions import Condition
from kube_actors.client.messages import ApiRequest
from kube_actors.client.paths import object_path
from kube_actors.client.streaming.commands import Begin, copy_in, copy_out, run_to_completion
from kube_actors.client.streaming.proxied import ProxyResponse, proxied
from kube_actors.client.streaming.shielding import run_shielded
from kube_actors.client.streaming.stream import PodStream, open_api_stream, open_stream
from kube_actors.client.targets import split_target
from kube_actors.client.transport import status_of
from kube_actors.client.verbs import Query, Verbs, query_of
from kube_actors.client.waiting import wait_for
from kube_actors.serialization import checked

_ON_ITS_WAY = (None, "ContainerCreating", "PodInitializing")
_REMOVE_S = 5.0


class PodStreaming(ABC):
    """Mixin with the pod streaming methods: logs, exec, copy, port-forward and HTTP proxy."""

    @property
    @abstractmethod
    def _api(self) -> Verbs: ...

    @checked
    async def logs(
        self,
        namespace: str,
        pod: str,
        *,
        container: str = "",
        previous: bool = False,
        timestamps: bool = False,
        tail_lines: int | None = None,
        limit_bytes: int | None = None,
        since_s: int | None = None,
    ) -> str:
        """Return a container's log so far.

        Args:
            namespace: The pod's namespace.
            pod: The pod's name.
            container: May be omitted if the pod has only one.
            previous: Read the log of the container's previous run.
            timestamps: Prefix each line with its time.
            tail_lines: Return only this many lines from the end.
            limit_bytes: Return at most this many bytes.
            since_s: Return only the lines of the last ``since_s`` seconds.
        """
        query = _log_query(container, previous, timestamps, tail_lines, limit_bytes, since_s)
        request = ApiRequest("GET", _path(namespace, pod, "log"), query, accept="*/*")
        response = await self._api.transport.request(request)
        if response.status >= 400:
            raise status_of(response)
        return bytes(response.body).decode(errors="replace")

    @block
    @checked
    @asynccontextmanager
    async def follow_logs(
        self,
        namespace: str,
        pod: str,
        *,
        container: str = "",
        previous: bool = False,
        timestamps: bool = False,
        tail_lines: int | None = None,
        limit_bytes: int | None = None,
        since_s: int | None = None,
    ) -> AsyncIterator[AsyncIterator[bytes]]:
        """Follow a container's log until it ends. Use with ``async with``; arguments as in
        ``logs``.

        Yields:
            An async iterator of byte chunks, which may end in the middle of a line.
        """
        query = _log_query(container, previous, timestamps, tail_lines, limit_bytes, since_s)
        path = _path(namespace, pod, "log")
        request = ApiRequest("GET", path, (*query, ("follow", "true")), accept="*/*")
        async with (
            open_api_stream(self._api.transport, request) as chunks,
            aclosing(bytes(each.data) async for each in chunks) as pieces,
        ):
            yield pieces

    @checked
    async def exec(
        self,
        namespace: str,
        pod: str,
        command: Sequence[str],
        *,
        container: str = "",
        stdin: bytes = b"",
    ) -> CompletedProcess[bytes]:
        """Run a command in a container until it exits or the call is cancelled.

        Args:
            namespace: The pod's namespace.
            pod: The pod's name.
            command: The program and its arguments.
            container: May be omitted if the pod has only one.
            stdin: The command's input.

        Returns:
            The exit code, stdout and stderr. A nonzero exit code does not raise.

        Raises:
            TypeError: ``command`` is a single string.
        """
        return await run_to_completion(self._begin(namespace, pod, container), command, stdin)

    @block
    @checked
    def exec_stream(
        self,
        namespace: str,
        pod: str,
        command: Sequence[str],
        *,
        container: str = "",
        stdin: bool = False,
        tty: bool = False,
    ) -> AbstractAsyncContextManager[PodStream]:
        """Start a command and return an async context manager for its ``PodStream``.

        Args:
            namespace: The pod's namespace.
            pod: The pod's name.
            command: The program and its arguments.
            container: May be omitted if the pod has only one.
            stdin: Allow sending input.
            tty: Allocate a terminal; all output then arrives as stdout.
        """
        words = (("command", each) for each in _words(command))
        return self._talk(namespace, pod, "exec", (*_streams(container, stdin, tty), *words))

    @block
    @checked
    def attach(
        self,
        namespace: str,
        pod: str,
        *,
        container: str = "",
        stdin: bool = False,
        tty: bool = False,
    ) -> AbstractAsyncContextManager[PodStream]:
        """Attach to a container's main process; otherwise like ``exec_stream``."""
        return self._talk(namespace, pod, "attach", _streams(container, stdin, tty))

    @block
    @checked
    def port_forward(
        self, namespace: str, pod: str, port: int
    ) -> AbstractAsyncContextManager[PodStream]:
        """Return an async context manager for one TCP connection to a pod's port, on any node."""
        return self._talk(namespace, pod, "portforward", (("ports", str(port)),))

    @checked
    async def copy_to(
        self, namespace: str, pod: str, source: str | Path, target: str, *, container: str = ""
    ) -> None:
        """Copy a local file or directory into a container, like ``kubectl cp``. Links are followed.

        Args:
            namespace: The pod's namespace.
            pod: The pod's name.
            source: The local path.
            target: The path in the container; with a trailing "/", the directory to copy into.
            container: May be omitted if the pod has only one.

        Raises:
            OSError: A local file cannot be read.
            CalledProcessError: The container's ``tar`` failed; includes its error output.
        """
        await copy_in(self._begin(namespace, pod, container), Path(source), target)

    @checked
    async def copy_from(
        self, namespace: str, pod: str, source: str, target: str | Path, *, container: str = ""
    ) -> None:
        """Copy a file or directory out of a container, like ``kubectl cp``.

        Nothing is written to ``target`` until everything has arrived. There is no size limit.

        Args:
            namespace: The pod's namespace.
            pod: The pod's name.
            source: The path in the container.
            target: The local path; an existing directory is copied into, as by ``cp``.
            container: May be omitted if the pod has only one.

        Raises:
            OSError: A local file cannot be written.
            CalledProcessError: The container's ``tar`` failed.
            ValueError: The pod sent a device, or something that was not requested.
        """
        await copy_out(self._begin(namespace, pod, container), source, Path(target))

    @block
    @checked
    @asynccontextmanager
    async def proxy(
        self,
        namespace: str,
        target: str,
        path: str = "/",
        *,
        method: str = "GET",
        headers: Mapping[str, str] | None = None,
        body: bytes = b"",
    ) -> AsyncIterator[ProxyResponse]:
        """Send one HTTP request through the API server's proxy. Use with ``async with``.

        Args:
            namespace: The namespace of the pod or Service.
            target: ``pod/web``, ``service/web:80``, ``pod/https:web:8443`` or ``node/node-1``.
            path: The URL path, with its query.
            method: The HTTP method.
            headers: The request headers.
            body: The request body.

        Yields:
            The response, whatever its status.

        Raises:
            ValueError: ``target`` is not a pod, Service or node.
        """
        named, own, name, _ = split_target(target)
        kind = await self._api.kind(named) if name else None
        if kind is None or kind.subresource("proxy") is None:
            raise ValueError(
                f"a target must be pod/name, service/name or node/name, not {target!r}"
            )
        path, _, query = path.partition("?")
        root = object_path(kind, own or namespace, name, "proxy")
        request = ApiRequest(
            method.upper(),
            f"{root}/{unquote(path.removeprefix('/'))}",
            tuple(parse_qsl(query, keep_blank_values=True)),
            body=Blob(body),
            accept="*/*",
            headers=tuple((headers or {}).items()),
        )
        async with proxied(self._api.transport, request) as response:
            yield response

    @block
    @checked
    @asynccontextmanager
    async def run_pod(
        self,
        namespace: str,
        name: str,
        image: str,
        command: Sequence[str] = (),
        *,
        tty: bool = False,
        timeout_s: float | None = 60.0,
    ) -> AsyncIterator[PodStream]:
        """Run a temporary pod and attach to it, like ``kubectl run -i --rm``. Use with ``async
        with``.

        Output from before the attach is only in the pod's log, and the exit code only in its
        status.

        Args:
            namespace: The namespace of the new pod.
            name: The name of the pod and its container.
            image: The container image.
            command: Overrides the image's command.
            tty: Allocate a terminal.
            timeout_s: How long the container may take to start.

        Raises:
            TimeoutError: The container did not start in time.
            StatusError: It cannot start, has already ended, or the pod was deleted.
        """
        spec = {"containers": [_listening(name, image, command, tty)], "restartPolicy": "Never"}
        meta = {"name": name, "namespace": namespace, "labels": {"run": name}}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec}
        uid = ""

        async def create() -> None:
            nonlocal uid
            uid = (await self._api.create(pod))["metadata"]["uid"]

        try:
            await run_shielded(create, _REMOVE_S)
            await self._started(namespace, name, name, timeout_s)
            async with self.attach(namespace, name, container=name, stdin=True, tty=tty) as stream:
                yield stream
        finally:
            with anyio.move_on_after(_REMOVE_S, shield=True), suppress(StatusError, ActorError):
                if uid:
                    await self._api.delete("pods", name, namespace, uid=uid)

    @block
    @checked
    @asynccontextmanager
    async def debug(
        self,
        namespace: str,
        pod: str,
        image: str,
        command: Sequence[str] = (),
        *,
        target: str = "",
        tty: bool = False,
        timeout_s: float | None = 60.0,
    ) -> AsyncIterator[PodStream]:
        """Add an ephemeral container to a pod and attach to it, like ``kubectl debug -i``.

        Use with ``async with``. The new container sees the processes of the container ``target``.
        The other arguments and the errors are as in ``run_pod``.
        """
        name = f"debugger-{self._api.actor.random.getrandbits(32):08x}"
        container = _listening(name, image, command, tty)
        if target:
            container["targetContainerName"] = target
        patch = {"spec": {"ephemeralContainers": [container]}}
        await self._api.patch(
            "pods", pod, patch, namespace, type="strategic", subresource="ephemeralcontainers"
        )
        await self._started(namespace, pod, name, timeout_s)
        async with self.attach(namespace, pod, container=name, stdin=True, tty=tty) as stream:
            yield stream

    async def _started(
        self, namespace: str, pod: str, container: str, timeout_s: float | None
    ) -> None:
        found = await wait_for(
            self._api,
            f"pod/{pod}",
            Condition("its start", lambda obj: obj is None or _fate(obj, container) is not None),
            timeout_s=timeout_s,
            namespace=namespace,
        )
        if found is None:
            raise errors.not_found(BUILTIN.find("pods"), pod)
        if trouble := _fate(found, container):
            raise errors.bad_request(f"container {container} of pod {pod} {trouble}")

    def _begin(self, namespace: str, pod: str, container: str) -> Begin:
        return lambda command, stdin: self.exec_stream(
            namespace, pod, command, container=container, stdin=stdin
        )

    def _talk(
        self, namespace: str, pod: str, how: str, query: Query
    ) -> AbstractAsyncContextManager[PodStream]:
        return open_stream(
            self._api.transport, ApiRequest("GET", _path(namespace, pod, how), query)
        )


def _path(namespace: str, pod: str, subresource: str) -> str:
    return object_path(BUILTIN.find("pods"), namespace, pod, subresource)


def _words(command: Sequence[str]) -> list[str]:
    return [each if isinstance(each, str) else str(each) for each in command]


def _streams(container: str, stdin: bool, tty: bool) -> Query:
    return query_of(container=container, stdin=stdin, stdout=True, stderr=not tty, tty=tty)


def _log_query(
    container: str,
    previous: bool,
    timestamps: bool,
    tail_lines: int | None,
    limit_bytes: int | None,
    since_s: int | None,
) -> Query:
    return query_of(
        container=container,
        previous=previous,
        timestamps=timestamps,
        tailLines=None if tail_lines is None else str(tail_lines),
        limitBytes=limit_bytes,
        sinceSeconds=since_s,
    )


def _listening(name: str, image: str, command: Sequence[str], tty: bool) -> Object:
    """A container whose stdin ends when its one client has left."""
    words = _words(command)
    container = {"name": name, "image": image, "stdin": True, "stdinOnce": True, "tty": tty}
    return container | ({"command": words} if words else {})


def _fate(pod: Object, container: str) -> str | None:
    """Return "" if the container runs, the reason if it will not, and None if still pending."""
    status = pod.get("status") or {}
    every = (*status.get("containerStatuses", ()), *status.get("ephemeralContainerStatuses", ()))
    state = next((each.get("state") for each in every if each["name"] == container), None) or {}
    if "running" in state:
        return ""
    found = state.get("terminated") or state.get("waiting") or {}
    if "exitCode" in found:
        why = f"has ended with code {found['exitCode']}"
    elif found.get("reason") not in _ON_ITS_WAY:
        why = f"does not start: {found['reason']}"
    elif status.get("phase") in ("Succeeded", "Failed"):
        why, found = "does not start: the pod has ended", status
    else:
        return None
    return f"{why}: {found['message']}" if found.get("message") else why
