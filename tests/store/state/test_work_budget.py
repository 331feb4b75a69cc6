"""The work per step is bounded; it is measured in versions examined, not in time."""

from collections.abc import Callable, Iterator
from itertools import pairwise
from typing import Any, SupportsIndex

import pytest

from kube_actors.actor import Blob
from kube_actors.store.messages import Command, DeleteRange, KeyValue, Put, Txn
from kube_actors.store.state import State, decode_state, decoding, encode_state
from kube_actors.store.state.encoding import BLOCK_BYTES, DECODED_BYTES
from kube_actors.store.state.incremental import run
from kube_actors.store.state.keyspace import TRIM_CHANGES, Keyspace

HOT = b"hot"


class Counting(list[KeyValue]):
    """A key's versions, which count how many of them are looked at."""

    examined = 0

    def __getitem__(self, index: Any) -> Any:
        result = super().__getitem__(index)
        Counting.examined += len(result) if isinstance(index, slice) else 1
        return result

    def __iter__(self) -> Iterator[KeyValue]:
        for kv in super().__iter__():
            Counting.examined += 1
            yield kv

    def __reversed__(self) -> Iterator[KeyValue]:
        for kv in super().__reversed__():
            Counting.examined += 1
            yield kv

    def __delitem__(self, index: SupportsIndex | slice) -> None:
        super().__delitem__(index)


def apply(state: State, txn: Txn, sequence: int) -> None:
    state.apply(Command(1, 1, sequence, sequence, txn))


def keyspace_with_hot_key(versions: int, value: bytes = b"v") -> Keyspace:
    """Write one key so often, the first time at revision 2; another one is written in between."""
    state = State()
    for sequence in range(1, versions + 1):
        apply(state, Txn((), (Put(HOT, Blob(value)), Put(b"k%d" % sequence, Blob(b"")))), sequence)
    keyspace = state.keyspace
    keyspace._history[HOT] = Counting(keyspace._history[HOT])
    Counting.examined = 0
    return keyspace


def examined(action: Callable[[], object]) -> int:
    before = Counting.examined
    action()
    return Counting.examined - before


@pytest.mark.parametrize("back", [0.0, 0.1, 0.5, 0.9])
def test_version_lookup_is_logarithmic_in_the_history_length(back: float) -> None:
    for versions in (1000, 2000, 4000):
        keyspace = keyspace_with_hot_key(versions)
        revision = 2 + int(back * (versions - 1))
        limit = 2 * versions.bit_length() + 4
        assert examined(lambda: keyspace.changes(revision, HOT, b"")) <= limit  # noqa: B023
        assert examined(lambda: keyspace.at(HOT, revision)) <= limit  # noqa: B023
        (event,) = keyspace.changes(revision, HOT, b"")
        assert event.kv.mod_revision == revision
        assert (event.prev_kv.version if event.prev_kv else 0) == event.kv.version - 1


@pytest.mark.parametrize("compact", [2, 3, 700, 1500, 2001])
def test_incremental_compaction_is_bounded_per_step_and_complete(
    compact: int,
) -> None:
    keyspace, reference = keyspace_with_hot_key(2000), keyspace_with_hot_key(2000)
    for replica in (keyspace, reference):
        replica.compact(compact)
    Counting.examined = 0
    steps = 0
    for _ in keyspace.trimming():
        steps += 1
        assert Counting.examined <= TRIM_CHANGES + 40
        Counting.examined = 0
    assert steps <= 2 + 2 * compact // TRIM_CHANGES
    assert keyspace.untrimmed == 0
    reference.trim()
    assert run(keyspace.freezing()) == run(reference.freezing())
    assert (keyspace.size_bytes, keyspace.hash()) == (reference.size_bytes, reference.hash())


def test_large_transaction_is_compacted_in_steps() -> None:
    state = State()
    puts = [Put(b"k%04d" % number, Blob(b"v")) for number in range(1500)]
    for index in range(3):
        apply(state, Txn((), tuple(puts)), index + 1)
    apply(state, Txn((), (DeleteRange(b"k", b"l"),)), 4)
    apply(state, Txn((), (Put(b"z", Blob(b"v")),)), 5)
    keyspace = state.keyspace
    for compact in (4, 5, 6):
        keyspace.compact(compact)
        sizes = [keyspace.size_bytes]
        sizes += [keyspace.size_bytes for _ in keyspace.trimming()]
        freed_bytes = [before - after for before, after in pairwise(sizes)]
        assert max(freed_bytes) <= TRIM_CHANGES * 2 * len(b"k0000v")
    assert keyspace.size_bytes == len(b"zv")
    assert list(keyspace.read_chunks(b"\0", b"\0")) == [[keyspace.newest(b"z")]]


def test_incremental_hash_is_bounded_per_step_and_equal() -> None:
    keyspace = keyspace_with_hot_key(3000)
    digest, position = keyspace.hash_slice(b"", 2500, 100)
    while position is not None:
        Counting.examined = 0
        digest, position = keyspace.hash_slice(position, 2500, 100, digest)
        assert Counting.examined <= 100 + 40
    assert digest == keyspace.hash(2500)


def test_hashing_and_encoding_steps_are_bounded_in_bytes() -> None:
    keyspace = keyspace_with_hot_key(20, b"v" * (1 << 20))
    steps = 0
    digest, position = keyspace.hash_slice(b"", 21, 512)
    while position is not None:
        steps += 1
        digest, position = keyspace.hash_slice(position, 21, 512, digest)
    assert steps >= 18
    data = b"".join(encode_state(State().freeze()))
    assert decode_state(data) == State().freeze()
    state = State()
    for sequence in range(1, 21):
        apply(state, Txn((), (Put(HOT, Blob(b"v" * (1 << 20))),)), sequence)
    blocks = list(encode_state(state.freeze()))
    assert max(map(len, blocks)) < 2 * BLOCK_BYTES + 100
    assert len(list(decoding(b"".join(blocks)))) >= (20 << 20) // (DECODED_BYTES + (1 << 20))


def test_snapshot_of_one_large_revision_is_restored_incrementally() -> None:
    state = State()
    puts = tuple(Put(b"k%05d" % number, Blob(b"v")) for number in range(6000))
    apply(state, Txn((), puts), 1)
    frozen = state.freeze()
    assert len(list(State.restoring(frozen))) >= 3 * 6
    assert len(list(decoding(b"".join(encode_state(frozen))))) >= 6
    assert len(list(encode_state(frozen))) >= 3
    assert State.restore(frozen).freeze() == frozen
