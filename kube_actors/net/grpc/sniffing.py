"""Tells HTTP/2 from HTTP/1.1 by a connection's first bytes, so that both can share a port."""

from anyio.abc import ByteStream

_PREFACE = b"PRI "
"""How HTTP/2's preface begins; the method is reserved, so no HTTP/1.1 request has it."""


async def sniff(stream: ByteStream) -> tuple[bool, ByteStream]:
    """Return whether the client speaks HTTP/2, and a stream that starts at its first byte."""
    head = b""
    while len(head) < len(_PREFACE) and _PREFACE.startswith(head):
        head += await stream.receive()
    return head.startswith(_PREFACE), _Replayed(head, stream)


class _Replayed(ByteStream):
    def __init__(self, head: bytes, stream: ByteStream) -> None:
        self._head = head
        self._stream = stream

    async def receive(self, max_bytes: int = 65536) -> bytes:
        if not self._head:
            return await self._stream.receive(max_bytes)
        data, self._head = self._head[:max_bytes], self._head[max_bytes:]
        return data

    async def send(self, item: bytes) -> None:
        await self._stream.send(item)

    async def send_eof(self) -> None:
        # TLS cannot end one direction; the connection below it can.
        await getattr(self._stream, "transport_stream", self._stream).send_eof()

    async def aclose(self) -> None:
        await self._stream.aclose()
