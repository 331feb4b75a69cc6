"""etcd's messages as JSON: accepted forms, rejected forms, round trips and stream splitting."""

from random import Random
from typing import Any

import orjson
import pytest
from google.protobuf.descriptor import FieldDescriptor

from kube_actors.etcd.gateway.proto_json import (
    BATCH_ITEMS,
    InvalidJson,
    ObjectSplitter,
    decode,
    encode,
)
from kube_actors.etcd.schema import pb


@pytest.mark.parametrize(
    ("document", "fields"),
    [
        (b'{"key":"+/+/"}', {"key": b"\xfb\xff\xbf"}),
        (b'{"key":"-_-_"}', {"key": b"\xfb\xff\xbf"}),
        (b'{"key":"YQ"}', {"key": b"a"}),
        (b'{"key":"YW\\nJj\\n"}', {"key": b"abc"}),
        (b'{"key":[97]}', {"key": b"a"}),
        (b'{"limit":9223372036854775807}', {"limit": (1 << 63) - 1}),
        (b'{"limit":"-9223372036854775808"}', {"limit": -(1 << 63)}),
        (b'{"limit":2.0,"revision":"1e2"}', {"limit": 2, "revision": 100}),
        (b'{"sortOrder":"DESCEND","sort_target":3}', {"sort_order": 2, "sort_target": 3}),
        (b'{"limit":null,"unknown":{"a":1},"KEY":"YQ=="}', {}),
        (b"null", {}),
    ],
)
def test_every_form_that_an_etcd_accepts_is_read(document: bytes, fields: dict[str, Any]) -> None:
    assert decode(document, pb.RangeRequest()) == pb.RangeRequest(**fields)


@pytest.mark.parametrize(
    ("document", "text"),
    [
        (b'{"key":"my key"}', "RangeRequest.key: illegal base64"),
        (b'{"key":"abcde"}', "RangeRequest.key: illegal base64"),
        (b'{"key":[256]}', "RangeRequest.key"),
        (b'{"limit":9223372036854775808}', "RangeRequest.limit"),
        (b'{"limit":1e30}', "RangeRequest.limit: expected an integer"),
        (b'{"limit":"1.5"}', "RangeRequest.limit: expected an integer"),
        (b'{"limit":"1_0"}', "RangeRequest.limit: expected an integer"),
        (b'{"limit":true}', "RangeRequest.limit: expected an integer"),
        (b'{"keys_only":1}', "RangeRequest.keys_only: expected true or false"),
        (b'{"sort_order":"descend"}', "expected one of NONE, ASCEND, DESCEND"),
        (b"[]", "RangeRequest: expected an object"),
        (b'{"key":"\xff"}', "not valid JSON"),
    ],
)
def test_an_invalid_value_is_rejected_by_name(document: bytes, text: str) -> None:
    with pytest.raises(InvalidJson, match=text):
        decode(document, pb.RangeRequest())


def test_nesting_is_limited() -> None:
    document = b'{"success":[{"request_txn":' * 200 + b"{}" + b"}]}" * 200
    with pytest.raises(InvalidJson, match="nested more than 64"):
        decode(document, pb.TxnRequest())


def test_a_long_list_is_encoded_in_pieces() -> None:
    count = 2 * BATCH_ITEMS + 1
    message = pb.RangeResponse(kvs=[pb.KeyValue(version=n + 1) for n in range(count)], count=count)
    pieces = list(encode(message))
    assert len(pieces) == 4
    assert orjson.loads(b"".join(pieces)) == {
        "kvs": [{"version": str(n + 1)} for n in range(count)],
        "count": str(count),
    }


def fill(message: Any, random: Random, depth: int = 0) -> Any:
    message.SetInParent()
    for field in message.DESCRIPTOR.fields:
        for _ in range(random.randrange(2 + field.is_repeated) if depth < 4 else 0):
            target = getattr(message, field.name)
            if field.type == FieldDescriptor.TYPE_MESSAGE:
                fill(target.add() if field.is_repeated else target, random, depth + 1)
                continue
            value = {
                FieldDescriptor.TYPE_BYTES: random.randbytes(random.randrange(5)),
                FieldDescriptor.TYPE_STRING: "".join(random.choices('{}"\\é\n', k=4)),
                FieldDescriptor.TYPE_BOOL: True,
                FieldDescriptor.TYPE_INT64: random.getrandbits(64) - (1 << 63),
                FieldDescriptor.TYPE_UINT64: random.getrandbits(64),
            }.get(field.type, random.randrange(6))
            if field.is_repeated:
                target.append(value)
            else:
                setattr(message, field.name, value)
    return message


@pytest.mark.parametrize("seed", range(5))
def test_every_message_survives_a_stream_that_is_cut_anywhere(seed: int) -> None:
    random = Random(seed)
    messages = [fill(kind(), random) for kind in vars(pb).values()]
    stream = b"".join(b"".join(encode(each)) + random.choice([b"", b" \n"]) for each in messages)
    splitter, documents = ObjectSplitter(), []
    while stream:
        size = random.randint(1, 9)
        splitter.feed(stream[:size])
        stream = stream[size:]
        documents += iter(splitter.take, None)
    assert splitter.rest() == b""
    pairs = zip(documents, messages, strict=True)
    assert [decode(document, type(message)()) for document, message in pairs] == messages
