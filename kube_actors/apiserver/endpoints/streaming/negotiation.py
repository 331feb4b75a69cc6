"""Negotiate the streaming protocol with a client, and run the upgraded connection."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial

import anyio
from anyio.abc import TaskGroup

from kube_actors.api import errors
from kube_actors.apiserver.asgi_types import Receive, Scope, Send
from kube_actors.apiserver.endpoints.streaming import commands, ports
from kube_actors.apiserver.endpoints.streaming.connection import UpgradedConnection
from kube_actors.apiserver.request import SessionResponse, StreamingSession

_V4, _V5, _PORTS = "v4.channel.k8s.io", "v5.channel.k8s.io", "portforward.k8s.io"
_SPDY = "SPDY/3.1"
_VERSIONS = b"x-stream-protocol-version"
_Spoken = dict[
    str,
    dict[
        str,
        Callable[
            [UpgradedConnection, TaskGroup, SessionResponse, StreamingSession], Awaitable[None]
        ],
    ],
]
_OF_COMMANDS: _Spoken = {
    "websocket": {
        _V5: commands.by_channels,
        _V4: commands.by_channels,
        "channel.k8s.io": partial(commands.by_channels, in_words=True),
    },
    "upgrade": {_V4: commands.by_streams},
}
_OF_PORTS: _Spoken = {
    "websocket": {
        f"{_SPDY}+{_PORTS}": ports.by_streams,
        _V4: ports.by_channels,
        "": ports.by_channels,
    },
    "upgrade": {_PORTS: ports.by_streams},
}


async def hold(answer: SessionResponse, scope: Scope, receive: Receive, send: Send) -> None:
    """Accept an upgrade and relay between the client and the pod until either side ends.

    Raises ``StatusError`` only before the upgrade is accepted.
    """
    kind, offered = _offer(scope)
    if not kind:
        async with answer.look:
            raise errors.bad_request("Upgrade request required")
    spoken = (_OF_PORTS if answer.dial else _OF_COMMANDS)[kind]
    protocol = next((each for each in spoken if each in (offered or [""])), None)
    if protocol is None:
        text = f"unable to upgrade: the client supports {offered}, the server {list(spoken)}"
        raise errors.bad_request(text)
    if spoken[protocol] is ports.by_channels and not answer.ports:
        raise errors.bad_request('query parameter "ports" is required')
    headers = [(name.encode(), value.encode()) for name, value in answer.headers]
    if kind == "upgrade":
        headers += [(b"upgrade", _SPDY.encode()), (_VERSIONS, protocol.encode())]
    accept = {"type": f"{kind}.accept", "subprotocol": protocol or None, "headers": headers}
    with suppress(OSError):
        async with answer.talk as talk:
            await send(accept)
            async with anyio.create_task_group() as tasks:
                line = UpgradedConnection(kind, receive, send, tasks.cancel_scope)
                await spoken[protocol](line, tasks, answer, talk)
                tasks.cancel_scope.cancel()
            if kind == "websocket":
                await send({"type": "websocket.close", "code": 1000})


def _offer(scope: Scope) -> tuple[str, list[str]]:
    if scope.get("subprotocols") is not None:
        return "websocket", scope["subprotocols"]
    if (scope.get("extensions") or {}).get("upgrade", {}).get("to") != _SPDY.lower():
        return "", []
    versions = b",".join(value for name, value in scope["headers"] if name == _VERSIONS)
    return "upgrade", versions.decode("latin-1").replace(",", " ").split()
