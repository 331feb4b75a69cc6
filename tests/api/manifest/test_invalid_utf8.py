"""Invalid UTF-8 and unpaired surrogates, against slow references."""

import json
import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.api.manifest import MalformedManifest, decode_json_body, dump_json, load_json

SURROGATE = re.compile("[\ud800-\udfff]")
ESCAPES = (rb"\\", rb"\ud83d", rb"\uDBFF", rb"\ude00", rb"\uDC00", rb"\ud7ff", b"ud83d", rb"\"")
BYTES = (b"a", "é😀\ufffd".encode(), *(bytes((each,)) for each in b"\xff\xed\xb2\xb3\x80\xf0\x9f"))


@given(st.lists(st.sampled_from(ESCAPES + BYTES)))
def test_each_invalid_byte_and_unpaired_escape_is_one_replacement(parts: list[bytes]) -> None:
    text = b'"%b"' % b"".join(parts)
    unescaped = json.loads(SURROGATE.sub("\ufffd", text.decode(errors="surrogateescape")))
    assert decode_json_body(text).value == load_json(text) == SURROGATE.sub("\ufffd", unescaped)


@given(st.text("a\ud83d\ude00\udcff\ufeff😀"))
def test_a_string_is_written_as_the_server_would_read_its_escapes(text: str) -> None:
    value = {text: [text, 1]}
    assert json.loads(dump_json(value)) == load_json(json.dumps(value).encode())


def test_keys_that_become_equal_are_duplicates() -> None:
    assert decode_json_body(b'{"\xff":1,"\xfe":2}').duplicates == ("\ufffd",)


@pytest.mark.parametrize("text", [b"{\xff}", rb'["\ud83d",]', b'"\\\xff"', rb'"\ud8"'])
def test_other_damage_is_still_rejected(text: bytes) -> None:
    with pytest.raises(MalformedManifest):
        decode_json_body(text)
