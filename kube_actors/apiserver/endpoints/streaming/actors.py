"""Exec, attach and port-forward sessions over the actor channel, using the kubelet's messages."""

from contextlib import suppress

import anyio
import orjson

from kube_actors.actor import Blob, Delivery
from kube_actors.apiserver.endpoints.streaming.commands import told
from kube_actors.apiserver.request import SessionResponse, StreamingSession
from kube_actors.client import ApiRefused, ApiResponse, SessionOpened, SessionOutput, SessionSize


class ChannelSessions:
    """One apiserver's channel sessions; only the actor that opened one may write to it."""

    def __init__(self) -> None:
        self._held: dict[tuple[str, int], StreamingSession] = {}

    async def hold(self, answer: SessionResponse, delivery: Delivery, number: int) -> None:
        """Send the session's ``number``, output and final ``Status``. Raises ``StatusError``."""

        async def tell() -> None:
            writer = delivery.open()
            with suppress(anyio.BrokenResourceError):
                await writer.send(SessionOpened(number))
                status = await told(
                    talk, lambda name, data: writer.send(SessionOutput(name, Blob(data)))
                )
                await writer.send(ApiResponse(200, Blob(orjson.dumps(status))))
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
        """Forward a ``SessionInput`` or ``SessionSize``; reject it if the session has ended."""
        said, writer = delivery.message, delivery.open()
        talk = self._held.get((delivery.source, said.session))
        if talk and isinstance(said, SessionSize):
            await talk.resize(said.columns & 0xFFFF, said.rows & 0xFFFF)
        elif talk:
            await talk.write(said.data)
            if said.last:
                await talk.end_input()
        writer.close(None if talk else ApiRefused(410, Blob(b"")))
