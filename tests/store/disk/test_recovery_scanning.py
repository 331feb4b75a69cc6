"""Building blocks of WAL recovery: finding the end of the data, and pausing the GC."""

import gc

import pytest

from kube_actors.actor import Blob, MalformedMessage
from kube_actors.store import Put, Txn
from kube_actors.store.disk.frames import written_bytes
from kube_actors.store.gc_pause import gc_disabled
from kube_actors.store.messages import Batch, Command, encode_batch, flat_parts, parts_within

BLOCK = 1 << 16


@pytest.mark.parametrize("zeros", [0, 1, 31, BLOCK - 1, BLOCK, BLOCK + 1, 3 * BLOCK])
@pytest.mark.parametrize("content", [0, 1, 5, BLOCK - 1, BLOCK, 2 * BLOCK + 7])
def test_written_bytes_excludes_trailing_zeros(content: int, zeros: int) -> None:
    body = (bytes(content - 1) + b"\x01") if content else b""
    assert written_bytes(body + bytes(zeros)) == content


def test_entry_payload_is_parsed_strictly_within_its_bounds() -> None:
    command = Command(1, 1, 1, 1, Txn((), (Put(b"k", Blob(b"value")),)))
    data = b"".join(flat_parts(encode_batch(Batch((command,)))))
    framed = b"before" + data + b"\x01\x00\x00\x00behind"
    start = 6
    end = 6 + len(data)
    assert parts_within(framed, start, end).values == (b"value",)
    for short_end in range(start, end):
        with pytest.raises(MalformedMessage):
            parts_within(framed, start, short_end)
    with pytest.raises(MalformedMessage):
        parts_within(framed, start, end + 1)


def test_nested_gc_pauses_restore_the_collector() -> None:
    assert gc.isenabled()
    with gc_disabled():
        with pytest.raises(KeyError), gc_disabled():
            raise KeyError
        assert not gc.isenabled()
    assert gc.isenabled()
    gc.disable()
    try:
        with gc_disabled():
            pass
        assert not gc.isenabled()
    finally:
        gc.enable()
