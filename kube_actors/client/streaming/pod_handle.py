"""``PodHandle``: kubectl's operations on one pod (logs, exec, attach, cp, port-forward, debug)."""

from collections.abc import AsyncIterator, Sequence
from contextlib import AbstractAsyncContextManager, aclosing, asynccontextmanager
from pathlib import Path
from subprocess import CompletedProcess

from kube_actors._base.blocks import block
from kube_actors.api import BUILTIN, Object, errors
from kube_actors.client.conditions import Condition
from kube_actors.client.messages import ApiRequest
from kube_actors.client.paths import object_path
from kube_actors.client.streaming.commands import Begin, copy_in, copy_out, run_to_completion
from kube_actors.client.streaming.stream import PodStream, open_api_stream, open_stream
from kube_actors.client.transport import status_of
from kube_actors.client.verbs import Query, Verbs, query_of
from kube_actors.client.waiting import wait_for
from kube_actors.serialization import checked

_ON_ITS_WAY = (None, "ContainerCreating", "PodInitializing")


class PodHandle:
    """A handle for one pod's logs, exec, attach, copy and port-forward operations.

    ``client.pod(name, namespace)`` creates it, without sending a request. A request that starts
    something in the pod is never retried. All methods raise ``StatusError`` if the request is
    rejected or the node is lost, and ``ActorError`` if no API server responds.
    """

    def __init__(self, client: Verbs, name: str, namespace: str) -> None:
        self._api = client
        self.name = name
        self.namespace = namespace

    def __repr__(self) -> str:
        return f"<PodHandle {self.namespace}/{self.name}>"

    @checked
    async def logs(
        self,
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
            container: May be omitted if the pod has only one.
            previous: Read the log of the container's previous run.
            timestamps: Prefix each line with its time.
            tail_lines: Return only this many lines from the end.
            limit_bytes: Return at most this many bytes.
            since_s: Return only the lines of the last ``since_s`` seconds.
        """
        query = _log_query(container, previous, timestamps, tail_lines, limit_bytes, since_s)
        request = ApiRequest("GET", self._path("log"), query, accept="*/*")
        response = await self._api.transport.request(request)
        if response.status >= 400:
            raise status_of(response)
        return bytes(response.body).decode(errors="replace")

    @block
    @checked
    @asynccontextmanager
    async def follow_logs(
        self,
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
        path = self._path("log")
        request = ApiRequest("GET", path, (*query, ("follow", "true")), accept="*/*")
        async with (
            open_api_stream(self._api.transport, request) as chunks,
            aclosing(bytes(each.data) async for each in chunks) as pieces,
        ):
            yield pieces

    @checked
    async def exec(
        self,
        command: Sequence[str],
        *,
        container: str = "",
        stdin: bytes = b"",
    ) -> CompletedProcess[bytes]:
        """Run a command in a container until it exits or the call is cancelled.

        Args:
            command: The program and its arguments.
            container: May be omitted if the pod has only one.
            stdin: The command's input.

        Returns:
            The exit code, stdout and stderr. A nonzero exit code does not raise.

        Raises:
            TypeError: ``command`` is a single string.
        """
        return await run_to_completion(self._begin(container), command, stdin)

    @block
    @checked
    def exec_stream(
        self,
        command: Sequence[str],
        *,
        container: str = "",
        stdin: bool = False,
        tty: bool = False,
    ) -> AbstractAsyncContextManager[PodStream]:
        """Start a command and return an async context manager for its ``PodStream``.

        Args:
            command: The program and its arguments.
            container: May be omitted if the pod has only one.
            stdin: Allow sending input.
            tty: Allocate a terminal; all output then arrives as stdout.
        """
        words = (("command", each) for each in _words(command))
        return self._talk("exec", (*_streams(container, stdin, tty), *words))

    @block
    @checked
    def attach(
        self,
        *,
        container: str = "",
        stdin: bool = False,
        tty: bool = False,
    ) -> AbstractAsyncContextManager[PodStream]:
        """Attach to a container's main process; otherwise like ``exec_stream``."""
        return self._talk("attach", _streams(container, stdin, tty))

    @block
    @checked
    def port_forward(self, port: int) -> AbstractAsyncContextManager[PodStream]:
        """Return an async context manager for one TCP connection to a pod's port, on any node."""
        return self._talk("portforward", (("ports", str(port)),))

    @checked
    async def copy_to(self, source: str | Path, target: str, *, container: str = "") -> None:
        """Copy a local file or directory into a container, like ``kubectl cp``. Links are followed.

        Args:
            source: The local path.
            target: The path in the container; with a trailing "/", the directory to copy into.
            container: May be omitted if the pod has only one.

        Raises:
            OSError: A local file cannot be read.
            CalledProcessError: The container's ``tar`` failed; includes its error output.
        """
        await copy_in(self._begin(container), Path(source), target)

    @checked
    async def copy_from(self, source: str, target: str | Path, *, container: str = "") -> None:
        """Copy a file or directory out of a container, like ``kubectl cp``.

        Nothing is written to ``target`` until everything has arrived. There is no size limit.

        Args:
            source: The path in the container.
            target: The local path; an existing directory is copied into, as by ``cp``.
            container: May be omitted if the pod has only one.

        Raises:
            OSError: A local file cannot be written.
            CalledProcessError: The container's ``tar`` failed.
            ValueError: The pod sent a device, or something that was not requested.
        """
        await copy_out(self._begin(container), source, Path(target))

    @block
    @checked
    @asynccontextmanager
    async def debug(
        self,
        image: str,
        command: Sequence[str] = (),
        *,
        target: str = "",
        tty: bool = False,
        timeout_s: float | None = 60.0,
    ) -> AsyncIterator[PodStream]:
        """Add an ephemeral container to a pod and attach to it, like ``kubectl debug -i``.

        Use with ``async with``. The new container sees the processes of the container ``target``.
        The other arguments and the errors are as in ``Client.run_pod``.
        """
        name = f"debugger-{self._api.actor.random.getrandbits(32):08x}"
        container = listening_container(name, image, command, tty)
        if target:
            container["targetContainerName"] = target
        patch = {"spec": {"ephemeralContainers": [container]}}
        await self._api.patch(
            "pods",
            self.name,
            patch,
            self.namespace,
            type="strategic",
            subresource="ephemeralcontainers",
        )
        await wait_started(self._api, self, name, timeout_s)
        async with self.attach(container=name, stdin=True, tty=tty) as stream:
            yield stream

    def _begin(self, container: str) -> Begin:
        return lambda command, stdin: self.exec_stream(command, container=container, stdin=stdin)

    def _talk(self, how: str, query: Query) -> AbstractAsyncContextManager[PodStream]:
        return open_stream(self._api.transport, ApiRequest("GET", self._path(how), query))

    def _path(self, subresource: str) -> str:
        return object_path(BUILTIN.find("pods"), self.namespace, self.name, subresource)


async def wait_started(api: Verbs, pod: PodHandle, container: str, timeout_s: float | None) -> None:
    """Wait until a container runs. Raises TimeoutError, or StatusError if it never will."""
    found = await wait_for(
        api,
        f"pod/{pod.name}",
        Condition("its start", lambda obj: obj is None or _fate(obj, container) is not None),
        timeout_s=timeout_s,
        namespace=pod.namespace,
    )
    if found is None:
        raise errors.not_found(BUILTIN.find("pods"), pod.name)
    if trouble := _fate(found, container):
        raise errors.bad_request(f"container {container} of pod {pod.name} {trouble}")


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


def listening_container(name: str, image: str, command: Sequence[str], tty: bool) -> Object:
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
