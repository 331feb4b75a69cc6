"""pods/exec, attach and portforward: open a streaming session through the pod's kubelet.

This module finds the kubelet and authorizes the client. A WebSocket request is a GET, yet it needs
the ``create`` permission, as in kube-apiserver since 1.35.
"""

from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager
from functools import partial

from kube_actors.actor import ActorError, Blob, StreamReader
from kube_actors.api import Kind, Object, errors
from kube_actors.apiserver.auth import Attributes
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.request import SessionResponse, StreamingSession
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.subresources.kubelets import (
    container_of,
    find_pod,
    kubelet_of,
    options_kind,
    refusal,
)
from kube_actors.apiserver.verbs.admission import connected
from kube_actors.client import (
    KubeletRefused,
    OpenSession,
    SessionEnded,
    SessionInput,
    SessionOpened,
    SessionOutput,
    SessionSize,
    send_to_session,
)

_STREAMS = ("stdin", "stdout", "stderr", "tty")
_PORTS_MAX = 127
"""Each forwarded port needs two channels, and a channel number is one byte."""


_OPTIONS = {**{each: {"type": "boolean"} for each in _STREAMS}, "container": {"type": "string"}}
_EXEC = options_kind(
    "PodExecOptions", **_OPTIONS, command={"type": "array", "items": {"type": "string"}}
)
_ATTACH = options_kind("PodAttachOptions", **_OPTIONS)
_FORWARD = options_kind(
    "PodPortForwardOptions", ports={"type": "array", "items": {"type": "integer"}}
)


async def execute(call: Call) -> SessionResponse:
    """Run a command in a container; raises ``StatusError`` 400, 403 or 404."""
    command = call.request.query.all("command")
    return await _open(call, _EXEC, {"command": list(command)} if command else {})


async def attach(call: Call) -> SessionResponse:
    """Attach to a container's main process; raises ``StatusError`` 400, 403 or 404."""
    return await _open(call, _ATTACH, {})


async def forward(call: Call) -> SessionResponse:
    """Connect to ports of a pod; raises ``StatusError`` 400, 403 or 404."""
    await _authorize(call)
    requested_ports = ",".join(call.request.query.all("ports")).replace(",", " ").split()
    if len(requested_ports) > _PORTS_MAX:
        raise errors.bad_request(f"at most {_PORTS_MAX} ports can be forwarded by one request")
    options = await connected(
        call, _FORWARD, {"ports": [*map(_port, requested_ports)]} if requested_ports else {}
    )
    ports = tuple(_port(str(each)) for each in (options.get("ports") or ())[:_PORTS_MAX])
    pod = await find_pod(call)
    talk = partial(_talk, call.server, kubelet_of(call.name, pod))
    message = partial(OpenSession, call.namespace, call.name, "", uid=pod["metadata"]["uid"])
    return SessionResponse(
        talk(message(only_look=True)),
        talk(message(only_look=True)),
        dial=lambda port: talk(message(stdin=True, stdout=True, port=_port(port))),
        ports=ports,
    )


def _port(text: str) -> int:
    if not (text.isdecimal() and len(text) <= 5 and 0 < int(text) < 1 << 16):
        raise errors.bad_request(f'unable to parse "{text[:20]}" as a port from 1 to 65535')
    return int(text)


async def _authorize(call: Call) -> None:
    attributes = Attributes(
        "create", "", "pods", call.target.subresource, call.namespace, call.name
    )
    await call.server.authorizer.authorize(call.user, attributes, call.server.read_index.wait)


async def _open(call: Call, kind: Kind, options: Object) -> SessionResponse:
    server, query = call.server, call.request.query
    await _authorize(call)
    streams = tuple(each for each in _STREAMS if query.flag(each))
    options = {**dict.fromkeys(streams, True), **options}
    if query.get("container"):
        options["container"] = query.get("container")
    options = await connected(call, kind, options)
    pod = await find_pod(call)
    container = container_of(call.name, pod, options.get("container") or "")
    command = tuple(options.get("command") or ())
    if kind is _EXEC and not command:
        raise errors.bad_request("you must specify at least 1 command for the container")
    if not any(options.get(each) for each in ("stdin", "stdout", "stderr")):
        raise errors.bad_request("you must specify at least 1 of stdin, stdout, stderr")
    message = partial(
        OpenSession,
        namespace=call.namespace,
        pod=call.name,
        container=container,
        command=command,
        uid=pod["metadata"]["uid"],
        **{each: bool(options.get(each)) for each in _STREAMS},
    )
    kubelet = kubelet_of(call.name, pod)
    look = _talk(server, kubelet, message(only_look=True))
    return SessionResponse(_talk(server, kubelet, message()), look, streams)


@asynccontextmanager
async def _talk(
    server: Server, kubelet: str, message: OpenSession
) -> AsyncIterator[StreamingSession]:
    try:
        async with server.open_stream(kubelet, message) as stream:
            opened = await anext(stream)
            assert isinstance(opened, SessionOpened)
            yield KubeletSession(server, kubelet, stream, opened.number, message.port)
    except KubeletRefused as error:
        code, reason = (404, "NotFound") if error.reason == "NotFound" else (500, "")
        raise errors.StatusError(code, reason, error.text, None) from error
    except ActorError as error:
        # This is kube-apiserver's message for an unreachable kubelet.
        text = f"error dialing backend: {error}"
        raise errors.StatusError(500, "", text, None) from error


class KubeletSession:
    """An exec, attach or port-forward session that the apiserver has open with a kubelet."""

    def __init__(
        self, server: Server, kubelet: str, stream: StreamReader, number: int, port: int
    ) -> None:
        self._open = partial(server.open_stream, kubelet)
        self._over = False
        self._kubelet = kubelet
        self._stream = stream
        self._number = number
        self._port = port
        self._ended = SessionEnded(-1, "the kubelet did not report an exit status")

    async def output(self) -> AsyncGenerator[tuple[str, bytes]]:
        """Yield output as (stream, data); raises ``StatusError`` if the kubelet fails."""
        try:
            async for item in self._stream:
                if isinstance(item, SessionOutput):
                    yield item.stream, item.data
                elif isinstance(item, SessionEnded):
                    self._ended = item
        except ActorError as error:
            raise refusal(self._kubelet, error, "the connection to the container") from error

    @property
    def result(self) -> Object:
        """The session's final ``Status``, which includes the exit code if that is not zero.

        It is sent to the client on the error stream.
        """
        code, problem = self._ended.exit_code, self._ended.problem
        if problem and self._port:
            return {
                "status": "Failure",
                "message": f"error forwarding port {self._port}: {problem}",
            }
        if problem:
            text = f"error executing command in container: {problem}"
            return errors.internal(text).status()
        if code == 0:
            return {"metadata": {}, "status": "Success"}
        text = f"command terminated with non-zero exit code: exit status {code}"
        cause = {"reason": "ExitCode", "message": str(code)}
        return {
            "metadata": {},
            "status": "Failure",
            "message": text,
            "reason": "NonZeroExitCode",
            "details": {"causes": [cause]},
        }

    async def write(self, data: bytes) -> None:
        """Write to the process's stdin, and wait until it is read or the session ends."""
        if data:
            await self._say(SessionInput(self._number, Blob(data)))

    async def end_input(self) -> None:
        """Close the process's stdin."""
        await self._say(SessionInput(self._number, Blob(b""), last=True))

    async def resize(self, columns: int, rows: int) -> None:
        """Resize the process's terminal."""
        await self._say(SessionSize(self._number, columns, rows))

    async def _say(self, message: SessionInput | SessionSize) -> None:
        # Drop input after the session has ended; ``output`` reports how it ended.
        if not (self._over or await send_to_session(self._open, message, self._stream)):
            self._over = True
