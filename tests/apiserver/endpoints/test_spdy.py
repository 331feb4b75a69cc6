"""SPDY as no good client sends it: cut anywhere, damaged, inflating, faster than it is read."""

import struct
import zlib
from contextlib import suppress
from itertools import count
from typing import Any

import anyio
import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.apiserver.endpoints.streaming.connection import (
    AHEAD_BYTES_MAX,
    STALLED_S,
    UpgradedConnection,
)
from kube_actors.apiserver.endpoints.streaming.multiplexing import Channels, Stream, Streams
from kube_actors.client.streaming import spdy


def opening(value: bytes = b"data") -> bytes:
    deflater = zlib.compressobj(zdict=spdy.DICTIONARY)
    block = struct.pack("!II10sI", 1, 10, b"streamType", len(value)) + value
    packed = deflater.compress(block) + deflater.flush(zlib.Z_SYNC_FLUSH)
    return struct.pack("!HHIIIH", 0x8003, 1, 10 + len(packed), 1, 0, 0) + packed


@given(st.binary(), st.integers(1, 40))
def test_frames_say_the_same_however_they_are_cut(data: bytes, size: int) -> None:
    wire, framer = opening() + spdy.data_frame(1, data, last=True), spdy.Framer()
    first, *rest = (
        e for at in range(0, len(wire), size) for e in framer.feed(wire[at : at + size])
    )
    pieces = [each for each in rest if isinstance(each, spdy.Data)]
    assert first == spdy.Opened(1, {"streamtype": "data"})
    assert b"".join(each.data for each in pieces) == data
    assert [each.last for each in pieces] == [False] * (len(rest) - 1) + [True]


@given(st.integers(0, 50), st.binary(min_size=1, max_size=8))
def test_damage_is_refused_or_read_as_other_frames(at: int, damage: bytes) -> None:
    wire = opening()[:at] + damage + opening()[at + len(damage) :]
    with suppress(spdy.SpdyProtocolError):
        assert len(list(spdy.Framer().feed(wire))) <= len(wire) // 8


def test_headers_that_inflate_without_measure_are_refused() -> None:
    with pytest.raises(spdy.SpdyProtocolError, match="too long"):
        list(spdy.Framer().feed(opening(bytes(10 << 20))))


@pytest.mark.anyio
async def test_a_client_is_read_no_further_ahead_of_a_program_than_the_bound() -> None:
    asked, piece = count(), bytes(AHEAD_BYTES_MAX // 8)

    async def receive() -> dict[str, Any]:
        number = next(asked)
        assert number < 100
        return {
            "type": "upgrade.receive",
            "bytes": spdy.data_frame(1, piece) if number else opening(),
        }

    async def send(message: dict[str, Any]) -> None:
        pass

    opened: list[Stream] = []
    async with anyio.create_task_group() as tasks:
        line = UpgradedConnection("upgrade", receive, send, tasks.cancel_scope)
        tasks.start_soon(Streams(line).listen, opened.append)
        await anyio.wait_all_tasks_blocked()
        assert next(asked) == 9
        assert [await anext(opened[0]) for _ in range(20)] == [piece] * 20
        tasks.cancel_scope.cancel()


@pytest.mark.anyio
@pytest.mark.parametrize("kind", ["upgrade", "websocket"])
async def test_a_client_that_is_not_read_is_missed_when_it_is_gone(kind: str) -> None:
    asked, piece, sent = count(), bytes(AHEAD_BYTES_MAX), []

    async def receive() -> dict[str, Any]:
        framed = spdy.data_frame(1, piece) if next(asked) else opening()
        return {"type": f"{kind}.receive", "bytes": framed if kind == "upgrade" else piece}

    async def send(message: dict[str, Any]) -> None:
        if anyio.current_time() > gone_at:
            raise BrokenPipeError
        sent.append(message["bytes"])

    gone_at = anyio.current_time() + 2.5 * STALLED_S
    with anyio.CancelScope() as scope:
        line = UpgradedConnection(kind, receive, send, scope)
        await (
            Streams(line).listen(lambda _: None)
            if kind == "upgrade"
            else Channels(line, 2, 1).listen()
        )
    assert 0 < anyio.current_time() - gone_at <= 2 * STALLED_S
    assert list(spdy.Framer().feed(sent[-1])) == [None] if kind == "upgrade" else sent[-1] == b"\1"


@pytest.mark.anyio
@pytest.mark.parametrize("sends_fail", [False, True])
@pytest.mark.parametrize(("read_s", "pieces"), [(STALLED_S - 10, 20), (STALLED_S + 10, 0)])
async def test_input_is_passed_on_after_a_disconnect_unless_the_program_stalls(
    sends_fail: bool, read_s: float, pieces: int
) -> None:
    piece, read = bytes(AHEAD_BYTES_MAX // 8), []
    incoming = [{"type": "websocket.receive", "bytes": b"\0" + piece}] * (pieces or 1)

    async def receive() -> dict[str, Any]:
        return incoming.pop() if incoming else {"type": "websocket.disconnect"}

    async def send(message: dict[str, Any]) -> None:
        if sends_fail:
            raise BrokenPipeError

    async with anyio.create_task_group() as tasks:
        channels = Channels(
            UpgradedConnection("websocket", receive, send, tasks.cancel_scope), 2, 1
        )
        tasks.start_soon(channels.listen)
        async for data in channels.lanes[0]:
            await channels.lanes[1].send_messages(b"output")
            await anyio.sleep(read_s)
            read.append(data)
    assert read == [piece] * pieces
