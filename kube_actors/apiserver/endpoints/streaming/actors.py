"""Exec, attach and port-forward sessions for clients that are actors rather than HTTP clients.

They use the same messages as sessions between the apiserver and a kubelet.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress

import anyio
import orjson

from kube_actors.actor import Blob, Delivery
from kube_actors.apiserver.endpoints.streaming.commands import relay_output
from kube_actors.apiserver.request import SessionResponse, StreamingSession
from kube_actors.client import ApiRefused, ApiResponse, SessionOpened, SessionOutput, SessionSize

SendItem = Callable[[object], Awaitable[None]]
"""Sends one message of a stream to the calling actor."""


class ChannelSessions:
    """The exec, attach and port-forward sessions that actors have open on one apiserver.

    Only the actor that opened a session may write to it.
    """

    def __init__(self) -> None:
        self._held: dict[tuple[str, int], StreamingSession] = {}

    async def hold(
        self, answer: SessionResponse, delivery: Delivery, number: int, send: SendItem
    ) -> None:
        """Run a session for the calling actor until it ends or the caller leaves.

        ``send`` gives the caller the session's ID (``number``), then its output, then its final
        ``Status``. Raises ``StatusError``.
        """

        async def tell() -> None:
            with suppress(anyio.BrokenResourceError):
                await send(SessionOpened(number))
                status = await relay_output(
                    talk, lambda name, data: send(SessionOutput(name, Blob(data)))
                )
                await send(ApiResponse(200, Blob(orjson.dumps(status))))
            tasks.cancel_scope.cancel()

        opening = answer.dial(str(answer.ports[0])) if answer.dial else answer.talk
        async with opening as talk, anyio.create_task_group() as tasks:
            self._held[delivery.source, number] = talk
            try:
                tasks.start_soon(tell)
                await delivery.wait_cancelled()
                tasks.cancel_scope.cancel()
            finally:
                del self._held[delivery.source, number]

    async def take(self, delivery: Delivery) -> None:
        """Pass stdin data or a terminal size from an actor's message to that actor's session.

        The message is rejected with a 410 if the session has ended.
        """
        message, writer = delivery.message, delivery.open()
        talk = self._held.get((delivery.source, message.session))
        if talk and isinstance(message, SessionSize):
            await talk.resize(message.columns & 0xFFFF, message.rows & 0xFFFF)
        elif talk:
            await talk.write(message.data)
            if message.last:
                await talk.end_input()
        writer.close(None if talk else ApiRefused(410, Blob(b"")))
