"""A sans-I/O HTTP/2 connection: it turns received bytes into events, and frames into bytes.

Wraps ``h2`` and adds flow control: data that exceeds the peer's window waits in a per-stream
outbox, trailers wait behind the data, and receive windows reopen as data is consumed. A protocol
error raises ``LinkBroken``; ``data_to_send`` then returns the GOAWAY frame with the reason.
"""

from collections import deque
from collections.abc import Iterable
from functools import lru_cache

from attrs import define, frozen
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.events import (
    ConnectionTerminated,
    DataReceived,
    Event,
    PingAckReceived,
    RemoteSettingsChanged,
    RequestReceived,
    ResponseReceived,
    StreamEnded,
    StreamReset,
    TrailersReceived,
    WindowUpdated,
)
from h2.exceptions import H2Error, NoSuchStreamError, StreamClosedError
from h2.settings import SettingCodes, Settings
from hpack import Decoder, Encoder, HeaderTuple
from hpack.exceptions import HPACKError
from hyperframe.exceptions import HyperframeError
from hyperframe.frame import Frame, GoAwayFrame

from kube_actors.net.grpc.status import Headers

_HARMLESS = frozenset(SettingCodes) - {SettingCodes.HEADER_TABLE_SIZE}
_KEPT_SETTINGS_MAX, _TABLE_BYTES = 64, 4096
_EMPTY_ENCODER = Encoder()
STREAM_WINDOW = 1 << 20
CONNECTION_WINDOW = 16 << 20
OUTPUT_BYTES = 1 << 20
"""Limit on the bytes moved from the outboxes to the output buffer at a time."""
CHUNK_BYTES = 16 << 10
"""Queued data is split into frame-sized chunks, so that taking a frame does not copy the rest."""


class LinkBroken(Exception):
    """The HTTP/2 connection is unusable, usually because the peer violated the protocol."""


@frozen
class HeadersReceived:
    """Event: the headers of a request or a response arrived."""

    stream: int
    headers: Headers


@frozen
class Arrived:
    """Event: data arrived on a stream.

    ``weight`` is how many bytes of the flow-control windows it occupies, until ``Link.consumed``
    releases them.
    """

    stream: int
    data: bytes
    weight: int


@frozen
class Trailed:
    """Event: the trailers that end a call arrived, including ``grpc-status``."""

    stream: int
    headers: Headers


@frozen
class Ended:
    """Event: the peer has finished sending on this stream."""

    stream: int


@frozen
class WasReset:
    """Event: the stream was reset with the HTTP/2 error ``code``."""

    stream: int
    code: int


@frozen
class GoAwayReceived:
    """Event: GOAWAY arrived; the peer will not process streams above ``last_stream``."""

    last_stream: int
    code: int


@frozen
class PingAcknowledged:
    """Event: the peer acknowledged an HTTP/2 PING."""


Happening = (
    HeadersReceived | Arrived | Trailed | Ended | WasReset | GoAwayReceived | PingAcknowledged
)


@define(eq=False)
class _Outbox:
    """The data of one stream that cannot be sent until the peer's flow-control window opens.

    It is followed by ``trailers`` if they are set, or by END_STREAM if ``end`` is true.
    """

    chunks: deque[bytes]
    waiting: int = 0
    trailers: Headers | None = None
    end: bool = False


class _Trimming(Decoder):
    """HPACK decoder that strips the spaces Go's clients send around values.

    ``h2`` would close the connection for them.
    """

    def decode(self, data: bytes, raw: bool = False) -> Iterable[HeaderTuple]:
        return [
            each if each[0].startswith(b":") else HeaderTuple(each[0], each[1].strip(b" \t"))
            for each in super().decode(data, raw=True)
        ]


class _Stateless(Encoder):
    """HPACK encoder without a dynamic table, so that each field's bytes can be cached.

    Searching that table costs more than sending a response's few fields in full.
    """

    def add(self, to_add: tuple[bytes, bytes], sensitive: bool, huffman: bool = False) -> bytes:
        return _encode_field(to_add)


@lru_cache(maxsize=512)
def _encode_field(field: tuple[bytes, bytes]) -> bytes:
    return _EMPTY_ENCODER.add(field, sensitive=True)


class _Draining(H2Connection):
    """Lets open streams finish after a graceful GOAWAY (RFC 9113, 6.8); ``h2`` would end them."""

    def _receive_goaway_frame(self, frame: GoAwayFrame) -> tuple[list[Frame], list[Event]]:
        if frame.error_code != ErrorCodes.NO_ERROR:
            return super()._receive_goaway_frame(frame)
        event = ConnectionTerminated()
        event.error_code, event.last_stream_id = ErrorCodes.NO_ERROR, frame.last_stream_id
        return [], [event]


class Link:
    """The state machine of one end of an HTTP/2 connection, which does no I/O itself.

    ``window`` is each stream's receive window in bytes.
    """

    def __init__(
        self, *, client: bool, streams_max: int = 1000, window: int = STREAM_WINDOW
    ) -> None:
        config = H2Configuration(
            client_side=client,
            header_encoding=None,
            validate_outbound_headers=False,
            normalize_outbound_headers=False,
        )
        self._h2 = _Draining(config) if client else H2Connection(config)
        self._h2.decoder = _Trimming(self._h2.decoder.max_header_list_size)
        if not client:
            self._h2.encoder = _Stateless()
        self._outboxes: dict[int, _Outbox] = {}
        self._kept_settings = 0
        settings: dict[SettingCodes, int] = {
            SettingCodes.INITIAL_WINDOW_SIZE: window,
            SettingCodes.MAX_CONCURRENT_STREAMS: streams_max,
            SettingCodes.MAX_HEADER_LIST_SIZE: 64 << 10,
            SettingCodes.ENABLE_PUSH: 0,
        }
        self._h2.local_settings = Settings(client=client, initial_values=settings)
        self._h2.initiate_connection()
        self._h2.increment_flow_control_window(CONNECTION_WINDOW - 65535)

    # -- receiving

    def receive(self, data: bytes) -> list[Happening]:
        """Process bytes from the peer and return the resulting events. Raises LinkBroken."""
        try:
            events = self._h2.receive_data(data)
        except (H2Error, HPACKError, HyperframeError, ValueError, IndexError) as error:
            # ValueError and IndexError: malformed integers and padding that escape the libraries.
            raise LinkBroken(f"{type(error).__name__}: {error}") from error
        found: list[Happening] = []
        for event in events:
            match event:
                case DataReceived():
                    found.append(Arrived(event.stream_id, event.data, event.flow_controlled_length))
                case RequestReceived() | ResponseReceived():
                    found.append(HeadersReceived(event.stream_id, event.headers))
                case TrailersReceived():
                    found.append(Trailed(event.stream_id, event.headers))
                case StreamEnded():
                    found.append(Ended(event.stream_id))
                case StreamReset():
                    self._outboxes.pop(event.stream_id, None)
                    found.append(WasReset(event.stream_id, int(event.error_code or 0)))
                case ConnectionTerminated():
                    code = int(event.error_code or 0)
                    found.append(GoAwayReceived(event.last_stream_id or 0, code))
                case PingAckReceived():
                    found.append(PingAcknowledged())
                case RemoteSettingsChanged():
                    self._judge_settings(event)
                    self._pump()
                case WindowUpdated():
                    self._pump()
        return found

    def _judge_settings(self, changed: RemoteSettingsChanged) -> None:
        """Bound memory use: ``h2`` keeps every unknown setting, and ``hpack`` every table size."""
        self._kept_settings += sum(code not in _HARMLESS for code in changed.changed_settings)
        if self._kept_settings > _KEPT_SETTINGS_MAX:
            raise LinkBroken("too many settings")
        if self._h2.encoder.header_table_size > _TABLE_BYTES:
            self._h2.encoder.header_table_size = _TABLE_BYTES

    def consumed(self, stream: int, weight: int) -> None:
        """Give back flow-control window to the peer after received data was read.

        ``weight`` is the number of bytes. A closed stream is ignored.
        """
        if weight:
            try:
                self._h2.acknowledge_received_data(weight, stream)
            except StreamClosedError, NoSuchStreamError:
                return

    # -- sending

    def open(self, headers: Headers) -> int:
        """Open a new HTTP/2 stream by sending request headers, and return the stream's ID.

        Raises LinkBroken if no further stream can be opened.
        """
        try:
            stream = self._h2.get_next_available_stream_id()
            self._h2.send_headers(stream, headers)
        except H2Error as error:
            raise LinkBroken(f"{type(error).__name__}: {error}") from error
        return stream

    def headers(self, stream: int, headers: Headers, *, end: bool = False) -> None:
        """Send a HEADERS frame on a stream; do nothing if the stream is already closed."""
        try:
            self._h2.send_headers(stream, headers, end_stream=end)
        except H2Error:
            self._outboxes.pop(stream, None)

    def data(self, stream: int, data: bytes, *, end: bool = False) -> None:
        """Send data on a stream, queueing whatever exceeds the peer's flow-control window."""
        box = self._outboxes.get(stream)
        if box is None:
            try:
                room = min(
                    self._h2.local_flow_control_window(stream),
                    self._h2.max_outbound_frame_size,
                )
                if len(data) <= room:
                    self._h2.send_data(stream, data, end_stream=end)
                    return
            except H2Error:
                return
            box = self._outboxes[stream] = _Outbox(deque())
        box.chunks += [data[at : at + CHUNK_BYTES] for at in range(0, len(data), CHUNK_BYTES)]
        box.waiting += len(data)
        box.end = box.end or end
        self._pump()

    def trailers(self, stream: int, headers: Headers) -> None:
        """End a stream with trailers, which are sent after any data that is still queued."""
        box = self._outboxes.get(stream)
        if box is None:
            self.headers(stream, headers, end=True)
        else:
            box.trailers = headers
            self._pump()

    def reset(self, stream: int, code: ErrorCodes = ErrorCodes.CANCEL) -> None:
        """End a stream at once; nothing happens if it is over."""
        self._outboxes.pop(stream, None)
        try:
            self._h2.reset_stream(stream, code)
        except H2Error:
            return

    def leave(self, stream: int) -> None:
        """Reset a stream that the peer has not closed, so that it no longer counts as open."""
        known = self._h2.streams.get(stream)
        if known is not None and not known.closed:
            self.reset(stream, ErrorCodes.NO_ERROR)

    def ping(self) -> None:
        """Send an HTTP/2 PING (RFC 9113, 6.7). The reply becomes a ``PingAcknowledged`` event."""
        try:
            self._h2.ping(b"alive??\0")
        except H2Error:
            # ``h2`` sends nothing after a GOAWAY. The missing response then ends the connection.
            return

    def close(self, code: ErrorCodes = ErrorCodes.NO_ERROR) -> None:
        """Begin closing the connection by sending a GOAWAY frame."""
        try:
            self._h2.close_connection(code)
        except H2Error:
            return

    def waiting(self, stream: int) -> int:
        """Return how many bytes of a stream are queued because of flow control."""
        box = self._outboxes.get(stream)
        return box.waiting if box is not None else 0

    @property
    def is_backed_up(self) -> bool:
        """True if any stream has data that waits for flow control."""
        return bool(self._outboxes)

    @property
    def streams_left(self) -> bool:
        """True if the peer's concurrency limit allows opening another stream."""
        allowed = self._h2.remote_settings.max_concurrent_streams
        return self._h2.open_outbound_streams < allowed

    def data_to_send(self) -> bytes:
        """Return the bytes to be written next."""
        data = self._h2.data_to_send()
        if self._outboxes:
            self._pump()
        return data

    def _pump(self) -> None:
        """Send queued data as the windows allow, one frame per stream in round-robin order."""
        moved = True
        budget = OUTPUT_BYTES
        while moved and self._outboxes and budget > 0:
            moved = False
            for stream, box in list(self._outboxes.items()):
                sent = self._pump_one(stream, box)
                budget -= sent
                moved = moved or sent > 0

    def _pump_one(self, stream: int, box: _Outbox) -> int:
        sent = 0
        try:
            if box.chunks:
                room = min(
                    self._h2.local_flow_control_window(stream), self._h2.max_outbound_frame_size
                )
                if room <= 0:
                    return 0
                chunk = box.chunks.popleft()
                if len(chunk) > room:
                    box.chunks.appendleft(chunk[room:])
                    chunk = chunk[:room]
                sent = len(chunk)
                box.waiting -= sent
                last = box.end and not box.chunks and box.trailers is None
                self._h2.send_data(stream, chunk, end_stream=last)
                if box.chunks:
                    return sent
                if last:
                    del self._outboxes[stream]
                    return sent
            del self._outboxes[stream]
            if box.trailers is not None:
                self._h2.send_headers(stream, box.trailers, end_stream=True)
            elif box.end:
                self._h2.end_stream(stream)
        except H2Error:
            self._outboxes.pop(stream, None)
        return sent
