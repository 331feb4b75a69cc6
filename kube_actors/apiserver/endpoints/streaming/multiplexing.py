"""Stream multiplexing on an upgraded connection: numbered WebSocket channels, or SPDY streams."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from operator import add

import anyio

from kube_actors.apiserver.endpoints.streaming.connection import Substream, UpgradedConnection
from kube_actors.client.streaming import spdy

STREAMS_MAX = 512
OPENING_S = 30.0
"""How long a client may take to open all streams of a session, as in the kubelet."""
_CLOSE = 255


class Channels:
    """The numbered channels of an exec or port-forward WebSocket.

    Each message starts with its channel number, and protocol version 5 can close a single channel.
    ``harmless`` is the number of a channel on which the client ignores empty messages; they are
    sent there to detect a disconnect.
    """

    def __init__(self, line: UpgradedConnection, count: int, harmless: int) -> None:
        self._line, self._nothing = line, bytes((harmless,))
        self.lanes = [Substream(line, partial(add, bytes((number,)))) for number in range(count)]

    async def listen(self) -> None:
        """Route the client's messages to their channels, until cancelled."""
        while True:
            message = await self._line.receive_message(self._nothing)
            if len(message) == 2 and message[0] == _CLOSE and message[1] < len(self.lanes):
                self.lanes[message[1]].put(b"", last=True)
            elif message and message[0] < len(self.lanes):
                self.lanes[message[0]].put(message[1:])
            await self._line.took()


class Stream(Substream):
    """A SPDY stream that the client opened for exec, attach or port-forward.

    If the client resets it, the cancel scope ``kept`` is cancelled.
    """

    def __init__(self, line: UpgradedConnection, opened: spdy.Opened) -> None:
        super().__init__(line, partial(spdy.data_frame, opened.stream))
        self.number, self.headers = opened.stream, opened.headers
        self.role = opened.headers.get("streamtype", "")
        self.kept = anyio.CancelScope()


class Streams:
    """The streams of one SPDY connection, at most ``STREAMS_MAX`` at a time."""

    def __init__(self, line: UpgradedConnection) -> None:
        self._line = line
        self._framer = spdy.Framer()
        self._open: dict[int, Stream] = {}

    async def listen(self, accepted: Callable[[Stream], None]) -> None:
        """Accept streams and route data to them, until cancelled; a protocol error disconnects."""
        with suppress(spdy.SpdyProtocolError):
            while True:
                for event in self._framer.feed(await self._line.receive_message(spdy.NO_SETTINGS)):
                    await self._follow(event, accepted)
                    await self._line.took(costly=not isinstance(event, spdy.Data))
        await self._line.hang_up()

    async def _follow(self, event: spdy.Event | None, accepted: Callable[[Stream], None]) -> None:
        match event:
            case spdy.Data(number) if number in self._open:
                self._open[number].put(event.data, last=event.last)
            case spdy.Opened(number) if number in self._open or len(self._open) >= STREAMS_MAX:
                await self._line.send_messages(spdy.refusal_frame(number))
            case spdy.Opened(number):
                stream = self._open[number] = Stream(self._line, event)
                await self._line.send_messages(self._framer.reply(number))
                accepted(stream)
            case spdy.Reset(number) if number in self._open:
                self._open[number].deafen()
                self._open[number].kept.cancel()
            case spdy.Pinged(answer):
                await self._line.send_messages(answer)

    async def end(self, *streams: Stream, after: Sequence[bytes] = ()) -> None:
        """Close SPDY streams and stop tracking them.

        ``after`` holds frames to send before the closing ones, in the same write.
        """
        for stream in streams:
            self._open.pop(stream.number).deafen()
        ends = b"".join(spdy.data_frame(each.number, b"", last=True) for each in streams)
        await self._line.send_messages(*after, ends)
