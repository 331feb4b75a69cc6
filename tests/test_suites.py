"""The rules of the suites hold: a hidden skip and a soak test with a fixed result are errors."""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support.suites import pytest_ignore_collect, pytest_itemcollected
from tests.support.time_limit import PROPERTY_S, SEARCH_S, in_turns, slice_s
from tests.testing.suites import run_suite

TESTS = """
import pytest
from tests.support.suites import ALLOWED_SKIPS

def test_unmarked():
    pytest.skip(ALLOWED_SKIPS[0])

@pytest.mark.system("no-such-program")
def test_program():
    pass

@pytest.mark.system("sh")
def test_kernel():
    pytest.skip(ALLOWED_SKIPS[0])
"""


def run(directory: Path, source: str, *options: str, **variables: str) -> str:
    support = directory / "tests" / "support"
    support.mkdir(parents=True)
    (support.parent / "__init__.py").touch()
    for name in ("__init__.py", "suites.py", "programs.py", "polling.py", "time_limit.py"):
        shutil.copy(Path(__file__).with_name("support") / name, support)
    files = {"test_it.py": source, "pytest.ini": "[pytest]\nmarkers =\n system\n soak"}
    return run_suite(directory, files, "-rf", "-p", "tests.support.suites", *options, **variables)


@pytest.mark.system
@pytest.mark.parametrize(
    ("ci", "failed"), [("", "1 failed, 2 skipped"), ("true", "1 failed, 1 skipped, 1 error")]
)
def test_only_a_system_test_may_skip_and_in_ci_only_for_a_listed_reason(tmp_path, ci, failed):
    output = run(tmp_path, TESTS, CI=ci)
    assert failed in output
    assert "FAILED test_it.py::test_unmarked" in output
    assert ("no-such-program is not installed" in output) == bool(ci)


@pytest.mark.parametrize(
    ("line", "expression", "is_ignored"),
    [
        ("pytestmark = pytest.mark.system", "not system and not soak", True),
        ("pytestmark = [a, pytest.mark.system('sh')]", "not system and not soak", True),
        ("pytestmark = pytest.mark.system", "system and not soak", False),
        ("pytestmark = pytest.mark.system", "", False),
        ("pytestmark = pytest.mark.anyio", "system and not soak", True),
        ("class Test:\n    pytestmark = pytest.mark.system", "not system and not soak", False),
        ("pytestmark = pytest.mark.anyio\n@pytest.mark.system", "not system and not soak", False),
    ],
)
def test_a_suite_ignores_only_files_without_its_tests(tmp_path, line, expression, is_ignored):
    (path := tmp_path / "test_it.py").write_text(f"import pytest\n{line}\n")
    config = SimpleNamespace(option=SimpleNamespace(markexpr=expression))
    assert pytest_ignore_collect(path, config) is (is_ignored or None)


def test_a_system_test_that_its_suite_would_miss_is_an_error(tmp_path):
    (path := tmp_path / "test_it.py").write_text("from other import pytestmark")
    item = SimpleNamespace(path=path, nodeid="it", get_closest_marker="system".__eq__)
    with pytest.raises(pytest.UsageError, match="would miss it"):
        pytest_itemcollected(item)


@pytest.mark.system
def test_a_soak_test_must_take_new_seeds(tmp_path):
    output = run(tmp_path, "import pytest\n@pytest.mark.soak\ndef test_fixed(): pass")
    assert "does not use the fixture first_seed" in output


@pytest.mark.system
def test_soak_draws_new_examples_in_ci_too():
    code = "import tests.conftest, hypothesis; print(hypothesis.settings().derandomize)"
    env = {**os.environ, "CI": "true", "HYPOTHESIS_PROFILE": "explore"}
    root = Path(__file__).parents[1]
    assert subprocess.check_output([sys.executable, "-c", code], env=env, cwd=root) == b"False\n"


SEARCHES = """
import os, signal, pytest, tests.support.time_limit
tests.support.time_limit.GRACE_S = 0.2
tests.support.time_limit.PROPERTY_S = 60

def test_passes(): pass
def test_finds(): assert not "a bug"
def test_dies(): os._exit(0)

@pytest.mark.parametrize("case", range(5))
def test_endless(case):
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.pause()
"""


@pytest.mark.system
def test_a_time_limit_keeps_findings_and_lists_what_did_not_finish(tmp_path):
    output = run(tmp_path, SEARCHES, "-p", "tests.support.time_limit", "--minutes=0.1", "--forks=2")
    assert "2 failed, 1 passed" in output
    assert "assert not 'a bug'" in output
    assert "ended without a result" in output
    assert "test_endless: 2 stopped early, 3 not run" in output


def case(nodeid: str, is_soak: bool = True) -> SimpleNamespace:
    return SimpleNamespace(nodeid=nodeid, get_closest_marker=lambda _: is_soak)


def test_every_search_has_a_turn_before_any_has_its_second():
    cases = [*(case(f"many[{number}]") for number in range(50)), case("one")]
    first, second = ([each.nodeid for each in in_turns(cases, seed)] for seed in (1, 2))
    assert "one" in first[:2]
    assert first != second
    assert sorted(first) == sorted(each.nodeid for each in cases)


def test_a_time_slice_grows_with_the_limit_and_has_a_minimum():
    waiting = [case("search"), case("property", is_soak=False)]
    assert slice_s(waiting, 1) == SEARCH_S
    assert slice_s(waiting, 10 * (SEARCH_S + PROPERTY_S)) == 10 * SEARCH_S
