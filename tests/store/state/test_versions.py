"""Members of one process share their versions."""

import pytest

from kube_actors.actor import Blob
from kube_actors.store.state import Keyspace


@pytest.mark.parametrize(("size", "shared"), [(100, True), (100_000, False)])
def test_key_values_are_interned_across_members_unless_large(size: int, shared: bool) -> None:
    first, second = Keyspace(), Keyspace()
    for value in (b"x" * size, b"y" * size):
        for keyspace in (first, second):
            keyspace.put(b"key", Blob(value), 0)
            keyspace.commit()
        assert first.newest(b"key") == second.newest(b"key")
        assert (first.newest(b"key") is second.newest(b"key")) == shared


def test_interning_shares_only_equal_key_values() -> None:
    first, second, unrelated = Keyspace(), Keyspace(), Keyspace()
    keys = [b"%d" % number for number in range(128)]
    for keyspace, value in ((first, b"ours"), (second, b"ours"), (unrelated, b"theirs")):
        for key in keys:
            keyspace.put(key, Blob(value), 0)
        keyspace.commit()
    assert all(first.newest(key) is second.newest(key) for key in keys)
    assert {kv.value for kv in unrelated.read_chunk(b"", b"\0")[0]} == {b"theirs"}
