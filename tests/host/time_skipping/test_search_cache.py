"""The table in which tracers keep what they have found in files."""

import ctypes
import os
from contextlib import closing

import pytest

from kube_actors.host.time_skipping.search_cache import SearchCache

pytestmark = pytest.mark.linux("/proc")


@pytest.fixture
def table():
    return ctypes.create_string_buffer(4 << 20)


@pytest.fixture
def cache(table):
    with closing(SearchCache(os.getpid(), ctypes.addressof(table))) as opened:
        yield opened


def test_each_key_has_its_own_numbers_unless_they_are_too_many(cache):
    for key in range(120):
        cache.put(key, range(key))
    cache.put("long", range(1000))
    assert [cache.get(key) for key in range(120)] == [list(range(key)) for key in range(120)]
    assert (cache.get("long"), cache.get("unknown")) == (None, None)


def test_an_entry_that_is_half_written_does_not_count(cache, table):
    cache.put("file", [0x4142])
    assert cache.get("file") == [0x4142]
    table[table.raw.index(b"BA")] = b"C"
    assert cache.get("file") is None
