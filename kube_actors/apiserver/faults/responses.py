"""Loses, cuts or slows a response as injected faults demand, over HTTP and for actors alike."""

import math
from collections.abc import Awaitable, Callable, Sequence
from types import TracebackType
from typing import Literal, NoReturn

import anyio

from kube_actors.apiserver.asgi_types import Message, Scope, Send
from kube_actors.apiserver.faults.rule_set import ActiveRule
from kube_actors.apiserver.http import HALF_A_HEAD

INJECTED = "a fault was injected here"
_SILENCE_S = 1.0
"""How long a cut waits for a stream's first bytes. A followed log may never have any."""


class ResponseFaults:
    """The faults of one response. Send it inside ``with``, and announce its head and its body.

    A cut cancels the block, which then raises ``ConnectionAbortedError``. Raising it from ``send``
    would not do: streaming handlers take an ``OSError`` there for a client that has left.

    Attributes:
        cut: Where the connection breaks: before the response, in its head or in its body.
        slow: The rule that delays the second half of the body, or of a stream's first chunk.
        delay_s: How long the whole response is withheld.
    """

    def __init__(self) -> None:
        self.cut: Literal["", "before", "head", "body"] = ""
        self.slow: ActiveRule | None = None
        self.delay_s = 0.0
        self._scope = anyio.CancelScope()
        self._in_order = anyio.Lock(fast_acquire=True)

    def __enter__(self) -> None:
        self._scope.__enter__()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if self._scope.__exit__(kind, error, traceback) or (self.cut and error is None):
            raise ConnectionAbortedError(INJECTED) from None

    async def abort(self) -> NoReturn:
        """Break the connection now."""
        self._scope.cancel()
        await anyio.lowlevel.checkpoint()
        raise ConnectionAbortedError(INJECTED)

    def delay(self, seconds: float) -> None:
        """Withhold the whole response, so that even a client which ignores the body waits."""
        self.delay_s = seconds

    async def head(self) -> None:
        """Call this before the status and headers are sent."""
        if delay_s := self.delay_s:
            self.delay_s = 0.0
            await anyio.sleep(delay_s)
        if self.cut == "body":
            self._scope.deadline = anyio.current_time() + _SILENCE_S
        elif self.cut:
            await self.abort()

    async def body(
        self, data: bytes = b"", send: Callable[[bytes], Awaitable[None]] | None = None
    ) -> bytes:
        """Call this before each chunk and before the end; return what is left of ``data`` to send.

        A fault first sends half of the chunk through ``send``. Leave out both arguments for a
        message that cannot be split.
        """
        # A session has several senders, and none may overtake the one that is delayed.
        async with self._in_order:
            if not (self.cut or self.slow):
                return data
            await self.head()
            self._scope.deadline = math.inf
            if send is not None:
                await send(data[: len(data) // 2])
            if (slow := self.slow) is not None:
                self.slow = None
                await slow.hold()
            if self.cut:
                await self.abort()
            return data[len(data) // 2 :]

    async def send_asgi(self, scope: Scope, send: Send, message: Message) -> None:
        """Send an ASGI message of a response, a WebSocket or an upgraded connection."""

        async def send_part(part: bytes) -> None:
            await send({**message, "body": part, "more_body": True})

        match message["type"]:
            case "http.response.start":
                if self.cut == "head" and scope["type"] == "http":
                    await send(message)
                    # Other ASGI servers reject this type, and close after the headers.
                    await send({"type": HALF_A_HEAD})
                elif self.cut and not _has_body(scope["method"], message):
                    # The head alone would be a complete response.
                    await self.abort()
                await self.head()
            case "websocket.accept" | "upgrade.accept":
                await self.head()
            case "http.response.body":
                if message.get("body") or not message.get("more_body"):
                    rest = await self.body(message.get("body", b""), send_part)
                    message = {**message, "body": rest}
            case _:
                await self.body()
        await send(message)


def _has_body(method: str, start: Message) -> bool:
    headers: Sequence[tuple[bytes, bytes]] = start["headers"]
    is_empty = any(name.lower() == b"content-length" and value == b"0" for name, value in headers)
    return method != "HEAD" and start["status"] not in (204, 304) and not is_empty
