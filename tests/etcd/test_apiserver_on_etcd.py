"""The apiserver's own tests once more, on a real etcd instead of our store.

On the machine's clock, as etcd is a process: those that wait for long, break members of our store
or bring one are left out. Every test begins on an empty etcd whose revisions go on.
"""

from collections.abc import Iterator
from types import ModuleType
from typing import Any

import pytest

from kube_actors.etcd import engine
from tests.apiserver import (
    test_availability,
    test_deletion,
    test_objects,
    test_reads_and_watches,
    test_rejected_requests,
    test_services,
)
from tests.apiserver.auth import test_access
from tests.etcd.real_etcd import RealEtcd, etcdctl

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.system("etcd", "etcdctl")]

LEFT_OUT = (
    # These wait for long.
    "test_a_list_at_exactly_a_revision_shows_that_revision",
    "test_a_watch_ends_after_its_timeout",
    "test_a_watch_whose_reader_left_is_found_and_ended",
    "test_a_watched_table_tells_ages_as_of_each_event",
    "test_bookmarks_come_now_and_then_to_those_who_asked",
    # These break members of our store.
    "test_a_cut_off_majority_is_noticed_and_heals",
    "test_components_say_how_they_are",
)


@pytest.fixture(autouse=True)
def _on_etcd(etcd: RealEtcd, monkeypatch: pytest.MonkeyPatch) -> None:
    done = etcdctl(etcd.url, "del", "", "--from-key")
    assert done.returncode == 0, done.stderr
    monkeypatch.setattr("tests.apiserver.world.ENGINE", engine(etcd.url))


def _asks_an_etcd(name: str, found: Any) -> bool:
    """Leave out those with a store of their own, too: they are timed for a virtual clock."""
    own = "MemoryStore" in getattr(getattr(found, "__code__", None), "co_names", ())
    return name.startswith("test_") and callable(found) and name not in LEFT_OUT and not own


def _borrowed(*modules: ModuleType) -> Iterator[tuple[str, Any]]:
    for module in modules:
        for name, found in vars(module).items():
            if _asks_an_etcd(name, found):
                yield name, found


globals().update(
    _borrowed(
        test_access,
        test_availability,
        test_deletion,
        test_objects,
        test_reads_and_watches,
        test_rejected_requests,
        test_services,
    )
)
