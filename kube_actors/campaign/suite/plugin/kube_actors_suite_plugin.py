"""A pytest plugin that lists the tests of a pytest command, or runs some and reports on each.

It is loaded into the user's interpreter, which may lack kube_actors and may be an old Python. Its
directory is put on ``$PYTHONPATH``, and so holds nothing else.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Iterator
from typing import Any

import pytest

# A pytest that a test starts must not see these. Without _MAXFAIL, tests are only listed.
_REPORT = os.environ.pop("KUBE_ACTORS_SUITE_REPORT", "")
_MAXFAIL = os.environ.pop("KUBE_ACTORS_SUITE_MAXFAIL", "")
_BLANK = dict.fromkeys(("name", "began_at", "ended_at", "failure", "has_passed", "is_set_up"))
_chosen: dict[str, str] = {}
"""The file of each test that is to run. If it is empty, all tests run."""
_test: dict[str, Any] = dict(_BLANK)
"""What is known of the running test. Each change is a line of the report, to survive a crash."""
_verdicts: set[str] = set()


def _write(**changes: object) -> None:
    _test.update(changes)
    if _MAXFAIL:
        with open(_REPORT, "a", encoding="ascii") as file:
            file.write(json.dumps(_test) + "\n")


def pytest_load_initial_conftests(early_config: Any, args: list[str]) -> None:
    """Run in one process, and do not fail one test for the coverage of the whole suite."""
    if not _REPORT:
        return
    if early_config.pluginmanager.hasplugin("xdist"):
        args.append("--numprocesses=0")
    if early_config.pluginmanager.hasplugin("pytest_cov"):
        args.append("--cov-fail-under=0")
    args.append(f"--maxfail={_MAXFAIL}" if _MAXFAIL else "--collect-only")
    with open(f"{_REPORT}.members", encoding="ascii") as file:
        _chosen.update(json.load(file))


def pytest_configure(config: Any) -> None:
    """Collect only the files of the chosen tests."""
    if _chosen:
        config.args = list(dict.fromkeys(_chosen.values()))


def pytest_collection_modifyitems(items: list[Any]) -> None:
    """Keep only the chosen tests."""
    if _chosen:
        items[:] = [item for item in items if item.nodeid in _chosen]


def pytest_collection_finish(session: Any) -> None:
    """Write the list of tests."""
    if _REPORT and not _MAXFAIL:
        with open(_REPORT, "w", encoding="ascii") as file:
            json.dump([[item.nodeid, _file_of(item)] for item in session.items], file)


def _file_of(item: Any) -> str:
    # ``path`` needs pytest 7, and ``fspath`` the plugin ``legacypath``, which can be disabled.
    return str(getattr(item, "path", None) or item.fspath)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item: Any, nextitem: Any) -> object:
    """Begin a test, and run it without the plugins that would repeat it after a failure."""
    _write(**{**_BLANK, "name": item.nodeid, "began_at": time.time()})
    plugins = item.config.pluginmanager
    if _MAXFAIL and any(map(plugins.hasplugin, ("rerunfailures", "flaky"))):
        return plugins.getplugin("runner").pytest_runtest_protocol(item, nextitem)
    return None


@pytest.hookimpl(hookwrapper=True)
def pytest_fixture_setup(fixturedef: Any) -> Iterator[None]:
    """Leave session fixtures out of the times of the tests that set them up and tear them down."""
    yield
    if fixturedef.scope == "session":
        fixturedef.addfinalizer(_end)  # The finalizer that is added last runs first.
        if not _test["is_set_up"]:
            _write(began_at=time.time())


def _end() -> None:
    if _test["is_set_up"] and not _test["ended_at"]:
        _write(ended_at=time.time())


def pytest_runtest_logreport(report: Any) -> None:
    """Note the result of a test's set-up, call or teardown."""
    _test["is_set_up"] = True
    if report.when == "call" and report.passed:
        _verdicts.add("passed")
        _test["has_passed"] = True
    elif report.failed and isinstance(report.longrepr, str):  # A strict xfail has no exception.
        _fail(report.nodeid, report.longrepr, time.time())


def pytest_runtest_logfinish() -> None:
    """End a test."""
    _end()


def pytest_exception_interact(node: Any, call: Any) -> None:
    """Note an exception, with the innermost line of the project's code that it passed."""
    root = str(node.config.rootpath)
    frames = [(str(entry.path), entry.lineno + 1) for entry in call.excinfo.traceback]
    own = [each for each in frames if each[0].startswith(root) and "site-packages" not in each[0]]
    failed_at = getattr(call, "stop", time.time())
    _fail(node.nodeid, call.excinfo.exconly(), failed_at, *(own or frames)[-1])


def _fail(name: str, message: str, failed_at: float, path: str = "", line: int = 0) -> None:
    _verdicts.add("failed")
    if not _test["failure"]:
        _write(name=name, failure=[message, failed_at, path, line])


def pytest_sessionfinish(session: Any) -> None:
    """Fail a run without a pass, or with a rerun after a failure."""
    is_regular = session.exitstatus in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED)
    if _MAXFAIL and not _verdicts and is_regular:
        _test.update(_BLANK)
        _fail("", "the test is skipped, or is expected to fail", time.time())
    if _MAXFAIL and "failed" in _verdicts:
        session.exitstatus = 1
