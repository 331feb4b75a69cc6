"""The states in which a power cut leaves a file's unsynced writes."""

import os
from pathlib import Path
from random import Random

import pytest

from kube_actors.simulation.files import SURVIVORS, Undone
from kube_actors.simulation.files.journal import Journal

PAGE, SECTOR = 4096, 512


class File:
    """The file "f" with its journal. ``versions`` has its contents since the last sync."""

    def __init__(self, root: Path, content: bytes = b"") -> None:
        self.journal, self.path, self.versions = Journal(), root / "f", [content]
        self.path.write_bytes(content)

    def write(self, offset: int, data: bytes) -> None:
        old, end = self.versions[-1], offset + len(data)
        self.journal.write("/f", offset, len(data), old[offset:end], len(old))
        self.versions.append(old[:offset].ljust(offset, b"\0") + data + old[end:])

    def truncate(self, size: int) -> None:
        old = self.versions[-1]
        self.journal.write("/f", size, 0, old[size:], len(old))
        self.versions.append(old[:size].ljust(size, b"\0"))

    def sync(self) -> None:
        self.journal.sync("/f")
        del self.versions[:-1]

    def cut(self, survivors: str, seed: int = 0) -> tuple[bytes, list[Undone]]:
        self.path.write_bytes(self.versions[-1])
        losses = self.journal.lose_changes(self.path.parent, Random(seed), survivors)
        return self.path.read_bytes(), losses


def pages(letters: str) -> bytes:
    return b"".join(letter.encode() * PAGE for letter in letters).replace(b"0", b"\0")


def random_file(root: Path, seed: int) -> File:
    random = Random(seed)
    file = File(root, b"o" * random.choice((0, 100, 3 * PAGE + 7)))
    for number in range(1, random.randint(2, 9)):
        size, data = len(file.versions[-1]), bytes([number]) * random.choice((9, 700, 2 * PAGE))
        match random.randrange(8):
            case 0:
                file.truncate(random.randrange(4 * PAGE))
            case 1:
                file.sync()
            case 2 | 3 | 4:
                file.write(size, data)
            case _:
                file.write(random.randrange(size + PAGE), data)
    return file


@pytest.mark.parametrize("survivors", SURVIVORS)
def test_each_sector_and_the_size_have_a_value_that_they_had_since_the_sync(tmp_path, survivors):
    for seed in range(300):
        file = random_file(tmp_path, seed)
        content, losses = file.cut(survivors, seed)
        size, sizes = len(content), [len(version) for version in file.versions]
        assert size in sizes or (size % PAGE == 0 and min(sizes) < size < max(sizes)), seed
        versions = [version[:size].ljust(size, b"\0") for version in file.versions]
        is_torn = any(loss.assumption == "torn" for loss in losses)
        unit = SECTOR if is_torn or len(set(sizes)) > 1 else PAGE
        for start in range(0, size, unit):
            part = slice(start, start + unit)
            assert content[part] in [version[part] for version in versions], seed
        assert losses or content == file.versions[-1], seed


def test_possible_survivors_reach_the_states_of_the_other_names(tmp_path):
    for seed in range(300):
        file = random_file(tmp_path, seed)
        possible = file.journal.possible_survivors()
        states = {name: random_file(tmp_path, seed).cut(name)[0] for name in SURVIVORS[1:]}
        assert set(states.values()) == {states[name] for name in possible}, seed


@pytest.mark.parametrize(
    ("survivors", "content", "assumptions"),
    [
        ("none", "oo", [""]),
        ("names", "oo", [""]),
        ("latest", "Ho", ["reordered"]),
        ("zeros", "HP0", ["reordered"]),
        ("hole", "HoA", ["reordered"]),
        ("data", "HPA", []),
        ("all", "HPA", []),
    ],
)
def test_survivors_of_a_page_an_append_and_a_header(tmp_path, survivors, content, assumptions):
    file = File(tmp_path, pages("oo"))
    for page, letter in ((1, "P"), (2, "A"), (0, "H")):
        file.write(page * PAGE, pages(letter))
    found, losses = file.cut(survivors)
    assert (found, [loss.assumption for loss in losses]) == (pages(content), assumptions)


def test_zeros_after_an_append_spare_the_synced_front_of_its_page(tmp_path):
    file = File(tmp_path, b"synced")
    file.write(6, b"new")
    assert file.journal.possible_survivors() == ("none", "zeros", "all")
    assert file.cut("zeros") == (b"synced\0\0\0", [Undone("/f", "write", 6, 3, "zeros")])


def test_a_torn_append_ends_at_a_page(tmp_path):
    file = File(tmp_path, b"o")
    file.write(1, pages("a"))
    assert file.cut("torn") == (b"o" + pages("a")[1:], [Undone("/f", "write", PAGE, 1, "torn")])


def test_a_rename_can_survive_without_the_data(tmp_path):
    journal = Journal()
    assert journal.possible_survivors() == ("all",)
    (tmp_path / "f").write_bytes(b"new")
    journal.create("/new")
    journal.write("/new", 0, 3, b"", 0)
    journal.rename("/f", "/new", None)
    assert journal.possible_survivors() == ("none", "names", "zeros", "all")
    losses = journal.lose_changes(tmp_path, Random(0), "names")
    assert losses == [Undone("/f", "write", 0, 3, "renamed")]


@pytest.mark.parametrize(
    ("afterwards", "content"),
    [
        (lambda file: None, pages("oo0")),
        (lambda file: file.journal.sync_all(), pages("oo0")),
        (lambda file: file.write(PAGE, b"N"), pages("oN0")),
        (lambda file: file.write(3 * PAGE, pages("A")), pages("oo0A")),
        (lambda file: (file.truncate(PAGE), file.truncate(2 * PAGE)), pages("o0")),
    ],
    ids=["retry", "writeback", "page is written again", "append", "truncation"],
)
@pytest.mark.parametrize("syncs", [True, False])
def test_pages_of_a_failed_sync_stay_off_the_disk(tmp_path, afterwards, content, syncs):
    file = File(tmp_path, pages("oo"))
    file.write(0, pages("NNN"))
    file.journal.fail_sync("/f")
    afterwards(file)
    if syncs:
        file.sync()
    found, losses = file.cut("all")
    assert (found, [loss.assumption for loss in losses]) == (content, ["failed sync"])


def test_a_python_pod_can_keep_a_header_without_its_page(tmp_path):
    states = set()
    for seed in range(100):
        file = File(tmp_path, pages("oo"))
        file.write(PAGE, pages("P"))
        file.write(0, pages("H"))
        file.path.write_bytes(file.versions[-1])
        os.utime(file.path, (0, 0))
        file.journal.power_cut(tmp_path, Random(seed))
        states.add(file.path.read_bytes()[::PAGE])
    assert states == {b"oo", b"oP", b"Ho", b"HP"}
