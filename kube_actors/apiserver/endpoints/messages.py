"""Watches and logs over a WebSocket, as fabric8 and browsers request them.

Each event is one message: text, or binary without the length prefix for protobuf. A log begins with
an empty message. Source: apiserver's ``handlers/watch.go``, and ``wsstream``.
"""

from base64 import b64encode, urlsafe_b64decode
from collections.abc import Iterator
from typing import Any

from kube_actors.apiserver.asgi_types import Message, Send
from kube_actors.apiserver.endpoints.streaming.connection import MESSAGE_BYTES_MAX
from kube_actors.apiserver.http import ONE_WAY
from kube_actors.apiserver.request import JSON, AnyAnswer, StreamResponse, WatchResponse

_PROTOCOLS = b"sec-websocket-protocol"
_BASE64 = "base64.binary.k8s.io"
_BEARER = "base64url.bearer.authorization.k8s.io."


def offered_token(scope: dict[str, Any]) -> str | None:
    """Return the bearer token that a client sent as a WebSocket subprotocol, as browsers do.

    Return None if there is none, and "" if it is malformed.
    """
    for each in scope.get("subprotocols", ()):
        if each.startswith(_BEARER):
            try:
                return urlsafe_b64decode(each.removeprefix(_BEARER) + "==").decode()
            except ValueError:
                return ""
    return None


def without_token(scope: dict[str, Any]) -> list[tuple[bytes, bytes]]:
    """Return a WebSocket's headers without the bearer token subprotocol, for proxying."""
    others = ", ".join(e for e in scope.get("subprotocols", ()) if not e.startswith(_BEARER))
    headers = [each for each in scope["headers"] if each[0] != _PROTOCOLS]
    return [*headers, (_PROTOCOLS, others.encode("latin-1"))] if others else headers


def as_messages(scope: dict[str, Any], answer: AnyAnswer, send: Send) -> Send:
    """Wrap ASGI's ``send`` so that a watch or log response goes out as WebSocket messages.

    An error response is still sent as plain HTTP.
    """
    if scope["type"] != "websocket" or not isinstance(answer, WatchResponse | StreamResponse):
        return send
    known = (each for each in scope.get("subprotocols", ()) if each.endswith("binary.k8s.io"))
    protocol, accepted = next(known, None), False

    def parts(body: bytes) -> Iterator[Message]:
        if isinstance(answer, StreamResponse):
            as_text = protocol == _BASE64
            size = MESSAGE_BYTES_MAX // 4 * 3 if as_text else MESSAGE_BYTES_MAX
            for at in range(0, len(body) or 1, size):
                piece = body[at : at + size]
                yield {"text": b64encode(piece).decode()} if as_text else {"bytes": piece}
        elif answer.content_type == JSON:
            # Drop an event truncated by an injected fault: messages are never partial.
            yield from ({"text": f"{line.decode()}\n"} for line in body.split(b"\n")[:-1])
        else:
            while (end := 4 + int.from_bytes(body[:4])) <= len(body):
                yield {"bytes": body[4:end]}
                body = body[end:]

    async def send_message(message: Message) -> None:
        nonlocal accepted
        if begins := message.get("status") == 200:
            accepted = True
            await send({"type": "websocket.accept", "subprotocol": protocol, ONE_WAY: True})
        if not accepted:
            await send(message)
            return
        body = message.get("body", b"")
        for part in parts(body) if body or begins else ():
            await send({"type": "websocket.send", **part})
        if not begins and not message.get("more_body"):
            await send({"type": "websocket.close"})

    return send_message
