"""Scratch directories: gone with their process, or swept by the next one."""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from kube_actors.cluster import sweep_scratch
from kube_actors.cluster.directory import DataDirectoryError, cluster_directory

KILLED = """
import os, tempfile
from kube_actors.cluster.directory import cluster_directory
tempfile.tempdir = {place!r}
with cluster_directory(None) as directory:
    (directory / "pod").mkdir()
    os.kill(os.getpid(), 9)
"""


@pytest.mark.system
def test_what_a_killed_process_left_is_swept(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    program = KILLED.format(place=str(tmp_path))
    done = subprocess.run([sys.executable, "-c", program], check=False)
    assert done.returncode == -9
    (left,) = tmp_path.iterdir()
    assert (left / "pod").exists()
    foreign = tmp_path / "kube-actors-without-a-lock"
    foreign.mkdir()
    with cluster_directory(None) as mine:
        sweep_scratch()
        assert sorted(tmp_path.iterdir()) == sorted([foreign, mine])
    assert list(tmp_path.iterdir()) == [foreign]


def test_what_somebody_kept_is_never_swept_whatever_its_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    kept = tmp_path / "kube-actors-data"
    with cluster_directory(kept):
        (kept / "store").mkdir()
    sweep_scratch()
    assert (kept / "store").exists()


def test_a_copy_of_a_scratch_directory_is_not_swept(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    with cluster_directory(None) as scratch:
        copy = shutil.copytree(scratch, tmp_path / "kube-actors-demo")
    sweep_scratch()
    assert copy.exists()


@pytest.mark.parametrize("names", ["network", "ip-version", "lock masters shutdown"])
def test_a_first_start_refuses_foreign_files_with_our_names(names, tmp_path):
    for name in names.split():
        (tmp_path / name).write_text("mine")
    with pytest.raises(DataDirectoryError, match="would delete"), cluster_directory(tmp_path):
        pass


def test_another_programs_empty_lock_does_not_make_a_directory_ours(tmp_path):
    (tmp_path / "lock").touch()
    (tmp_path / "shutdown").write_text("mine")
    with pytest.raises(DataDirectoryError, match="would delete"), cluster_directory(tmp_path):
        pass


@pytest.mark.parametrize("inner", ["store", "store/1"])
def test_no_cluster_starts_inside_the_store_of_another(inner, tmp_path):
    (tmp_path / "store/1").mkdir(parents=True)
    (tmp_path / "masters").write_text("3")
    with (
        pytest.raises(DataDirectoryError, match="part of the store"),
        cluster_directory(tmp_path / inner),
    ):
        pass
    assert [path.name for path in (tmp_path / "store").rglob("*")] == ["1"]
