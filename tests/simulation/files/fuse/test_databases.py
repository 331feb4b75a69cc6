"""Databases with their default settings survive power cuts, and lose data without their syncs."""

import pytest

from tests.simulation.files.fuse.databases import (
    LATEST_WRITES,
    POSTGRES,
    Etcd,
    Postgres,
    Sqlite,
    cut_repeatedly,
)
from tests.simulation.files.fuse.disks import isolated
from tests.simulation.files.fuse.every_point import cut_at_every_point
from tests.support.programs import ETCD, ETCD_3_5

pytestmark = [pytest.mark.system, pytest.mark.linux("FUSE and loop devices")]

_ETCD = pytest.mark.system("etcd", "etcd3.5", "etcdctl3.5")
_POSTGRES = pytest.mark.skipif(POSTGRES is None, reason="PostgreSQL is not installed")
SAFE = [
    pytest.param(Postgres(), id="PostgreSQL", marks=_POSTGRES),
    pytest.param(Sqlite("journal_mode=WAL"), id="SQLite with WAL"),
    pytest.param(Sqlite("synchronous=EXTRA"), id="SQLite that syncs the journal's removal"),
    # Three members, because a single one acknowledges a write before it has synced its log:
    # https://github.com/etcd-io/etcd/issues/14370.
    pytest.param(Etcd(ETCD), id="etcd", marks=_ETCD),
]
UNSAFE = [
    pytest.param(Postgres("-c", "fsync=off"), id="PostgreSQL", marks=_POSTGRES),
    pytest.param(Sqlite("journal_mode=WAL", "synchronous=OFF"), id="SQLite with WAL"),
    pytest.param(Sqlite("synchronous=OFF"), id="SQLite"),
    pytest.param(Etcd(ETCD_3_5, "--unsafe-no-fsync", members=1), id="etcd", marks=_ETCD),
]


def assert_survives(database, seeds: range) -> None:
    cuts = isolated(cut_repeatedly, database, seeds)
    assert [(cut.lost, cut.corruption) for cut in cuts] == [([], "")] * len(seeds)


def assert_loses_at_most_the_last_commit(seeds: range, on_ext4: bool) -> None:
    """SQLite commits by removing its journal, and by default does not sync that removal."""
    cuts = isolated(cut_repeatedly, Sqlite(), seeds, on_ext4=on_ext4)
    assert [cut.corruption for cut in cuts] == [""] * len(seeds)
    assert [cut for cut in cuts if cut.lost not in ([], cut.acknowledged[-1:])] == []


@pytest.mark.parametrize("database", SAFE)
def test_a_database_keeps_every_acknowledged_write(database):
    assert_survives(database, range(2))


def test_sqlite_survives_power_cuts_at_a_few_kinds_of_operation():
    reached, _ = isolated(cut_at_every_point, Sqlite("journal_mode=WAL"), 10)
    assert reached


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("database", SAFE)
def test_a_database_survives_power_cuts_at_many_kinds_of_operation(database, first_seed):
    reached, _ = isolated(cut_at_every_point, database, 200, first_seed)
    assert reached


_SLOW_REMOVAL = """
import time
from kube_actors.simulation.files.fuse.directories import Directories
unlink = Directories.unlink
Directories.unlink = lambda *arguments: time.sleep(0.01) or unlink(*arguments)
"""


def test_a_writer_acknowledges_nothing_after_the_power_cut():
    """SQLite skips the sync of a directory that it cannot open, and reports success.

    The slow removal makes the power fail between the removal of the journal and that sync.
    """
    database = Sqlite("synchronous=EXTRA")
    cuts = isolated(cut_repeatedly, database, range(1, 5), defect=_SLOW_REMOVAL)
    assert [cut.lost for cut in cuts] == [[]] * 4


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("database", SAFE)
def test_a_database_keeps_every_acknowledged_write_in_100_cuts(database, first_seed):
    assert_survives(database, range(first_seed, first_seed + 100))


@pytest.mark.parametrize("on_ext4", [False, True], ids=["FUSE", "ext4"])
def test_sqlite_by_default_loses_at_most_its_last_commit(on_ext4):
    assert_loses_at_most_the_last_commit(range(3), on_ext4)


@pytest.mark.soak
@pytest.mark.parametrize("on_ext4", [False, True], ids=["FUSE", "ext4"])
def test_sqlite_by_default_loses_at_most_its_last_commit_in_100_cuts(on_ext4, first_seed):
    assert_loses_at_most_the_last_commit(range(first_seed, first_seed + 100), on_ext4)


@pytest.mark.parametrize("database", UNSAFE)
def test_a_database_without_syncs_loses_data(database):
    last = isolated(cut_repeatedly, database, range(20), until_damage=True)[-1]
    assert last.corruption or len(last.lost) > LATEST_WRITES
