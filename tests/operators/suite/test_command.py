"""``kube-actors test --suite`` on a real pytest suite and a real ``go test``."""

import re
import shlex
import subprocess
import sys

import pytest

from tests.support.go_project import PROJECT, go_environment

pytestmark = pytest.mark.system

PYTEST = f"{shlex.quote(sys.executable)} -m pytest project.py"
SECRET = "verb=create,resource=secrets,fields=metadata.annotations"


def inject(test, point):
    return "--suite", PYTEST, "--scenario", f"*::{test}", "--inject", point


def test_a_dropped_error_is_found_replayed_accepted_and_passes_when_fixed(search, tmp_path):
    words = "--suite", f"{PYTEST} -k test_secret", "--findings", "1", "--report", "out"
    found = search(*words, FLAW="drops-error")
    assert found.code == 1, found.output
    assert "suite: the test `project.py::TestOrder::test_secret` fails" in found.output
    assert "500 to `create secrets default" in found.output
    assert re.search(r"assertion: project.py:\d+\n +(AssertionError: )?assert \[\]", found.output)
    assert "test_secret" in (tmp_path / "out" / "junit.xml").read_text()

    replay = found.command_after("replay")
    again = search(*replay, "--accepted", "known", "--update-accepted", FLAW="drops-error")
    assert again.data["findings"][0]["ids"] == found.data["findings"][0]["ids"][:1]
    assert search(*replay, "--accepted", "known", FLAW="drops-error").code == 0

    fixed = search(*found.command_after("after a fix"))
    assert fixed.code == 0, fixed.output
    assert "own-request" in fixed.output


@pytest.mark.parametrize(
    ("test", "point", "flaw", "exemption"),
    [
        (
            "test_secret",
            "api-status:500,verb=create,resource=configmaps,fields=metadata.labels",
            "",
            "own-request",
        ),
        ("test_secret", f"api-status:500,{SECRET}", "slow-retry", "impatient"),
        ("test_events", f"api-status:500,{SECRET}", "", "counts"),
    ],
)
def test_a_correct_operator_is_not_blamed_for_its_test(search, test, point, flaw, exemption):
    done = search(*inject(test, point), FLAW=flaw)
    assert f"exempted: 1 ({exemption} 1)" in done.output
    assert done.data["findings"] == []
    # A search whose only fault hit the test has not tested the operator.
    assert done.code == (2 if exemption == "own-request" else 0)


@pytest.mark.parametrize(
    ("test", "point", "flaw", "apart", "text"),
    [
        ("test_secret", f"api-lose-answer,{SECRET}", "not-idempotent", "", "2 times, not 1"),
        ("test_secret", f"crash-after,{SECRET}", "not-idempotent", "process", "2 times, not 1"),
        ("test_secret", f"crash-after,{SECRET}", "not-idempotent", "pod", "2 times, not 1"),
        (
            "test_secret",
            f"api-status:500,{SECRET}",
            "drops-error",
            "process",
            "gets 330 s to recover",
        ),
        (
            "test_deletion",
            "api-lose-answer,verb=delete,resource=secrets",
            "stuck-finalizer",
            "",
            "finalizers: configmaps default/a is stuck on example.com/secret",
        ),
    ],
)
def test_a_bug_is_found_and_its_fix_passes(search, test, point, flaw, apart, text):
    found = search(*inject(test, point), FLAW=flaw, APART=apart)
    assert (found.code, text in found.output) == (1, True), found.output
    fixed = search(*inject(test, point), APART=apart)
    assert (fixed.code, "injected: 1 fault" in fixed.output) == (0, True), fixed.output


def test_a_hot_loop_is_found_though_its_test_passes(search):
    words = "--suite", f"{PYTEST} -k test_secret", "--findings", "1", "--budget", "6"
    done = search(*words, FLAW="hot-loop")
    assert (done.code, "quiescence: `patch configmaps`" in done.output) == (1, True), done.output


def test_tests_that_fail_or_vary_without_faults_are_left_out(search, tmp_path):
    done = search(
        "--suite", f"{PYTEST} -k 'broken or alternates'", "--jobs", "1", "--report", "out"
    )
    assert "test_broken` fails without faults" in done.output
    assert "test_alternates` sometimes fails without faults" in done.output
    assert (done.code, len(done.data["left_out"])) == (2, 2)
    page = (tmp_path / "out" / "report.html").read_text()
    assert "&lt;b&gt;never" in page
    assert "<b>never" not in page


@pytest.mark.parametrize(
    ("more", "words", "code", "text"),
    [
        ("broken", (), 2, "not tested: 1 test that failed without faults"),
        ("skipped", (), 0, "not measured: 1 test that the suite skips"),
        ("absent", ("--fault", "crash-after"), 2, "not tested: no run injected crash-after"),
    ],
)
def test_a_search_passes_only_if_it_tested_what_was_asked_for(search, more, words, code, text):
    suite = f"{PYTEST} -k 'test_secret or {more}'"
    done = search("--suite", suite, "--fault", "api-status:429", *words)
    assert (done.code, text in done.output, "no bug in" in done.output) == (code, True, True), (
        done.output
    )


def test_a_test_that_needs_an_earlier_test_runs_with_its_file(search):
    words = "--suite", f"{PYTEST} -k test_step", "--findings", "1", "--fault", "api-status:500"
    found = search(*words, FLAW="drops-error")
    assert (found.code, found.data["left_out"]) == (1, []), found.output
    assert "the test `project.py` fails" in found.output
    assert search(*found.command_after("replay"), FLAW="drops-error").code == 1


def test_a_repeated_command_continues_until_a_source_file_changes(search, tmp_path):
    words = "--suite", f"{PYTEST} -k test_secret", "--budget", "3", "--jobs", "1"
    outputs = [search(*words, KUBE_ACTORS_NO_CACHE="0").output for _ in range(3)]
    earlier = [int(re.search(r"continued after (\d+)", text)[1]) for text in outputs[1:]]
    assert 0 < earlier[0] < earlier[1]
    (tmp_path / "new.py").touch()
    assert "continued after" not in search(*words, KUBE_ACTORS_NO_CACHE="0").output


def test_a_test_that_passes_only_at_its_second_attempt_has_failed(search, tmp_path):
    (tmp_path / "conftest.py").write_text(
        "from _pytest.runner import runtestprotocol\n"
        "def pytest_runtest_protocol(item):\n"
        "    return bool(runtestprotocol(item, log=False))\n"
    )
    done = search("--suite", f"{PYTEST} -k broken")
    assert "test_broken` fails without faults" in done.output


def test_an_expected_failure_is_no_pass(search, tmp_path):
    (tmp_path / "test_x.py").write_text("import pytest\ndef test_x():\n    pytest.xfail()\n")
    done = search("--suite", PYTEST.replace("project.py", "test_x.py"))
    assert (done.code, "is expected to fail" in done.output) == (2, True), done.output


def test_an_internal_error_of_pytest_is_a_failure_and_no_skip(search, tmp_path):
    (tmp_path / "conftest.py").write_text("def pytest_runtest_logstart():\n    raise OSError\n")
    done = search("--suite", f"{PYTEST} -k test_secret")
    assert "test_secret` fails without faults" in done.output


def test_any_other_command_is_one_test(search):
    words = "--suite", f"true; {PYTEST} -k test_secret", "--inject", f"api-status:500,{SECRET}"
    done = search(*words, FLAW="drops-error")
    assert (done.code, "counts as one test" in done.output) == (1, True), done.output


@pytest.mark.parametrize(
    ("suite", "text"),
    [("true", "no test that has run makes a request"), (f"{PYTEST} -k absent", "selects no test")],
)
def test_a_suite_that_tests_nothing_does_not_pass(search, suite, text):
    done = search("--suite", suite)
    assert (done.code, text in done.output) == (2, True), done.output


@pytest.mark.system("go")
def test_a_dropped_error_is_found_under_go_test_with_envtest(search):
    variables = go_environment() | {"GOCACHE": go_cache()}
    words = "--suite", "go test -run 'TestSitesBecomeReady/first' .", "--findings", "1"
    found = search(*words, directory=PROJECT, variables=variables, DROP_ERRORS="1")
    assert found.code == 1, found.output
    assert "the test `TestSitesBecomeReady` fails" in found.output
    assert "assertion: operator_test.go:" in found.output
    fixed = search(*found.command_after("replay"), directory=PROJECT, variables=variables)
    assert fixed.code == 0, fixed.output


def go_cache():
    """Return Go's build cache, which would move with $XDG_CACHE_HOME."""
    return subprocess.check_output(["go", "env", "GOCACHE"], text=True).strip()


def test_a_suite_whose_set_up_fails_is_given_up_after_few_runs(search, tmp_path):
    (tmp_path / "conftest.py").write_text(
        "import os\n"
        "def pytest_runtestloop(session):\n"
        "    if not session.config.option.collectonly:\n"
        "        os._exit(1)\n"
    )
    done = search("--suite", PYTEST, "--jobs", "1")
    assert (done.code, len(done.data["left_out"])) == (2, 8), done.output
    assert done.data["runs"] < 8


def test_tests_that_listen_on_a_fixed_port_still_run_in_parallel(search, tmp_path):
    (tmp_path / "conftest.py").write_text(
        # Two runs need not overlap, so the port is always taken in the network of the listing.
        "import os, pathlib, socket\n"
        "network, first = os.readlink('/proc/self/ns/net'), pathlib.Path('network')\n"
        "if not first.exists():\n"
        "    first.write_text(network)\n"
        "if network == first.read_text():\n"
        "    other_run = socket.create_server(('127.0.0.1', 8080))\n"
        "def pytest_runtest_setup(item):\n"
        "    item.config.metrics = socket.create_server(('127.0.0.1', 8080))\n"
    )
    words = "--suite", f"{PYTEST} -k test_secret", "--fault", "api-lose-answer", "--jobs", "2"
    done = search(*words, "--budget", "8")
    assert done.code == 0, done.output
    assert any("a network of its own" in note for note in done.data["notes"]), done.data


def test_a_test_that_fails_only_after_another_is_a_printed_exemption(search, tmp_path):
    (tmp_path / "test_x.py").write_text(
        "seen = []\ndef test_a():\n    seen.append(1)\ndef test_b():\n    assert not seen\n"
    )
    done = search("--suite", PYTEST.replace("project.py", "test_x.py"))
    assert ("(passes-alone 1)" in done.output, done.data["left_out"]) == (True, []), done.output
