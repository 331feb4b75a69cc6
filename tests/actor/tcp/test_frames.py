"""TCP frames round-trip exactly, and invalid input raises only MalformedMessage."""

import math
import struct
import zlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.actor import Address, Frame, MalformedMessage
from kube_actors.actor.messaging import CALL, KINDS, TELL, Envelope
from kube_actors.actor.messaging.envelope import CREDIT
from kube_actors.actor.tcp.frames import HEAD_BYTES, LEAD_BYTES, FrameReader, size_of, to_bytes

MAX = 1 << 16

addresses = st.text(max_size=40).filter(lambda text: text.isprintable()).map(Address)
envelopes = st.builds(
    Envelope,
    st.integers(TELL, len(KINDS) - 1),
    addresses,
    addresses,
    st.integers(0, 2**64 - 1),
    st.builds(
        Frame, st.binary(max_size=200), st.lists(st.binary(max_size=50), max_size=4).map(tuple)
    ),
    st.floats(-1, 2.0**53),
)


@given(st.lists(envelopes, max_size=5), st.integers(1, 60))
def test_frames_round_trip_under_any_fragmentation(sent: list[Envelope], chunk_bytes: int) -> None:
    data = b"".join(map(to_bytes, sent))
    reader = FrameReader(MAX)
    parsed = [
        envelope
        for start in range(0, len(data), chunk_bytes)
        for envelope in reader.feed(data[start : start + chunk_bytes])
    ]
    assert parsed == sent
    assert reader.held_bytes == 0


@given(envelopes)
def test_frame_size_is_known_before_encoding(envelope: Envelope) -> None:
    size = len(to_bytes(envelope))
    extra_utf8_bytes = len(envelope.source.encode()) - len(envelope.source)
    extra_utf8_bytes += len(envelope.target.encode()) - len(envelope.target)
    assert size_of(envelope) == size - extra_utf8_bytes


@given(envelopes, st.data())
def test_frame_with_a_flipped_bit_is_never_delivered(
    envelope: Envelope, data: st.DataObject
) -> None:
    encoded = bytearray(to_bytes(envelope))
    bit = data.draw(st.integers(0, len(encoded) * 8 - 1))
    encoded[bit // 8] ^= 1 << bit % 8
    reader = FrameReader(MAX)
    try:
        parsed = list(reader.feed(bytes(encoded)))
    except MalformedMessage:
        return
    # A larger length waits for more; it never gives another envelope.
    assert parsed == []
    assert reader.held_bytes == len(encoded)


@given(st.binary(max_size=300))
def test_foreign_bytes_yield_no_frame(data: bytes) -> None:
    reader = FrameReader(MAX)
    try:
        parsed = list(reader.feed(data))
    except MalformedMessage:
        return
    assert parsed == []
    assert reader.held_bytes <= MAX + LEAD_BYTES


@given(st.binary(min_size=HEAD_BYTES - LEAD_BYTES, max_size=200))
def test_garbage_with_a_valid_checksum_is_rejected_or_round_trips(body: bytes) -> None:
    """A valid checksum does not imply a valid frame."""
    data = struct.pack("<II", len(body), zlib.crc32(body)) + body
    try:
        parsed = list(FrameReader(MAX).feed(data))
    except MalformedMessage:
        return
    assert [to_bytes(envelope) for envelope in parsed] == [data]


def test_oversized_frame_is_rejected_from_its_length_prefix() -> None:
    reader = FrameReader(1000)
    with pytest.raises(MalformedMessage, match="4000"):
        list(reader.feed(struct.pack("<II", 4000, 0)))
    assert reader.held_bytes == 0


def test_frame_size_limit_can_be_raised_between_frames_of_one_read() -> None:
    small = to_bytes(Envelope(TELL, Address("a"), Address("b")))
    large = to_bytes(Envelope(TELL, Address("a"), Address("b"), 0, Frame(b"x" * 5000)))
    reader = FrameReader(1000)
    parsed = []
    for envelope in reader.feed(small + large):
        parsed.append(envelope)
        reader.frame_bytes_max = 10_000
    assert len(parsed) == 2


def test_infinite_amount_is_valid_only_as_a_call_deadline() -> None:
    endless = Envelope(CALL, Address("a"), Address("b"), 1, amount=math.inf)
    assert list(FrameReader(MAX).feed(to_bytes(endless))) == [endless]
    for amount in (math.inf, math.nan, -2.0):
        with pytest.raises(MalformedMessage):
            list(FrameReader(MAX).feed(to_bytes(endless._replace(kind=CREDIT, amount=amount))))


def test_overlong_address_cannot_be_encoded() -> None:
    with pytest.raises(MalformedMessage):
        to_bytes(Envelope(TELL, Address("a" * 70_000), Address("b")))
