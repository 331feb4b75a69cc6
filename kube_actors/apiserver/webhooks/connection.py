"""One connection to a webhook: HTTP/1.1 over TLS, one request after the other."""

import ssl

import anyio
import httptools
from anyio.abc import ByteStream, SocketAttribute
from anyio.streams.tls import TLSStream

from kube_actors.host import is_readable
from kube_actors.network import connect_tcp

_CLOSE_S = 1.0


class Unanswered(Exception):
    """The peer closed a connection that was kept, before it said a word: it may be asked again."""


class TooLong(Exception):
    """The answer is larger than it may be."""


class MalformedAnswer(Exception):
    """What came is no HTTP; the text says what is wrong."""


class Reply:
    """An answer as it comes in; its methods are httptools' callbacks."""

    def __init__(self, bytes_max: int) -> None:
        self.parser: httptools.HttpResponseParser | None = httptools.HttpResponseParser(self)
        self.status = 0
        self.complete = False
        self.keeps_alive = False
        self.media_type = b""
        self.location = ""
        self._has_length = False
        self._chunks: list[bytes] = []
        self._left = bytes_max

    def on_header(self, name: bytes, value: bytes) -> None:
        """Note what the body is, whether its end is told, and where to ask instead."""
        name = name.lower()
        if name == b"content-type":
            self.media_type = value.partition(b";")[0].strip().lower()
        elif name == b"location":
            self.location = value.decode("latin-1")
        elif name in (b"content-length", b"transfer-encoding"):
            self._has_length = True

    def on_headers_complete(self) -> None:
        """Ask whether the connection stays: the parser forgets it with the answer's end."""
        assert self.parser is not None
        self.status = self.parser.get_status_code()
        self.keeps_alive = self.parser.should_keep_alive()

    def feed(self, data: bytes) -> None:
        """Take in what came; raises ``TooLong`` and ``MalformedAnswer``."""
        assert self.parser is not None
        try:
            self.parser.feed_data(data)
        except httptools.HttpParserError as error:
            if isinstance(error.__context__, TooLong):
                raise error.__context__ from None
            raise MalformedAnswer(str(error)) from None

    def on_body(self, body: bytes) -> None:
        """Gather a piece of the body; raises ``TooLong``."""
        self._left -= len(body)
        if self._left < 0:
            raise TooLong
        self._chunks.append(body)

    def on_message_complete(self) -> None:
        """Mark the answer as whole."""
        self.complete = True

    def ends(self) -> bool:
        """Whether the answer is whole now that the peer has closed, as HTTP/1.0 ends one."""
        if self.status and not self._has_length:
            self.complete = True
        return self.complete

    @property
    def body(self) -> bytes:
        """All that came."""
        return b"".join(self._chunks)


class Connection:
    """``used`` says that it has served before; ``idle_since_s`` when it was given back."""

    def __init__(self, stream: ByteStream) -> None:
        self._stream = stream
        self._socket = stream.extra(SocketAttribute.raw_socket)
        self.used = False
        self.reusable = False
        self.idle_since_s = 0.0

    @classmethod
    async def open(cls, host: str, port: int, name: str, context: ssl.SSLContext) -> "Connection":
        """Connect to ``host`` and verify that it is ``name``; raises OSError and anyio's errors."""
        plain = await connect_tcp(host, port)
        stream: TLSStream | None = None
        try:
            stream = await TLSStream.wrap(
                plain, hostname=name, ssl_context=context, standard_compatible=False
            )
        finally:
            if stream is None:
                with anyio.CancelScope(shield=True):
                    await anyio.aclose_forcefully(plain)
        return cls(stream)

    async def ask(self, request: bytes, bytes_max: int) -> Reply:
        """Send a whole request, return the answer.

        Raises ``Unanswered``, ``TooLong``, ``MalformedAnswer``, OSError and anyio's errors; only
        after an answer that lets it the connection is ``reusable``.
        """
        reused, self.used, self.reusable = self.used, True, False
        reply = Reply(bytes_max)
        begun = False
        try:
            await self._stream.send(request)
            while not reply.complete:
                try:
                    data = await self._stream.receive()
                except anyio.EndOfStream:
                    if reply.ends():
                        return reply
                    raise
                begun = True
                reply.feed(data)
        except (anyio.EndOfStream, anyio.BrokenResourceError):
            if reused and not begun:
                raise Unanswered from None
            raise
        finally:
            # They hold each other.
            reply.parser = None
        self.reusable = reply.keeps_alive
        return reply

    def is_stale(self) -> bool:
        """Whether the peer has closed it, or said what nobody asked, while it was idle."""
        return is_readable(self._socket.fileno())

    async def close(self) -> None:
        """Close at once: nobody waits for the peer's farewell."""
        with anyio.CancelScope(shield=True):
            await anyio.aclose_forcefully(self._stream)
