"""Members of one process share their versions."""

import pytest

from kube_actors.actor import Blob
from kube_actors.store.state import Keyspace


@pytest.mark.parametrize(("size", "shared"), [(100, True), (100_000, False)])
def test_members_hold_one_version_unless_its_value_is_too_large_to_be_remembered(
    size: int, shared: bool
) -> None:
    one, other = Keyspace(), Keyspace()
    for value in (b"x" * size, b"y" * size):
        for keyspace in (one, other):
            keyspace.put(b"key", Blob(value), 0)
            keyspace.commit()
        assert one.newest(b"key") == other.newest(b"key")
        assert (one.newest(b"key") is other.newest(b"key")) == shared


def test_members_share_every_version_of_a_revision_and_other_stores_keep_their_own() -> None:
    one, other, stranger = Keyspace(), Keyspace(), Keyspace()
    keys = [b"%d" % number for number in range(128)]
    for keyspace, value in ((one, b"ours"), (other, b"ours"), (stranger, b"theirs")):
        for key in keys:
            keyspace.put(key, Blob(value), 0)
        keyspace.commit()
    assert all(one.newest(key) is other.newest(key) for key in keys)
    assert {kv.value for kv in stranger.piece(b"", b"\0")[0]} == {b"theirs"}
