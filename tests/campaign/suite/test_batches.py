"""Many tests in one process of Go, Ginkgo or pytest, and the result of each."""

import sys
from itertools import pairwise

import pytest

from kube_actors.campaign.suite import TestCase, as_batch, is_skipped, results_of
from kube_actors.campaign.suite.go_output import FunctionReader
from tests.campaign.suite.runs import GO_PROJECT, listed, run

PYTESTS = """
import os, time, pytest
@pytest.fixture(scope="session", autouse=True)
def server(): time.sleep(1); yield; time.sleep(1)
@pytest.fixture
def client(): time.sleep(0.05); yield; time.sleep(0.05)
def test_fails(): assert 1 == 2
@pytest.mark.xfail(strict=True)
def test_passes_unexpectedly(): pass
def test_skips(): pytest.skip()
def test_passes(client): pass
def test_exits(): os._exit(0)
@pytest.mark.parametrize("n", range(int(os.environ.get("COUNT", 1))), ids=lambda n: f"{n:080}")
def test_many(n): pass
"""


def run_batch(tests):
    return results_of(tests, run(as_batch(tests)))


def verdicts(results):
    return [
        (name, "failed" if each.failure else "skipped" if each.is_skipped else "passed")
        for name, each in results.items()
    ]


@pytest.fixture
def pytests(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    (tmp_path / "test_a.py").write_text(PYTESTS)
    return lambda setting="": list(
        listed(f"{setting}{sys.executable} -m pytest -x", tmp_path).values()
    )


@pytest.fixture
def go_tests(tmp_path, monkeypatch):
    monkeypatch.chdir(GO_PROJECT)
    return lambda command: listed(command, tmp_path)


def test_a_batch_of_two_programs_is_an_error():
    with pytest.raises(ValueError, match="one program"):
        as_batch([TestCase("TestA", "go", (), "a"), TestCase("TestB", "go", (), "b")])


def test_a_whole_command_is_its_own_batch_and_has_one_result(tmp_path):
    (result,) = run_batch(list(listed("echo broken; false", tmp_path).values())).values()
    assert result.failure.message == "broken"


@pytest.mark.system
def test_a_pytest_batch_goes_on_after_failures_and_its_times_omit_session_fixtures(pytests):
    results = run_batch(pytests()[:4])
    assert [verdict for _, verdict in verdicts(results)] == [
        "failed",
        "failed",
        "skipped",
        "passed",
    ]
    first, *_, last = results.values()
    assert first.failure.source == "def test_fails(): assert 1 == 2"
    assert first.ended_s - first.began_s < 1 < first.began_s
    assert 0.1 <= last.ended_s - last.began_s < 1


@pytest.mark.system
def test_a_pytest_batch_that_exits_fails_the_running_test_and_its_container(pytests):
    tests = pytests()
    results = run_batch([*tests[3:], tests[0].container])
    assert dict(verdicts(results)) == {
        "test_a.py": "failed",
        "test_a.py::test_passes": "passed",
        "test_a.py::test_exits": "failed",
    }


@pytest.mark.system
def test_a_pytest_batch_selects_2000_tests(pytests):
    tests = pytests("COUNT=2001 ")[-2000:]
    assert [each.name for each in run(as_batch(tests)).results] == [test.name for test in tests]


@pytest.mark.system("go")
def test_a_go_batch_reports_each_test_with_its_failed_assertion_despite_long_output(go_tests):
    tests = go_tests("go test -failfast -skip Panic ./plain")
    results = run_batch(list(tests.values()))
    assert dict(verdicts(results)) == {
        "TestFailsInHelper": "failed",
        "TestLogs": "passed",
        "TestSubtests": "failed",
        "TestOnlySkips": "skipped",
        "TestParallelA": "passed",
        "TestParallelB": "passed",
    }
    assert tests.keys() == results.keys()
    in_helper, in_subtest = results["TestFailsInHelper"].failure, results["TestSubtests"].failure
    assert (in_helper.message, in_helper.source[:7]) == ("not ready\n\nat all", "fail(t,")
    assert (in_subtest.message, in_subtest.test) == ("got 1", "TestSubtests/bad")
    assert all(a.ended_s < b.began_s + 0.05 for a, b in pairwise(results.values()))
    assert is_skipped(tests["TestOnlySkips"], run(tests["TestOnlySkips"]))


@pytest.mark.system("go")
def test_a_go_batch_that_panics_omits_the_tests_that_never_ran(go_tests):
    results = run_batch(list(go_tests("go test -run 'Subtests/good|Panic|lA' ./plain").values()))
    assert verdicts(results) == [("TestSubtests", "passed"), ("TestPanics", "failed")]
    assert results["TestPanics"].failure.message.startswith("panic: nil map")


def test_a_go_test_without_marked_errors_fails_at_its_last_message():
    reader = FunctionReader("/shop")
    lines = ["\x16=== RUN   TestA", "    a_test.go:1: step", "    a_test.go:2: timed out"]
    for at_s, text in enumerate([*lines, "\x16--- FAIL: TestA (3.00s)"]):
        reader.feed(at_s, text)
    failure = reader.results()[0].failure
    assert (failure.message, failure.location, failure.at_s) == (
        "timed out",
        "/shop/a_test.go:2",
        2,
    )


@pytest.mark.system("go")
def test_a_go_batch_selects_2000_tests(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    functions = (f"func Test{n}{'Long' * 20}(*testing.T) {{}}\n" for n in range(2001))
    (tmp_path / "a_test.go").write_text(f'package a\nimport "testing"\n{"".join(functions)}')
    (tmp_path / "go.mod").write_text("module a\n")
    tests = list(listed("go test", tmp_path).values())[1:]
    assert [each.name for each in run(as_batch(tests)).results] == [test.name for test in tests]


@pytest.mark.system("go")
@pytest.mark.parametrize("exits", [False, True])
def test_a_ginkgo_batch_reports_each_spec_once_even_if_the_process_exits(go_tests, exits):
    tests = go_tests("go test ./orders" + ("" if exits else " -ginkgo.skip=exits"))
    results = run_batch(list(tests.values()))
    assert verdicts(results) == [
        ("An order that is paid ships (100%)", "passed"),
        ("An order that is paid is billed", "failed"),
        ("An order is skipped", "skipped"),
        ("An order logs", "passed"),
        ("An order exits", "failed") if exits else ("An order comes last", "passed"),
    ]
    ships, billed, *_ = results.values()
    assert (billed.failure.message, billed.failure.source) == ("no bill", 'Fail("no bill")')
    assert ships.began_s > 0.3
    assert ships.ended_s - ships.began_s > 0.05


@pytest.mark.system("go")
def test_a_ginkgo_batch_selects_2000_specs(go_tests):
    tests = [t for t in go_tests("SPECS=2001 go test ./test/e2e").values() if "sells" in t.name][1:]
    assert {each.name for each in run(as_batch(tests)).results} == {test.name for test in tests}
