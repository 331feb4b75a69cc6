"""The FUSE server behaves as ext4 does, and a power cut leaves a state that the model allows."""

import pytest

from kube_actors.simulation.files.journal import DIRTY_BYTES_MAX
from tests.simulation.files.fuse import scenarios
from tests.simulation.files.fuse.comparison import compare
from tests.simulation.files.fuse.disks import isolated
from tests.simulation.files.fuse.operations import OPERATIONS

pytestmark = [pytest.mark.system, pytest.mark.linux("FUSE and loop devices")]

_JOURNAL = """
from kube_actors.simulation.files import dirty_file as d, journal as j
j.Survivors._few = lambda self, count: 0
"""
DEFECTS = {
    "fsync keeps no data": ("j.Journal.sync = lambda *_: None", 3, "no allowed moment has these f"),
    "fsync keeps no names": ("j.Journal.sync_names = lambda *_: None", 1, "has these names"),
    "a replaced file stays away": ("j._restore = lambda *_: None", 7, "has these names"),
    "a restored file has no owner": (
        "restore = j._restore; j._restore = lambda *given: restore(*given[:-1], None)",
        14,
        "has the (uid|gid|extended)",
    ),
    "a stale page invents bytes": (
        "part = d.Write.part; d.Write.part = lambda *given: part(*given)._replace(old=b'?' * 9)",
        1,
        "has 63 at",
    ),
    "too little is reported": (
        "d._summary = lambda path, *_: d.Undone(path, 'write', 0, 1)",
        1,
        "is not reported",
    ),
    "root owns each new file": ("j.os.lchown = lambda *_: None", 0, "the results differ"),
}
"""Code that breaks the server, the seed from which to search, and the expected complaint."""


def test_random_operations_agree_with_ext4_and_power_cuts_lose_only_what_is_unsynced():
    seen = isolated(compare, range(16))
    kinds = ("write", "truncation", "creation", "rename", "removal", "torn file")
    assert [kind for kind in kinds if not seen[kind]] == []
    assert [name for name in OPERATIONS if not seen[f"{name}: done"]] == []
    assert seen["lock: EAGAIN"]
    assert seen["open: EACCES"]


@pytest.mark.soak
def test_random_operations_agree_with_ext4_for_new_seeds(first_seed):
    assert isolated(compare, range(first_seed, first_seed + 500))["torn file"]


@pytest.mark.parametrize("name", DEFECTS)
def test_the_comparison_rejects_a_broken_server(name):
    code, seed, complaint = DEFECTS[name]
    with pytest.raises(AssertionError, match=complaint):
        isolated(compare, range(seed, seed + 16), _JOURNAL + code)


@pytest.mark.parametrize("scenario", scenarios.ALL, ids=lambda scenario: scenario.__name__)
def test_a_rare_case_holds_on_fuse_as_on_ext4(scenario):
    isolated(scenarios.on_both, scenario)


def test_the_undo_log_stays_bounded_and_still_loses_the_latest_writes():
    growth_bytes, losses = isolated(scenarios.overwrite, 3 * DIRTY_BYTES_MAX + (32 << 20))
    assert growth_bytes < 1.5 * DIRTY_BYTES_MAX
    assert [loss.kind for loss in losses] == ["write"]
