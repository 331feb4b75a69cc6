"""The keyspace against a model that keeps the whole history in plain dicts."""

from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kube_actors.store.messages import (
    Command,
    Range,
    SortOrder,
    SortTarget,
    Txn,
)
from kube_actors.store.state import BadSnapshot, State, decode_state, encode_state, read_range
from tests.store.state.keyspace_model import Model, assert_same, drive, ends, keys, steps, txns
from tests.support.property_examples import examples


@settings(max_examples=examples(50), deadline=None)
@given(st.lists(steps, max_size=30))
def test_reads_at_every_revision_match_the_model(script: list[Any]) -> None:
    state = State()
    model = Model()
    drive(state, model, script)
    assert_same(state, model)
    trimmed = State.restore(state.freeze())
    assert_same(trimmed, model)


@settings(max_examples=examples(50), deadline=None)
@given(st.lists(steps, max_size=25), st.lists(steps, max_size=10))
def test_restored_state_applies_commands_like_the_original(
    script: list[Any], more: list[Any]
) -> None:
    state = State()
    model = Model()
    drive(state, model, script)
    data = b"".join(encode_state(state.freeze()))
    restored = State.restore(decode_state(data))
    for number, step in enumerate(more):
        command = Command(1, 2, number, number, step)
        assert repr(state.apply(command)) == repr(restored.apply(command))
        assert state.keyspace.changes(state.keyspace.revision) == restored.keyspace.changes(
            restored.keyspace.revision
        )
    assert state.keyspace.hash() == restored.keyspace.hash()
    assert state.freeze() == restored.freeze()
    assert state.keyspace.size_bytes == restored.keyspace.size_bytes


@settings(max_examples=examples(30), deadline=None)
@given(
    st.lists(txns, max_size=15),
    keys,
    ends,
    st.integers(0, 4),
    st.sampled_from(SortOrder),
    st.sampled_from(SortTarget),
    st.integers(0, 5),
    st.integers(0, 8),
)
def test_range_sorting_filters_and_limit_match_the_model(
    script: list[Txn],
    key: bytes,
    end: bytes,
    limit: int,
    order: SortOrder,
    target: SortTarget,
    low: int,
    high: int,
) -> None:
    state = State()
    model = Model()
    model.leases = set()
    drive(state, model, script)
    request = Range(
        key,
        end,
        limit=limit,
        sort_order=order,
        sort_target=target,
        min_mod_revision=low,
        max_create_revision=high,
    )
    response = read_range(state.keyspace, request)
    everything = model.select(model.history[-1], key, end)
    attribute = {
        SortTarget.KEY: "key",
        SortTarget.VALUE: "value",
        SortTarget.VERSION: "version",
        SortTarget.CREATE: "create_revision",
        SortTarget.MOD: "mod_revision",
    }[target]
    expected = [
        kv
        for kv in everything
        if kv.mod_revision >= low and (not high or kv.create_revision <= high)
    ]
    expected.sort(key=lambda kv: getattr(kv, attribute), reverse=order is SortOrder.DESCEND)
    assert response.count == len(everything)
    assert response.more == (0 < limit < len(expected))
    assert list(response.kvs) == (expected[:limit] if limit else expected)
    keys_only = read_range(state.keyspace, Range(key, end, keys_only=True))
    assert [kv.key for kv in keys_only.kvs] == [kv.key for kv in everything]
    assert all(kv.value == b"" for kv in keys_only.kvs)
    counted = read_range(state.keyspace, Range(key, end, count_only=True))
    assert (counted.kvs, counted.count) == ((), len(everything))


@given(st.lists(steps, max_size=8), st.data())
def test_corrupted_snapshot_decodes_or_raises_bad_snapshot(
    script: list[Any], data: st.DataObject
) -> None:
    state = State()
    drive(state, Model(), script)
    encoded = b"".join(encode_state(state.freeze()))
    cut = data.draw(st.integers(0, len(encoded) - 1))
    with pytest.raises(BadSnapshot):
        decode_state(encoded[:cut])
    corrupted = bytearray(encoded)
    corrupted[data.draw(st.integers(0, len(encoded) - 1))] ^= 1 << data.draw(st.integers(0, 7))
    try:
        decode_state(bytes(corrupted))
    except BadSnapshot:
        return
