"""A value is found however a log has quoted it, and a similar one is not."""

import html
import json
from base64 import b64encode, urlsafe_b64encode
from collections.abc import Callable
from urllib.parse import quote, quote_plus

import pytest

from kube_actors.operators.record import with_spellings

VALUE = "xyzzy/Pa55+w0 rd&<\"q'\\\\é\x7f\n😀~~~???end"
ENCODINGS: dict[str, Callable[[str], str]] = {
    "url": lambda value: quote(value, safe=""),
    "path": quote,
    "user info of Go": lambda value: quote(value, safe="$&+,;="),
    "lower case": lambda value: quote(value).replace("%C3%A9", "%c3%a9"),
    "form": quote_plus,
    "json": json.dumps,
    "json in utf-8": lambda value: json.dumps(value, ensure_ascii=False),
    "json of Go": lambda value: json.dumps(value).replace("&", r"\u0026").replace("<", r"\u003c"),
    "json in json": lambda value: json.dumps(json.dumps(value)),
    "repr": repr,
    "ascii": ascii,
    "bytes": lambda value: repr(value.encode()),
    "html": html.escape,
    "basic auth 0": lambda value: b64encode(f"ab:{value}".encode()).decode(),
    "basic auth 1": lambda value: b64encode(f"abc:{value}".encode()).decode(),
    "basic auth 2": lambda value: b64encode(f"abcd:{value}@db".encode()).decode(),
    "token": lambda value: urlsafe_b64encode(f"a:{value}".encode()).decode(),
}


@pytest.mark.parametrize("encode", ENCODINGS.values(), ids=list(ENCODINGS))
def test_an_encoded_value_is_found_whole_and_a_similar_one_is_not(
    encode: Callable[[str], str],
) -> None:
    text = encode(VALUE)
    _, spelling = with_spellings({VALUE: "password"}, f"INFO {text} is set")
    assert spelling in text
    assert len(text) - len(spelling) <= 14
    assert [*with_spellings({VALUE: "password"}, encode(VALUE.replace("&", "!")))] == [VALUE]
