"""What the journal restores of hard links and removed files. ``fuse/`` compares it with ext4."""

import os
from random import Random

from kube_actors.simulation.files import Undone
from kube_actors.simulation.files.journal import DIRTY_PATHS_MAX, Journal


def lose_all(journal: Journal, root) -> list[Undone]:
    return journal.lose_changes(root, Random(0), "none")


def linked(root) -> Journal:
    """Return the journal of a file with the names a and b, of which "old" has become "new"."""
    (root / "a").write_bytes(b"new")
    os.link(root / "a", root / "b")
    journal = Journal()
    journal.link("/b", "/a")
    journal.sync_all()
    journal.write("/a", 0, 3, b"old", 3)
    return journal


def test_a_sync_through_one_hard_link_keeps_a_write_through_another(tmp_path):
    journal = linked(tmp_path)
    journal.sync("/b")
    assert lose_all(journal, tmp_path) == []
    assert (tmp_path / "a").read_bytes() == b"new"


def test_a_removed_hard_link_returns_as_the_same_file_without_its_unsynced_write(tmp_path):
    journal = linked(tmp_path)
    status = (tmp_path / "a").stat()
    (tmp_path / "a").unlink()
    journal.remove("/a", (status.st_mode, status.st_mtime_ns, b"new"))
    assert lose_all(journal, tmp_path) == [Undone("/a", "removal"), Undone("/b", "write", 0, 3)]
    assert (tmp_path / "a").samefile(tmp_path / "b")
    assert (tmp_path / "a").read_bytes() == b"old"


def test_a_sync_of_names_keeps_a_new_file_but_not_its_data(tmp_path):
    journal = Journal()
    (tmp_path / "a").write_bytes(b"new")
    journal.create("/a")
    journal.write("/a", 0, 3, b"", 0)
    journal.sync_names()
    assert lose_all(journal, tmp_path) == [Undone("/a", "write", 0, 3)]
    assert (tmp_path / "a").read_bytes() == b""


def test_the_oldest_changes_of_names_become_durable_beyond_the_limit(tmp_path):
    journal = Journal()
    for number in range(DIRTY_PATHS_MAX + 2):
        (tmp_path / str(number)).touch()
        journal.create(f"/{number}")
    assert len(lose_all(journal, tmp_path)) == DIRTY_PATHS_MAX
    assert sorted(os.listdir(tmp_path)) == ["0", "1"]
