"""The patterns that group files into kinds."""

from fnmatch import fnmatchcase

import pytest

from kube_actors.simulation.files.names import kinds_of, name_pattern


@pytest.mark.parametrize(
    ("path", "pattern"),
    [
        ("db/000012.log", "db/*.log"),
        ("MANIFEST-000004", "MANIFEST-*"),
        ("member/wal/0000000000000000-000000000000000a.wal", "member/wal/*.wal"),
        ("pg_wal/00000001000000000000000A", "pg_wal/*"),
        ("base/5/1259_fsm", "base/*/*_fsm"),
        ("ib_logfile0", "ib_logfile*"),
        ("123e4567-e89b-12d3-a456-426614174000.sst", "*.sst"),
        ("tmpab_xyqzk", "tmp*"),
        (".tmpAbcdef", ".tmp*"),
        ("state.Xy3KQz", "state.*"),
        ("$SYS/_js_/S-R3F-aB3xYZ9q/msgs/1.blk", "$SYS/_js_/S-R*F-*/msgs/*.blk"),
        ("objects/ab/cdef0123", "objects/*/*"),
        ("member/db/feed.dat", "member/db/feed.dat"),
        ("WiredTigerHS.wt", "WiredTigerHS.wt"),
        ("snapshot.tmp", "snapshot.tmp"),
        ("[old]*", "?old]?"),
    ],
)
def test_a_pattern_hides_what_varies_and_matches_its_file(path: str, pattern: str) -> None:
    assert name_pattern(path) == pattern
    assert fnmatchcase(path, pattern)


def test_kinds_are_ordered_by_size_and_files_named_after_keys_are_one_kind():
    sizes = {"/data/meta": 5, "/data/1.log": 4, "/data/2.log": 4}
    sizes |= {f"/data/keys/key-{'x' * length}": 1 for length in range(20)}
    assert kinds_of(sizes) == ("/data/keys/*", "/data/*.log", "/data/meta")
