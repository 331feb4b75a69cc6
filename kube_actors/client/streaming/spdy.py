"""SPDY/3.1 framing, as far as Kubernetes' clients and servers use it. No I/O.

Source: "SPDY Protocol, Draft 3.1", section 2. Those clients use neither flow control nor settings.
"""

import struct
import zlib
from collections.abc import Iterator, Mapping

from attrs import field

from kube_actors._base.frozen import frozen

CONTROL_BYTES_MAX = 16 << 10
"""Size limit of a control frame, and of its decompressed headers."""

_WORDS = (
    b"options,head,post,put,delete,trace,accept,accept-charset,accept-encoding,accept-language,acc"
    b"ept-ranges,age,allow,authorization,cache-control,connection,content-base,content-encoding,co"
    b"ntent-language,content-length,content-location,content-md5,content-range,content-type,date,e"
    b"tag,expect,expires,from,host,if-match,if-modified-since,if-none-match,if-range,if-unmodified"
    b"-since,last-modified,location,max-forwards,pragma,proxy-authenticate,proxy-authorization,ran"
    b"ge,referer,retry-after,server,te,trailer,transfer-encoding,upgrade,user-agent,vary,via,warni"
    b"ng,www-authenticate,method,get,status,200 OK,version,HTTP/1.1,url,public,set-cookie,keep-ali"
    b"ve,origin"
)
_PHRASES = (
    b"10010120120220520630030230330430530630740240540640740840941041141241341441541641750250450520"
    b"3 Non-Authoritative Information204 No Content301 Moved Permanently400 Bad Request401 Unautho"
    b"rized403 Forbidden404 Not Found500 Internal Server Error501 Not Implemented503 Service Unava"
    b"ilableJan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec 00:00:00 Mon, Tue, Wed, Thu, Fri, Sat"
    b", Sun, GMTchunked,text/html,image/png,image/jpg,image/gif,application/xml,application/xhtml+"
    b"xml,text/plain,text/javascript,publicprivatemax-age=gzip,deflate,sdchcharset=utf-8charset=is"
    b"o-8859-1,utf-,*,enq=0."
)
DICTIONARY = b"".join(len(word).to_bytes(4) + word for word in _WORDS.split(b",")) + _PHRASES
"""What both ends prime zlib with (section 2.6.10.1)."""

_HEAD = struct.Struct("!II")
_CONTROL, _VERSION_3 = 0x8000_0000, 0x8003_0000
_SYN_STREAM, _SYN_REPLY, _RST_STREAM, _SETTINGS, _PING, _HEADERS = 1, 2, 3, 4, 6, 8
_FIN, _REFUSED_STREAM = 1 << 24, 3
NO_SETTINGS = _HEAD.pack(_VERSION_3 | _SETTINGS, 4) + bytes(4)
"""A frame that changes nothing and is not answered."""
PING = _HEAD.pack(_VERSION_3 | _PING, 4) + (1).to_bytes(4)
"""A client's ping, which the server sends back unchanged."""


class SpdyProtocolError(ValueError):
    """The data is not a valid SPDY frame, so the rest of the connection cannot be parsed."""


@frozen
class Opened:
    """SYN_STREAM: the client opens a stream. Header names are in lower case."""

    stream: int
    headers: dict[str, str]


@frozen
class Accepted:
    """SYN_REPLY: the server accepts a stream."""

    stream: int


@frozen
class Data:
    """Payload received on a SPDY stream, which may be only part of a data frame.

    ``last`` is True if the peer has closed its side of the stream.
    """

    stream: int
    data: bytes = field(repr=False)
    last: bool


@frozen
class Reset:
    """RST_STREAM: the peer aborts a stream."""

    stream: int


@frozen
class Pinged:
    """A SPDY PING frame was received; ``answer`` is the encoded reply to send back."""

    answer: bytes = field(repr=False)


Event = Opened | Accepted | Data | Reset | Pinged


class Framer:
    """SPDY encoder and decoder. One per connection, since header compression spans frames."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._inflater = zlib.decompressobj(zdict=DICTIONARY)
        self._deflater = zlib.compressobj(memLevel=1, zdict=DICTIONARY)

    def feed(self, data: bytes) -> Iterator[Event | None]:
        """Parse bytes and yield events, None for an ignored frame; raises ``SpdyProtocolError``."""
        buffer = self._buffer
        buffer += data
        while len(buffer) >= _HEAD.size:
            first, second = _HEAD.unpack_from(buffer)
            length, last = second & (_FIN - 1), bool(second & _FIN)
            if first & _CONTROL and (first >> 16 != _VERSION_3 >> 16 or length > CONTROL_BYTES_MAX):
                raise SpdyProtocolError(f"invalid control frame {first:#x} of {length} bytes")
            body = bytes(buffer[_HEAD.size : _HEAD.size + length])
            if len(body) < length:
                if body and not first & _CONTROL:
                    # A frame may have 16 MB: what is missing becomes a frame of its own.
                    buffer[:] = _HEAD.pack(first, second - len(body))
                    yield Data(first, body, False)
                return
            del buffer[: _HEAD.size + length]
            if not first & _CONTROL:
                yield Data(first, body, last)
                continue
            yield (event := self._control(first & 0xFFFF, body))
            if last and isinstance(event, Opened):
                yield Data(event.stream, b"", True)

    def _control(self, kind: int, body: bytes) -> Event | None:
        stream = int.from_bytes(body[:4]) & ~_CONTROL
        if kind == _SYN_STREAM:
            return Opened(stream, self._headers(body[10:]))
        if kind in (_SYN_REPLY, _HEADERS):
            # Later headers may refer to these.
            self._headers(body[4:])
            return Accepted(stream) if kind == _SYN_REPLY else None
        if kind == _PING:
            return Pinged(_control_frame(_PING, body[:4]))
        return Reset(stream) if kind == _RST_STREAM else None

    def _headers(self, packed: bytes) -> dict[str, str]:
        try:
            block = self._inflater.decompress(packed, CONTROL_BYTES_MAX)
        except zlib.error as error:
            raise SpdyProtocolError(f"headers: {error}") from None
        texts, at = [], 4
        while at < len(block):
            begin, at = at + 4, at + 4 + int.from_bytes(block[at : at + 4])
            texts.append(block[begin:at].decode("latin-1"))
        whole = at == len(block) < CONTROL_BYTES_MAX and not self._inflater.eof
        if not whole or len(texts) != 2 * int.from_bytes(block[:4]):
            raise SpdyProtocolError("the headers are too long or have the wrong length")
        return {name.lower(): value for name, value in zip(texts[::2], texts[1::2], strict=True)}

    def reply(self, stream: int) -> bytes:
        """Encode the SYN_REPLY frame that accepts a stream.

        Frames must be sent in the order in which they were encoded, because they share the state of
        header compression.
        """
        return _control_frame(_SYN_REPLY, stream.to_bytes(4) + self._packed({}))

    def open(self, stream: int, headers: Mapping[str, str]) -> bytes:
        """Encode the SYN_STREAM frame that opens a stream; a client's stream IDs are odd.

        Frames must be sent in the order in which they were encoded.
        """
        return _control_frame(_SYN_STREAM, stream.to_bytes(4) + bytes(6) + self._packed(headers))

    def _packed(self, headers: Mapping[str, str]) -> bytes:
        texts = (each.encode("latin-1") for pair in headers.items() for each in pair)
        block = len(headers).to_bytes(4) + b"".join(len(each).to_bytes(4) + each for each in texts)
        return self._deflater.compress(block) + self._deflater.flush(zlib.Z_SYNC_FLUSH)


def data_frame(stream: int, data: bytes, *, last: bool = False) -> bytes:
    """Encode a SPDY data frame of less than 16 MB; ``last`` half-closes the stream (FIN)."""
    return _HEAD.pack(stream, len(data) | (_FIN if last else 0)) + data


def refusal_frame(stream: int) -> bytes:
    """Encode a RST_STREAM with REFUSED_STREAM."""
    return _control_frame(_RST_STREAM, _HEAD.pack(stream, _REFUSED_STREAM))


def _control_frame(kind: int, body: bytes) -> bytes:
    return _HEAD.pack(_VERSION_3 | kind, len(body)) + body
