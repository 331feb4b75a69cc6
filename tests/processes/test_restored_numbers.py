"""The numbers of restored masters after replacements, and the advice for a wrong ``--join``."""

import re
from pathlib import Path

import pytest

from kube_actors.cluster.directory import DataDirectoryError, read_stored_number, store_number
from kube_actors.cluster.processes import parse_join
from kube_actors.cluster.processes.master import _keep_place
from kube_actors.store.disk import Identity, IdentityFile


def with_log(directory: Path, size: int = 0) -> Path:
    """Give a directory a log; with ``size``, it looks like the result of ``restore --one``."""
    (directory / "store").mkdir(parents=True, exist_ok=True)
    (directory / "store/log-1.seg").touch()
    if size:
        store_number(directory, "masters", size)
    return directory


def start(directory: Path, name: str, masters: str) -> int | None:
    join = parse_join([f"{each}=h:{each[1]}" for each in masters.split()])
    _keep_place(directory, join, name, promote=True)
    return read_stored_number(directory, "number")


def advice(directory: Path, name: str, masters: str) -> str:
    """Return the masters that a rejected start proposes, and check that it changed nothing."""

    def files() -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}

    before = files()
    with pytest.raises(DataDirectoryError) as rejection:
        start(directory, name, masters)
    assert files() == before
    return " ".join(re.findall(r"--join (\S+)=", str(rejection.value)))


@pytest.mark.parametrize(
    ("size", "name", "usual", "proposed"),
    [
        (3, "m4", "m1 m2 m3 m4@4", "m1@1 m2@2 m4@3"),
        (3, "m4", "m2@2 m3@3 m4@4", "m4@1 m2@2 m3@3"),
        (3, "m1", "m1 m2 m4@4", "m1@1 m2@2 m4@3"),
        (3, "m5", "m1 m2 m3 m4@4 m5@5", "m1@1 m4@2 m5@3"),
        (5, "m6", "m1 m2 m3 m4 m5 m6@6", "m1@1 m2@2 m3@3 m4@4 m6@5"),
        (1, "m2", "m1@1 m2@2", "m2@1"),
    ],
)
def test_a_restored_master_without_a_place_proposes_a_list_that_all_accept(
    tmp_path: Path, size: int, name: str, usual: str, proposed: str
) -> None:
    assert advice(with_log(tmp_path / name, size), name, usual) == proposed
    names = [each[:2] for each in proposed.split()]
    numbers = [start(with_log(tmp_path / each, size), each, proposed) for each in names]
    assert numbers == list(range(1, size + 1))


@pytest.mark.parametrize(
    ("size", "name", "masters"),
    [
        (3, "m2", "m1 m2 m3 m4@4"),
        (3, "m2", "m2@2 m3@3 m4@4"),
        (5, "m2", "m1 m2 m3 m4@4 m5@5"),
        (5, "m5", "m1 m2 m3 m4@4 m5@5"),
    ],
)
def test_a_restored_master_keeps_a_number_that_the_new_group_has(
    tmp_path: Path, size: int, name: str, masters: str
) -> None:
    assert start(with_log(tmp_path, size), name, masters) == int(name[1])


def test_a_restored_directory_that_recorded_an_impossible_number_is_repaired(
    tmp_path: Path,
) -> None:
    store_number(with_log(tmp_path, 3), "number", 4)
    IdentityFile(tmp_path / "store").keep(Identity(4, promote=True))
    assert start(tmp_path, "m4", "m1 m2 m4") == 3
    assert IdentityFile(tmp_path / "store").load() == Identity()


def test_an_added_master_is_never_taken_for_an_initial_one(tmp_path: Path) -> None:
    start(tmp_path, "m4", "m1 m2 m3 m4@4")
    IdentityFile(with_log(tmp_path) / "store").keep(identity := Identity(4, incarnation=7))
    assert advice(tmp_path, "m4", "m1 m2 m4") == "m4@4"
    store_number(tmp_path, "masters", 3)  # As earlier releases did before that rejection.
    assert start(tmp_path, "m4", "m1@1 m2@2 m4@4") == 4
    assert read_stored_number(tmp_path, "masters") is None
    assert IdentityFile(tmp_path / "store").load() == identity
