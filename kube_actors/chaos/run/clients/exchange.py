"""One HTTP/1.1 request and its response, on a connection that is used once."""

from typing import Final

import anyio
import h11
from anyio.abc import ByteStream

from kube_actors.chaos.plan import VALUE, Request

_BODY_BYTES_MAX: Final = 64 << 20


class Exchange:
    """One HTTP request of ``--requests``, with ``$VALUE`` filled in, and its response.

    ``status`` and ``body`` hold as much of the response as has arrived.
    """

    def __init__(self, request: Request, value: str) -> None:
        self._request, self._value = request, value
        self.status, self.body = 0, bytearray()

    async def talk(self, stream: ByteStream) -> str:
        """Send the HTTP request and read the response; return why that failed, or ""."""
        connection = h11.Connection(h11.CLIENT)
        await stream.send(self._encode(connection))
        while len(self.body) <= _BODY_BYTES_MAX:
            try:
                event = connection.next_event()
            except h11.RemoteProtocolError:
                return "got an incomplete response" if self.status else "got no HTTP response"
            if event is h11.NEED_DATA:
                connection.receive_data(await self._receive(stream))
            elif isinstance(event, h11.Response):
                self.status = event.status_code
            elif isinstance(event, h11.Data):
                self.body += event.data
            elif not isinstance(event, h11.InformationalResponse):
                return ""
        return f"got a response of more than {_BODY_BYTES_MAX >> 20} MiB"

    async def _receive(self, stream: ByteStream) -> bytes:
        try:
            return await stream.receive()
        except anyio.EndOfStream:
            if not self.status:
                raise
            return b""  # A body without a length ends with its connection.

    def _encode(self, connection: h11.Connection) -> bytes:
        request, value = self._request, self._value
        body = request.body.replace(VALUE, value).encode()
        headers = [(name, text.replace(VALUE, value)) for name, text in request.headers.items()]
        headers += [("content-length", str(len(body))), ("connection", "close")]
        path = request.target.path.replace(VALUE, value)
        head = h11.Request(method=request.method, target=path, headers=headers)
        return connection.send(head) + body
