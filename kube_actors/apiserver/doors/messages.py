"""Watches and logs for who asks over a WebSocket, as fabric8 and browsers do.

An event is a message: text, or for protobuf bytes without their length. A log begins with an empty
message. Source: apiserver's ``handlers/watch.go``, and ``wsstream``.
"""

from base64 import b64encode
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from kube_actors.apiserver.request import JSON, AnyAnswer, StreamAnswer, WatchAnswer

Message = dict[str, Any]
Send = Callable[[Message], Awaitable[None]]

_BASE64 = "base64.binary.k8s.io"


def as_messages(scope: dict[str, Any], answer: AnyAnswer, send: Send) -> Send:
    """Return what takes ``answer`` as a response of HTTP; a refusal stays one."""
    if scope["type"] != "websocket" or not isinstance(answer, WatchAnswer | StreamAnswer):
        return send
    known = (each for each in scope.get("subprotocols", ()) if each.endswith("binary.k8s.io"))
    protocol, accepted = next(known, None), False

    def parts(body: bytes) -> Iterator[Message]:
        if isinstance(answer, StreamAnswer):
            yield {"text": b64encode(body).decode()} if protocol == _BASE64 else {"bytes": body}
        elif answer.content_type == JSON:
            yield from ({"text": line.decode(errors="replace")} for line in body.splitlines(True))
        else:
            while body:
                end = 4 + int.from_bytes(body[:4])
                yield {"bytes": body[4:end]}
                body = body[end:]

    async def say(message: Message) -> None:
        nonlocal accepted
        if begins := message.get("status") == 200:
            accepted = True
            await send({"type": "websocket.accept", "subprotocol": protocol})
        if not accepted:
            await send(message)
            return
        body = message.get("body", b"")
        for part in parts(body) if body or begins else ():
            await send({"type": "websocket.send", **part})
        if not begins and not message.get("more_body"):
            await send({"type": "websocket.close"})

    return say
