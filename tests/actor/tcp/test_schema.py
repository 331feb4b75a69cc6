"""The handshake detects peers with a different identity, protocol or message schema."""

import attrs
import pytest

from kube_actors.actor import MalformedMessage
from kube_actors.actor.tcp.handshake import (
    PROTOCOL,
    HandshakeRejected,
    Hello,
    certified_name,
    check_hello,
)
from kube_actors.actor.tcp.schema import differences, layout_of, schema_digests
from tests.actor.messaging import wire_messages

LOCAL = Hello("a", 1, {"x": "1", "y": "2"})


def test_message_layout_lists_fields_in_wire_order() -> None:
    assert wire_messages.Leaf is not None
    assert layout_of("wire.leaf") == "wire.leaf(number: int, text: str)"
    text = layout_of("wire.everything")
    assert "colour: enum['red', 'blue']" in text
    assert "term: int" in text
    assert "maybe_leaf: NoneType | wire.leaf" in text
    assert "blobs: tuple[blob, ...]" in text


def test_every_registered_message_has_a_layout() -> None:
    digests = schema_digests()
    assert {"wire.leaf", "wire.twin", "actor.unreachable"} <= set(digests)
    assert digests["wire.leaf"] != digests["wire.twin"]
    assert digests == schema_digests()


def test_only_shared_message_tags_are_compared() -> None:
    assert differences({"a": "1", "b": "2"}, {"b": "2", "c": "3"}) == []
    assert differences({"a": "1", "b": "2"}, {"a": "9", "b": "2"}) == ["a"]


@pytest.mark.parametrize(
    ("remote", "expected", "certified", "reason"),
    [
        (Hello("b", 1, {"x": "other"}), "", None, "a different schema for 1 messages (x)"),
        (Hello("b", 1, {}), "c", None, "calls itself b, but c was expected"),
        (Hello("b", 1, {}), "", "c", "calls itself b, but its certificate is for c"),
        (Hello("b", 1, {}), "", "", "its certificate is for no process"),
        (Hello("a", 2, {}), "", None, "has the same name"),
    ],
)
def test_incompatible_peer_is_rejected_with_the_reason(
    remote: Hello, expected: str, certified: str | None, reason: str
) -> None:
    with pytest.raises(HandshakeRejected) as caught:
        check_hello(LOCAL, remote, expected=expected, certified=certified)
    assert reason in str(caught.value)


def test_compatible_peer_is_accepted() -> None:
    check_hello(LOCAL, Hello("b", 1, {"y": "2", "z": "3"}), expected="b", certified="b")


def test_hello_round_trips() -> None:
    assert Hello.from_bytes(LOCAL.to_bytes()) == LOCAL


def test_other_protocol_version_is_rejected_before_parsing_the_hello() -> None:
    with pytest.raises(HandshakeRejected, match=f"protocol 99, this process speaks {PROTOCOL}"):
        Hello.from_bytes(b'{"protocol": 99}')


@pytest.mark.parametrize(
    "payload",
    [
        b"",
        b"\xff",
        b"[]",
        b"{}",
        b'{"protocol": true}',
        b'{"protocol": 2, "name": "", "incarnation": 1, "schema": {}}',
        b'{"protocol": 2, "name": "a\\n", "incarnation": 1, "schema": {}}',
        b'{"protocol": 2, "name": "a", "incarnation": "1", "schema": {}}',
        b'{"protocol": 2, "name": "a", "incarnation": 1, "schema": {"x": 1}}',
        b"[" * 100_000,
    ],
)
def test_invalid_hello_is_malformed(payload: bytes) -> None:
    with pytest.raises(MalformedMessage):
        Hello.from_bytes(payload)


def test_certified_name_must_be_both_common_name_and_dns_name() -> None:
    subject = ((("commonName", "m1"),),)
    assert certified_name({"subject": subject, "subjectAltName": (("DNS", "m1"),)}) == "m1"
    assert certified_name({"subject": subject, "subjectAltName": (("DNS", "m2"),)}) == ""
    # An administrator's, which the same authority signed.
    assert certified_name({"subject": subject}) == ""
    assert certified_name({}) == ""


def test_a_hello_is_frozen() -> None:
    with pytest.raises(attrs.exceptions.FrozenInstanceError):
        LOCAL.name = "b"  # type: ignore[misc]
