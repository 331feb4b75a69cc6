"""Fault-free runs and progress are kept between searches, until an input changes."""

import os
import pickle
import re
import zlib
from pathlib import Path
from typing import Any

import pytest

from kube_actors.operators import Command, OperatorTest, Program, search
from kube_actors.operators.record.record import OperatorRecord
from kube_actors.operators.run_cache.entries import Cache
from tests.operators.corpus import FOLDER, SETUP

FILES = {
    "work/settings.ini": "a",
    "work/step.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}",
    "scripts/start": '#!/bin/sh\nexec "$(dirname "$0")/../built/manager" --rules=$RULES/all',
    "built/manager": "\x7fELF",
    "rules/all": "a",
    "source/main.js": "",
    "source/imported.js": "",
}


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.chdir(tmp_path / "work")
    monkeypatch.setenv("RULES", str(tmp_path / "rules"))
    return tmp_path


def open_cache(**options: Any) -> Cache:
    command = Command("../scripts/start ../source/main.js", skip_idle=False)
    return Cache.open("kept", OperatorTest(command, steps=["step.yaml"], **options))


@pytest.mark.system
@pytest.mark.parametrize("name", FILES)
def test_a_changed_file_invalidates_the_cache(root: Path, name: str) -> None:
    open_cache().save("run", OperatorRecord(7))
    Path("output.log").write_text("This is no input.")
    assert open_cache().load("run") == OperatorRecord(7)
    before = (root / name).stat()
    (root / name).write_text(FILES[name] + "\n")
    os.utime(root / name, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert open_cache().load("run") is None


@pytest.mark.linux("operators as commands")
def test_changed_options_or_environment_invalidate_the_cache(
    root: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    open_cache().save("run", OperatorRecord(7))
    assert open_cache(nodes=2).load("run") is None
    assert "the cache is not used" in open_cache(expect=lambda objects: True).notes[0]
    monkeypatch.setenv("MODE", "other")
    assert open_cache().load("run") is None


@pytest.mark.parametrize(
    "content",
    [b"[", b"3", pickle.dumps(OperatorRecord(7)), rb'{"\u0000type": "Path", "content": "a"}'],
    ids=["cut", "number", "pickle", "class"],
)
def test_a_damaged_or_unrecognized_cache_entry_is_ignored(tmp_path: Path, content: bytes) -> None:
    for name in ("run", "progress"):
        (tmp_path / name).write_bytes(zlib.compress(content))
    assert (Cache(tmp_path).load("run"), Cache(tmp_path).turn("a")) == (None, 0)


def test_cache_orders_failed_runs_first_and_other_runs_by_how_often_they_have_run(
    tmp_path: Path,
) -> None:
    for run in "abb":
        Cache(tmp_path).add(run, revealed=run == "a")
    assert list(map(Cache(tmp_path).turn, "abc")) == [-1, 2, 0]


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_search_resumes_from_the_cache_unless_the_operator_behaves_differently(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # This stands for a change to an input that the fingerprint misses.
    monkeypatch.setattr("kube_actors.operators.run_cache.entries.fingerprint", lambda *_: "0" * 32)

    def run_search(name: str) -> Any:
        program = Program(FOLDER / f"{name}.py", {"MENDED": "1"})
        program.linger_s = 0
        test = OperatorTest(program, setup=SETUP, schedules=1, settle_s=5)
        return search(test, explore=True, budget=1, cache=tmp_path)

    first, second, other = map(run_search, ("swallowed_conflict", "swallowed_conflict", "hot_loop"))
    assert second.fault_free == first.fault_free
    assert second.covered != first.covered
    assert re.search("from the cache: 2.*\n.*earlier commands.*: 1", "\n".join(second.notes))
    assert (other.notes, other.findings) == ([], [])
