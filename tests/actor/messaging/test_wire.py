import inspect
import struct
import sys
from typing import Any, Literal

import attrs
import msgpack
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from kube_actors.actor import Blob, Frame, MalformedMessage, decode, encode, message
from kube_actors.store.messages import Compare, CompareResult, CompareTarget, Put, Range, Txn
from tests.actor.messaging.wire_messages import (
    Checked,
    Colour,
    Empty,
    Everything,
    Leaf,
    Node,
    Refused,
    Term,
)
from tests.support.property_examples import examples

numbers = st.integers(-(2**63), 2**63 - 1)
leaves = st.builds(Leaf, numbers, st.text(max_size=8))
blobs = st.binary(max_size=8).map(Blob)
trees = st.recursive(
    leaves, lambda inner: st.builds(Node, st.lists(inner, max_size=3).map(tuple), blobs)
)
everything = st.builds(
    Everything,
    number=numbers,
    text=st.text(max_size=8),
    data=st.binary(max_size=8),
    flag=st.booleans(),
    ratio=st.floats(allow_nan=False),
    blob=blobs,
    colour=st.sampled_from(Colour),
    term=numbers.map(Term),
    maybe=st.none() | numbers,
    maybe_blob=st.none() | blobs,
    leaf=leaves,
    maybe_leaf=st.none() | leaves,
    leaves=st.lists(leaves, max_size=3).map(tuple),
    pairs=st.lists(st.tuples(st.text(max_size=3), st.text(max_size=3)), max_size=3).map(tuple),
    labels=st.dictionaries(st.text(max_size=3), st.text(max_size=3), max_size=3),
    either=numbers | st.text(max_size=3),
    tree=trees,
    blobs=st.lists(blobs, max_size=3).map(tuple),
)


@given(everything)
def test_messages_round_trip(original: Everything) -> None:
    frame = encode(original)
    assert decode(frame) == original
    assert decode(Frame.from_bytes(frame.to_bytes())) == original


def test_blobs_are_passed_by_reference_in_field_order() -> None:
    first, second, third = Blob(b"one" * 9), Blob(b"two" * 9), Blob(b"three" * 9)
    frame = encode(Node((Node((), first), Leaf(), Node((), second)), third))
    assert all(a is b for a, b in zip(frame.blobs, (first, second, third), strict=True))
    decoded = decode(frame)
    assert decoded.blob is third
    assert decoded.children[2].blob is second


def test_nested_transaction_round_trips() -> None:
    inner = Txn((), (Range(b"a"),))
    guard = Compare(b"k", CompareTarget.MOD, CompareResult.EQUAL, 3)
    original = Txn((guard,), (Put(b"k", Blob(b"v")), inner), (inner,))
    assert decode(encode(original)) == original


def test_error_round_trips_with_its_fields() -> None:
    decoded = decode(encode(Refused("NotFound", Blob(b"{}"))))
    assert type(decoded) is Refused
    assert (decoded.reason, decoded.body) == ("NotFound", b"{}")
    with pytest.raises(Refused, match="NotFound"):
        raise decoded


def test_messages_are_frozen() -> None:
    with pytest.raises(AttributeError):
        Leaf(1).number = 2  # type: ignore[misc]


def test_empty_message_round_trips() -> None:
    assert decode(encode(Empty())) == Empty()


def test_decoding_runs_validators() -> None:
    assert decode(encode(Checked(99))) == Checked(99)
    with pytest.raises(MalformedMessage):
        decode(Frame(msgpack.packb(["wire.checked", 101])))


@pytest.mark.parametrize(
    "value",
    [
        ["wire.nothing", 1],
        ["wire.leaf"],
        ["wire.leaf", 1],
        ["wire.leaf", 1, "a", 2],
        ["wire.leaf", "7", "a"],
        ["wire.leaf", 7.0, "a"],
        ["wire.leaf", True, "a"],
        ["wire.leaf", None, "a"],
        ["wire.leaf", 7, b"a"],
        ["wire.leaf", 7, ["a"]],
        ["wire.node", [["wire.leaf", 1, "a"]]],
        ["wire.node", [["wire.empty"]], 0],
        ["wire.holder", ["wire.twin", 1, "a"]],
        ["wire.node", [[]], 0],
        ["wire.node", [[["wire.leaf", 1, "a"]]], 0],
        ["wire.node", ["wire.leaf", 1, "a"], 0],
        ["wire.node", [], 3],
        [["wire.leaf"], 1, "a"],
        [{}, 1],
        [],
        {},
        {"wire.leaf": 1},
        "wire.leaf",
        7,
        None,
    ],
    ids=repr,
)
def test_invalid_encodings_are_malformed(value: Any) -> None:
    with pytest.raises(MalformedMessage):
        decode(Frame(msgpack.packb(value)))


def test_valid_hand_written_encodings_decode() -> None:
    assert decode(Frame(msgpack.packb(["wire.leaf", 7, "a"]))) == Leaf(7, "a")
    tree = ["wire.node", [["wire.leaf", 1, "a"]], 0]
    assert decode(Frame(msgpack.packb(tree), (b"",))) == Node((Leaf(1, "a"),))


def test_unknown_enum_value_is_malformed() -> None:
    original = _sample()
    frame = encode(original)
    with pytest.raises(MalformedMessage, match="Colour"):
        decode(Frame(frame.header.replace(b"blue", b"blux"), frame.blobs))


def test_trailing_and_missing_bytes_are_malformed() -> None:
    header = encode(Leaf(1, "a")).header
    for damaged in (header + b"\x00", header[:-1], b""):
        with pytest.raises(MalformedMessage):
            decode(Frame(damaged))


def test_blob_count_and_lengths_must_match_the_header() -> None:
    header, blobs = encode(Node((), Blob(b"abc")))
    for wrong in ((), (b"ab",), (b"abc", b""), ("abc",), (bytearray(b"abc"),)):
        with pytest.raises(MalformedMessage):
            decode(Frame(header, wrong))  # type: ignore[arg-type]
    assert decode(Frame(header, blobs)) == Node((), Blob(b"abc"))


@pytest.mark.parametrize(
    "original",
    [
        Leaf("7"),  # type: ignore[arg-type]
        Leaf(True),
        Leaf(2**64),
        Leaf(1, b"a"),  # type: ignore[arg-type]
        Leaf(1, "\ud800"),
        Node([Leaf()]),  # type: ignore[arg-type]
        Node((Empty(),)),  # type: ignore[arg-type]
        Node((), bytearray(b"a")),  # type: ignore[arg-type]
        Node((), None),  # type: ignore[arg-type]
        "text",
        object(),
        ["wire.leaf", 1, "a"],
    ],
    ids=lambda original: type(original).__name__,
)
def test_encoding_rejects_values_of_the_wrong_type(original: Any) -> None:
    with pytest.raises(MalformedMessage):
        encode(original)
    assert decode(encode(Leaf(1, "a"))) == Leaf(1, "a")


def test_too_deep_a_message_is_malformed_on_both_sides() -> None:
    tree = Node(())
    for _ in range(5000):
        tree = Node((tree,))
    with pytest.raises(MalformedMessage):
        encode(tree)
    nested: bytes = b""
    for _ in range(5000):
        nested = b"\x93\xa9wire.node\x91" + nested
    with pytest.raises(MalformedMessage):
        decode(Frame(nested + b"\x90\x00"))


def test_int_is_coerced_to_float_on_encode_but_not_on_decode() -> None:
    @message("wire.ratio")
    class Ratio:
        value: float

    decoded = decode(encode(Ratio(3)))
    assert type(decoded.value) is float
    with pytest.raises(MalformedMessage):
        decode(Frame(msgpack.packb(["wire.ratio", 3])))


def test_unsupported_types_are_rejected_on_first_use() -> None:
    @message("wire.set")
    class WithSet:
        items: set[int]

    @message("wire.alike")
    class WithAlike:
        either: Leaf | tuple[int, ...]

    @message("wire.any")
    class WithAny:
        anything: Any | None

    for original in (WithSet(set()), WithAlike(Leaf()), WithAny(1)):
        for _ in range(2):
            with pytest.raises(TypeError):
                encode(original)


@message("wire.everyday")
class Everyday:
    leaves: list[Leaf] | None = None
    rows: list[list[int]] = attrs.Factory(list)
    mode: Literal["on", "off"] | None = None
    level: Literal[1, 2] = 1
    obj: dict[str, Any] = attrs.Factory(dict)


def test_lists_literals_and_json_data_round_trip_as_copies() -> None:
    original = Everyday([Leaf()], [[], [1]], "on", 2, {"spec": {"ports": [80, None]}})
    decoded = decode(encode(original))
    assert decoded == original
    assert decoded.obj["spec"] is not original.obj["spec"]
    assert decode(encode(Everyday())) == Everyday()


@pytest.mark.parametrize(
    "wrong", [{"rows": [["1"]]}, {"mode": "of"}, {"level": True}, {"obj": {"a": object()}}]
)
def test_a_wrong_list_literal_or_json_value_is_malformed(wrong: dict[str, Any]) -> None:
    with pytest.raises(MalformedMessage, match=f"Everyday.{next(iter(wrong))}"):
        encode(Everyday(**wrong))


def test_misused_message_decorator_raises_a_helpful_error() -> None:
    with pytest.raises(TypeError, match="needs a tag"):
        message(Everyday)  # type: ignore[arg-type]
    with pytest.raises(TypeError, match="remove its other decorator"):
        message("wire.twice")(attrs.make_class("Twice", []))


def test_duplicate_message_tag_is_rejected() -> None:
    with pytest.raises(ValueError, match="taken"):

        @message("wire.leaf")
        class Other:
            pass


def test_recursion_error_while_decoding_raises_malformed_message() -> None:
    tree = Node(())
    for _ in range(200):
        tree = Node((tree,))
    frame = encode(tree)
    assert decode(frame) == tree

    def deeper(levels: int) -> Any:
        return deeper(levels - 1) if levels else decode(frame)

    limit = sys.getrecursionlimit()
    sys.setrecursionlimit(1000)
    try:
        with pytest.raises(MalformedMessage, match="recursion"):
            deeper(1000 - len(inspect.stack()) - 150)
    finally:
        sys.setrecursionlimit(limit)


@given(st.binary(max_size=64), st.lists(st.binary(max_size=4), max_size=2).map(tuple))
@example(b"\xc7\x04\xff\x00\x00\x00\x00", ())
@example(b"\x81\x91\x81\x01\x02\x03", ())
@settings(max_examples=examples(170))
def test_random_bytes_decode_or_raise_malformed_message(
    header: bytes, blobs: tuple[bytes, ...]
) -> None:
    for read in (lambda: decode(Frame(header, blobs)), lambda: Frame.from_bytes(header)):
        try:
            read()
        except MalformedMessage:
            pass


@pytest.mark.system
@given(everything, st.data())
@settings(max_examples=examples(100))
def test_corrupted_header_decodes_or_raises_malformed_message(
    original: Everything, data: Any
) -> None:
    frame = encode(original)
    damaged = bytearray(frame.header)
    offset = data.draw(st.integers(0, len(damaged) - 1))
    damaged[offset] = data.draw(st.integers(0, 255))
    try:
        decoded = decode(Frame(bytes(damaged), frame.blobs))
    except MalformedMessage:
        return
    encode(decoded)


@given(everything, st.data())
@settings(max_examples=examples(70))
def test_frame_checksum_detects_any_bit_flip(original: Everything, data: Any) -> None:
    serialized = bytearray(encode(original).to_bytes())
    bit = data.draw(st.integers(0, len(serialized) * 8 - 1))
    serialized[bit // 8] ^= 1 << bit % 8
    with pytest.raises(MalformedMessage):
        Frame.from_bytes(bytes(serialized))


def test_frame_with_inconsistent_lengths_is_malformed() -> None:
    import zlib

    body = struct.pack("<II", 5, 4_000_000_000) + b"hello"
    with pytest.raises(MalformedMessage):
        Frame.from_bytes(struct.pack("<III", zlib.crc32(body), 1, len(body)) + body)


def _sample() -> Everything:
    return Everything(
        number=1,
        text="a",
        data=b"a",
        flag=True,
        ratio=0.5,
        blob=Blob(b"a"),
        colour=Colour.BLUE,
        term=Term(3),
        maybe=None,
        maybe_blob=None,
        leaf=Leaf(),
        maybe_leaf=None,
        leaves=(),
        pairs=(),
        labels={},
        either=1,
        tree=Leaf(),
        blobs=(),
    )
