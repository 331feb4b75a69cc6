"""HTTP Upgrade (RFC 9110, 7.8) to protocols other than WebSocket, as our own ASGI extension.

The ASGI scope has an extension named ``upgrade``, whose key ``to`` is the requested protocol. The
request is an ordinary one until the application sends an ``upgrade.accept`` message with
``headers``. After that, ``upgrade.send`` and ``upgrade.receive`` messages carry raw ``bytes``,
until ``http.disconnect``.
"""

from typing import TYPE_CHECKING

import anyio

from kube_actors.apiserver.asgi_types import Message
from kube_actors.apiserver.http.exchange import Exchange
from kube_actors.apiserver.http.parsing import Incoming

if TYPE_CHECKING:
    from kube_actors.apiserver.http.websocket import Wire

_HEAD = b"HTTP/1.1 101 Switching Protocols\r\nconnection: Upgrade\r\n"


class Upgrade:
    """A request to upgrade to a protocol other than WebSocket, as ASGI's ``receive`` and ``send``.

    The connection closes afterwards, whether or not the upgrade is accepted.
    """

    def __init__(self, wire: "Wire", request: Incoming) -> None:
        self._wire = wire
        self._plain = Exchange(wire, request)
        self._early = request.following
        self._writing = anyio.Lock(fast_acquire=True)
        self.accepted = False

    @property
    def finished(self) -> bool:
        """True if a normal HTTP response was sent instead of upgrading."""
        return self._plain.finished

    async def receive(self) -> Message:
        """ASGI ``receive``: HTTP messages before the upgrade is accepted, raw bytes after."""
        if not self.accepted:
            return await self._plain.receive()
        data, self._early = self._early or await self._wire.take(), b""
        return {"type": "upgrade.receive", "bytes": data} if data else {"type": "http.disconnect"}

    async def send(self, message: Message) -> None:
        """ASGI ``send``: accept, send raw bytes, or respond as HTTP; raises ``ClientGone``."""
        if message["type"] == "upgrade.accept":
            self.accepted = self._wire.started = True
            lines = b"".join(b"%s: %s\r\n" % each for each in message["headers"])
            await self._wire.put(_HEAD + lines + b"\r\n")
        elif message["type"] == "upgrade.send":
            async with self._writing:
                await self._wire.put(message["bytes"])
        else:
            await self._plain.send(message)

    async def part(self) -> None:
        """Read and discard input until the client closes the upgraded connection.

        Closing a socket that has unread data could make the client lose what was sent to it.
        """
        while self.accepted and await self._wire.take():
            pass
