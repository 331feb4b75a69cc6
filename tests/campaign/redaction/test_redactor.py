"""The redactor removes a Secret's value in any form, and leaves everything else as it is."""

import html
import json
import os
import shlex
import string
import subprocess
import textwrap
from base64 import b64encode, encodebytes
from collections.abc import Callable
from typing import Any
from urllib.parse import quote

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from kube_actors.campaign import Finding, run_in_order
from kube_actors.campaign.redaction import Redactor, current_redactor, redacting, truncated
from tests.support.property_examples import examples

MARK = "‹key of secrets shop/db›"
VALUE = "Zq7xWv93Kp2m"


def secret(value: str | bytes, key: str = "key") -> dict[str, Any]:
    data = b64encode(value.encode() if isinstance(value, str) else value).decode()
    return {"kind": "Secret", "metadata": {"namespace": "shop", "name": "db"}, "data": {key: data}}


def base64(text: str) -> str:
    return b64encode(text.encode()).decode()


ENCODINGS: list[Callable[[str], str]] = [
    str,
    str.strip,
    repr,
    json.dumps,
    html.escape,
    shlex.quote,
    base64,
    lambda value: quote(value, safe=""),
    lambda value: repr(value.encode()),
    lambda value: json.dumps(json.dumps(value)),
    lambda value: "".join(c if c.isalnum() or c == "\n" else f"\\{c}" for c in value),
    lambda value: base64(f"a:{value}"),
    lambda value: base64(f"ab:{value}@db"),
    lambda value: encodebytes(f"{'x' * 50}{value}".encode()).decode(),
    lambda value: textwrap.indent(value, "    "),
    lambda value: truncated(value, 7),
    lambda value: f"{value[:6]}...{value.strip()[-6:]}",
]
MIDDLES = st.text(string.ascii_lowercase + " \n\t'\"\\/$&<>%+=@é😀", max_size=30)


@settings(max_examples=examples(100))
@given(MIDDLES, st.sampled_from(["", "\n"]), st.sampled_from(ENCODINGS), st.sampled_from([1, 2000]))
@example("'", "", shlex.quote, 1)
def test_a_value_is_removed_in_every_encoding_and_the_text_around_it_stays(
    middle: str, ending: str, encode: Callable[[str], str], lines: int
) -> None:
    value = f"QZ7XWV93{middle}KP2MJH58{ending}"
    encoded, before = encode(value), "12:00 INFO an ordinary line\n" * lines
    redactor = Redactor.of([secret(value)])
    redacted = redactor.text(f"{before}{encoded} (the end)")
    rest = redacted.removeprefix(before).removesuffix(" (the end)")
    assert redacted == f"{before}{rest} (the end)"
    assert MARK in rest
    assert "QZ7X" not in rest
    assert "JH58" not in rest
    assert rest.count("\n") == encoded.count("\n")
    assert redactor.text(redacted) == redacted


PEM = f"-----BEGIN PRIVATE KEY-----\n{VALUE * 2}\n{VALUE[::-1] * 2}\n-----END PRIVATE KEY-----\n"
DOCKER = {"auths": {"r.example": {"auth": base64(f"me:{VALUE}")}}}


@pytest.mark.parametrize(
    ("value", "logged"),
    [
        (f"{VALUE}\n", VALUE),
        (PEM, VALUE * 2),
        (json.dumps(DOCKER), VALUE),
        (json.dumps({"user": "me", "password": f'"{VALUE}'}), f'"{VALUE}'),
        (f"postgres://me:{VALUE}%2F@db:5432/shop", f"{VALUE}/"),
        (f"me:{VALUE}@tcp(db)/shop", VALUE),
        (f"Server=db;Password={VALUE};Pooling=true", VALUE),
        (f"[client]\npassword = {VALUE}\n", VALUE),
        (b"\xff\x00\xfe binary key", "/wD+IGJpbmFyeSBrZXk="),
        ("port 6379\nrequirepass correcthorse\n", "correcthorse"),
        ("machine x login me password correcthorse", "correcthorse"),
        ("<server><password>correcthorse</password></server>", "correcthorse"),
        ('{"apiKey": "correcthorse"}', "correcthorse"),
        ("Bearer correcthorse", "correcthorse"),
        ("db:5432:app:app:Zr2pgpass881", "Zr2pgpass881"),
        ("https://4be9f07a1c@o1.ingest.example/1", "4be9f07a1c"),
        ("user default on >x7Kq29_ab ~* +@all", "x7Kq29_ab"),
        ("hunter2", "hunter2"),
        ("s3cr", "czNjcg=="),
    ],
)
def test_a_credential_inside_a_value_is_removed_when_it_is_logged_alone(value, logged):
    assert Redactor.of([secret(value)]).text(f"with {logged}.") == f"with {MARK}."


@pytest.mark.parametrize(
    ("key", "value"),
    [
        *(("key", value) for value in ("1", "true", "admin", "5432", "v1.2.3", "10.96.0.10")),
        *(("key", value) for value in ("postgres", "inventory", "backend-tier", "/var/lib/data")),
        ("key", "containers"),
        ("DB_PASSWORD", "password"),
        ("username", "administrator"),
    ],
)
def test_a_trivial_value_or_a_name_is_not_redacted(key, value):
    metadata = {"name": "my-inventory-0", "labels": {"tier": "backend-tier"}}
    pod = {"metadata": metadata, "spec": {"containers": [{"image": "docker.io/postgres:17"}]}}
    assert Redactor.of([secret(value, key)], [pod]).text(f"is {value}") == f"is {value}"


@pytest.mark.parametrize(
    "fields",
    [
        {"stringData": {"key": VALUE}},
        {"data": {"key": f"{VALUE}!"}, "stringData": 7},
        {"stringData": f"key:{VALUE}"},
        {"stringData": [VALUE, "other"]},
        {"data": {"key": base64(VALUE)}, "stringData": {"key": "other"}},
        {"stringData": {"key": {VALUE: None}}},
    ],
)
def test_a_secret_that_the_api_has_not_validated_is_redacted(fields):
    assert VALUE not in Redactor.of([{"kind": "Secret", **fields}]).text(f"{VALUE}!")


def test_the_ordinary_words_of_a_configuration_in_a_secret_stay() -> None:
    words = "db-0.shop.svc max_connections 2026-01-01T00 http2-enabled /var/lib/data1 1073741824"
    assert Redactor.of([secret(words.replace(" ", ";"))]).text(words) == words


def test_a_credential_that_a_setting_has_put_into_a_value_is_removed() -> None:
    settings = ["db.name=inventory,db.password=correcthorse"]
    redactor = Redactor.of([secret("inventory|correcthorse")], settings=settings)
    assert redactor.text(settings[0]) == f"db.name=inventory,db.password={MARK}"


def test_overlapping_values_are_both_removed() -> None:
    assert Redactor({"abcd1234": "a", "1234wxyz": "b"}).text("(abcd1234wxyz)") == "(‹a›)"


def test_data_is_copied_with_its_strings_redacted_and_its_constants_kept() -> None:
    redactor = Redactor({"Succeeded": "p"})
    finding = Finding("s", 1, "always", "it has Succeeded", 0, 0.0, details=("a\0b",))
    data = {"phase": "Succeeded", "env": [{"value": "Succeeded"}], "found": finding}
    redacted: Any = redactor.data(data)
    assert (redacted["phase"], redacted["env"]) == ("Succeeded", [{"value": "‹p›"}])
    assert (redacted["found"].text, redacted["found"].details) == ("it has ‹p›", ("a\0b",))
    assert redactor.data({"Succeeded": 1, "it Succeeded": 2}) == {"Succeeded": 1, "it ‹p›": 2}
    assert finding.text == "it has Succeeded"


@pytest.mark.linux("a shell")
def test_a_command_runs_as_given_once_its_variables_are_set_and_else_names_them() -> None:
    words = ["printf", "%s|", f"a b={VALUE},c={base64(VALUE)}", "", "$HOME"]
    command = Redactor.of([secret(VALUE)]).command(words)
    assert VALUE not in command

    def run(**variables: str) -> "subprocess.CompletedProcess[str]":
        env = os.environ | variables
        return subprocess.run(
            ["sh", "-c", command], env=env, capture_output=True, text=True, check=False
        )

    assert "SECRET_DB_KEY: set it to key of secrets shop/db" in run().stderr
    done = run(SECRET_DB_KEY=VALUE, SECRET_DB_KEY_2=base64(VALUE))
    assert done.stdout == "|".join(words[2:]) + "|"


def learn(value: str) -> int:
    current_redactor().update(Redactor.of([secret(value)]))
    return len(value)


def test_a_search_learns_its_workers_secrets_and_forgets_them_at_its_end() -> None:
    with pytest.raises(ValueError, match=f"^bad {MARK}$"), redacting():  # noqa: PT012
        assert list(run_in_order(learn, [VALUE], jobs=2)) == [len(VALUE)]
        raise ValueError(f"bad {VALUE}")
    assert current_redactor().text(VALUE) == VALUE
