"""Texts that were made to cost much."""

import json
from typing import Any

import orjson
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.api.errors import STRICT_ERRORS_MAX, StatusError
from kube_actors.api.manifest import (
    CONTAINERS_MAX,
    NODES_MAX,
    MalformedManifest,
    check_nodes,
    decode_json,
    decode_yaml,
)
from tests.support.calls import grows_as_its_size
from tests.support.property_examples import examples


def doubled(count: int) -> bytes:
    members = ",".join(f'"a{number}":1' for number in range(count))
    return f"{{{members},{members}}}".encode()


def naive_duplicates(text: str) -> list[str]:
    """Walk the pairs of every object, comparing each key with all before it."""
    found: list[str] = []

    def walk(value: Any, path: str) -> None:
        if isinstance(value, tuple):
            pairs = list(value)
            keys = [key for key, _ in pairs]
            last = dict(pairs)
            for index, key in enumerate(keys):
                if keys[:index].count(key) == 1:
                    found.append(f"{path}.{key}".removeprefix("."))
            for key in dict.fromkeys(keys):
                walk(last[key], f"{path}.{key}")
        elif isinstance(value, list):
            for index, child in enumerate(value):
                walk(child, f"{path}[{index}]")

    walk(json.loads(text, object_pairs_hook=tuple), "")
    return found


def written(value: Any) -> str:
    """Write lists of pairs as objects, so that a key may come twice."""
    if isinstance(value, tuple):
        return "{" + ",".join(f"{json.dumps(k)}:{written(v)}" for k, v in value) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(written, value)) + "]"
    return json.dumps(value)


KEYS = st.sampled_from(["a", "b", '"', "\\", "[,", "c.d"])
DOCUMENTS = st.recursive(
    st.one_of(st.integers(), st.text(max_size=3), KEYS, st.none()),
    lambda inner: st.one_of(
        st.lists(inner, max_size=4),
        st.lists(st.tuples(KEYS, inner), max_size=4).map(tuple),
    ),
    max_leaves=12,
)


@settings(max_examples=examples(40))
@given(DOCUMENTS)
def test_duplicates_are_those_that_a_comparison_of_all_keys_finds(document: Any) -> None:
    text = written(document)
    assert list(decode_json(text.encode()).duplicates) == naive_duplicates(text)


def test_a_hundred_duplicates_are_told_and_found_in_linear_work() -> None:
    found = decode_json(doubled(1000)).duplicates
    assert found == tuple(f"a{number}" for number in range(STRICT_ERRORS_MAX))
    assert grows_as_its_size(lambda size: lambda: decode_json(doubled(size)), 500)
    deep = b'{"a":%b}' % doubled(1000)
    assert decode_json(deep).duplicates[1] == "a.a1"


def test_a_long_key_is_not_copied_for_every_value_below_it() -> None:
    key = "k" * 50_000
    inner = ",".join(['{"a":1,"a":2}'] * 300)
    found = decode_json(f'{{"{key}":[{inner}]}}'.encode()).duplicates
    assert len(found) == 100
    assert all(len(path) <= 1001 for path in found)


@pytest.mark.parametrize(
    "text",
    [
        b"[" + b"[]," * CONTAINERS_MAX + b"0]",
        b"[" + b"{}," * CONTAINERS_MAX + b"0]",
        b"[" + b"0," * NODES_MAX + b"0]",
        b'{"a":"' + b"x" * 70_000 + b'","b":[' + b"{}," * CONTAINERS_MAX + b"0]}",
        b'["\\\\",' + b"[]," * CONTAINERS_MAX + b'"\\""]',
        b"[" * (CONTAINERS_MAX + 1),
    ],
    ids=["lists", "objects", "numbers", "behind text", "behind escapes", "no JSON"],
)
def test_a_text_of_too_many_values_is_refused_before_it_is_read(text: bytes) -> None:
    with pytest.raises(StatusError, match="limit is 100000 values") as caught:
        decode_json(text)
    assert caught.value.code == 413


@pytest.mark.parametrize(
    "text", ["[,{" * 60_000, '\\"[' * 60_000, "\\" * 120_001 + "[" * 60_000, '"' * 150_000]
)
def test_what_stands_in_a_string_is_no_value(text: str) -> None:
    assert decode_json(orjson.dumps({"data": text})).value == {"data": text}


@settings(deadline=None, max_examples=30)
@given(st.lists(st.one_of(st.text('a"\\[{,', max_size=8), st.lists(st.booleans(), max_size=3))))
def test_values_are_counted_exactly(values: list[Any]) -> None:
    left = CONTAINERS_MAX - 1 - sum(isinstance(value, list) for value in values)
    pairs: list[Any] = [[[]]] * (left // 2)
    full = [*values, *pairs, *([[]] * (left % 2))]
    check_nodes(orjson.dumps(full))
    with pytest.raises(StatusError):
        check_nodes(orjson.dumps([*full, []]))


@pytest.mark.parametrize("depth", [201, 1_000, 10_000, 49_000])
def test_deep_nesting_is_a_400_in_both_syntaxes(depth: int) -> None:
    text = b"[" * depth + b"]" * depth
    for decode in (decode_json, decode_yaml):
        with pytest.raises(MalformedManifest) as caught:
            decode(text)
        assert caught.value.code == 400


def test_numbers_may_be_long_where_a_float_can_hold_them() -> None:
    assert decode_json(b'{"a":%b,"a":1}' % (b"9" * 300)).duplicates == ("a",)
    for text in (b"1e400", b"9" * 5000, b"9" * 1_000_000):
        with pytest.raises(MalformedManifest):
            decode_json(text)
        assert decode_yaml(text).value == text.decode()


@pytest.mark.system
def test_yaml_of_too_many_values_is_refused() -> None:
    for text in ("- x\n" * (NODES_MAX + 1), "- &a x\n" * NODES_MAX):
        with pytest.raises(StatusError, match="limit is"):
            decode_yaml(text)


def test_yaml_duplicates_are_found_in_linear_work() -> None:
    def keys(size: int) -> str:
        return "".join(f"a{number}: x\n" for number in range(size)) * 2

    assert len(decode_yaml(keys(300)).yaml_errors) == STRICT_ERRORS_MAX
    assert grows_as_its_size(lambda size: lambda: decode_yaml(keys(size)), 200)
