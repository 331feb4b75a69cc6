"""A value is found however a log has quoted it, and a similar one is not."""

import html
import json
import textwrap
from base64 import b64encode, encodebytes, urlsafe_b64encode
from collections.abc import Callable
from urllib.parse import quote, quote_plus

import pytest
import yaml

from kube_actors.campaign.redaction import Redactor, with_spellings
from kube_actors.operators import JudgedRecord, Key, OperatorTest
from kube_actors.operators.record.logs import split_log
from kube_actors.operators.run.observer import Observer
from tests.operators.never_run import never_run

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
def test_an_encoded_secret_is_found_in_full_and_a_similar_value_is_not(
    encode: Callable[[str], str],
) -> None:
    text = encode(VALUE)
    spelling, *_ = with_spellings({VALUE: "password"}, f"INFO {text} is set")
    assert spelling in text
    assert len(text) - len(spelling) <= 14
    assert [*with_spellings({VALUE: "password"}, encode(VALUE.replace("&", "!")))] == []


BODY = "MC4CAQAwBQYDK2VwBCIEIJ1hsZ3v/VpguoRK9JLsLMREScVpezJpGXA7rAMcrn9g"
PEM = f"-----BEGIN PRIVATE KEY-----\n{BODY}\nQz9=\n-----END PRIVATE KEY-----\n"
LAYOUTS: dict[str, Callable[[str], str]] = {
    "yaml": lambda value: yaml.safe_dump({"data": {"key": value}}),
    "yaml block": lambda value: yaml.safe_dump({"key": value}, default_style="|"),
    "yaml in quotes": lambda value: yaml.safe_dump({"key": value}, default_style='"', width=20),
    "yaml in json": lambda value: json.dumps(yaml.safe_dump({"key": value})),
    "indented": lambda value: textwrap.indent(value, "\t"),
    "folded": lambda value: textwrap.fill(value, 30),
    "wrapped base64": lambda value: encodebytes(value.encode()).decode(),
}


@pytest.mark.parametrize("lay_out", LAYOUTS.values(), ids=list(LAYOUTS))
def test_a_line_wrapped_secret_is_found_and_redacted_and_a_different_key_is_not(
    lay_out: Callable[[str], str],
) -> None:
    text = f"before {lay_out(PEM)} after"
    found = with_spellings({PEM: "?"}, text)
    assert any(spelling in text for spelling in found)
    left = "".join(
        line.text for line in split_log(text.encode(), [(0, 0.0, 0)], Redactor({PEM: "p"}))
    )
    assert left.startswith("before")
    assert left.endswith("after")
    assert not any(part in left for part in ("MC4C", "rn9g", "Qz9", "LS0t"))
    assert [*with_spellings({PEM: "?"}, lay_out(PEM.replace("Vpg", "Vph")))] == []


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("value", "log", "is_found"),
    [
        ("hunter2", "password: hunter2.", True),
        ("p@ssw!", "app:p%40ssw%21@db", True),
        ("admin", "{'password': 'YWRtaW4='}", True),
        ("hunter2", "hunter23 and pod hunter2-0", False),
        *((word, f"is {word} now", False) for word in ("admin", "true", "5432", "root", "us-east")),
        *((word, f"is {word} now", False) for word in ("v1.2.3", "sha256", "1000Mi", "utf8mb4")),
    ],
)
async def test_a_short_secret_is_detected_in_logs_only_if_base64_encoded_or_shaped_like_a_password(
    value: str, log: str, is_found: bool
) -> None:
    observer = Observer(OperatorTest(never_run(), steps="wait 1s"), JudgedRecord(0))
    secret = {"metadata": {}, "data": {"password": b64encode(value.encode()).decode()}}
    observer._redact(Key("", "secrets", "n", "login"), secret)
    assert any(spelling in log for spelling in with_spellings(observer.secrets, log)) == is_found


@pytest.mark.parametrize(
    "form",
    [
        "102 100 55 120 81 109 50 97",
        "102, 100, 55, 120, 81, 109, 50, 97",
        "0x66, 0x64, 0x37, 0x78, 0x51, 0x6d, 0x32, 0x61",
        "66643778516d3261",
    ],
)
def test_a_secret_is_found_when_printed_as_a_list_of_byte_values(form):
    assert form in with_spellings({"fd7xQm2a": "password"}, f"map[password:[{form}]]")
