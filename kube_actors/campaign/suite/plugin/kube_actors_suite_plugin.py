"""A pytest plugin that lists the tests of a pytest command, or runs one and reports its failure.

It is loaded into the user's interpreter, which may lack kube_actors and may be an old Python. Its
directory is put on ``$PYTHONPATH``, and so holds nothing else.
"""

from __future__ import annotations

import json
import os
import time
from typing import Any

# A pytest that a test starts must not see these.
_REPORT = os.environ.pop("KUBE_ACTORS_SUITE_REPORT", "")
_TEST, _FILE = (os.environ.pop(f"KUBE_ACTORS_SUITE_{name}", "") for name in ("TEST", "FILE"))
_ALL = "*"
_failures: list[object] = []
_has_passed: dict[str, bool] = {}
"""For each test that has passed or was skipped, whether it has passed."""


def _write(value: object) -> None:
    with open(_REPORT, "w", encoding="ascii") as file:
        json.dump(value, file)


def pytest_load_initial_conftests(early_config: Any, args: list[str]) -> None:
    """Run in one process, and do not fail one test for the coverage of the whole suite."""
    if not _REPORT:
        return
    if early_config.pluginmanager.hasplugin("xdist"):
        args.append("--numprocesses=0")
    if early_config.pluginmanager.hasplugin("pytest_cov"):
        args.append("--cov-fail-under=0")
    args.append("--exitfirst" if _TEST else "--collect-only")


def pytest_configure(config: Any) -> None:
    """Collect only the file of the chosen test."""
    if _FILE:
        config.args = [_FILE]


def pytest_collection_modifyitems(items: list[Any]) -> None:
    """Keep only the chosen test, or the tests of the chosen file."""
    if _TEST not in ("", _ALL):
        items[:] = [item for item in items if _TEST in (item.nodeid, item.nodeid.split("::")[0])]


def pytest_collection_finish(session: Any) -> None:
    """Write the list of tests."""
    if _REPORT and not _TEST:
        _write([[item.nodeid, str(item.fspath)] for item in session.items])


def pytest_exception_interact(node: Any, call: Any) -> None:
    """Write the first exception, with the innermost line of the project's code that it passed."""
    if not _TEST or _failures:
        return
    _failures.append(call)
    root = str(node.config.rootdir)
    frames = [(str(entry.path), entry.lineno + 1) for entry in call.excinfo.traceback]
    own = [each for each in frames if each[0].startswith(root) and "site-packages" not in each[0]]
    failed_at = getattr(call, "stop", time.time())
    _write([call.excinfo.exconly(), failed_at, *(own or frames)[-1], node.nodeid])


def pytest_sessionfinish(session: Any) -> None:
    """Fail a run without a pass, or with a rerun after a failure; else write the results."""
    if _TEST and not (_failures or any(_has_passed.values())):
        _failures.append(session)
        _write(["the test is skipped, or is expected to fail", time.time(), "", 0, ""])
    if _failures:
        session.exitstatus = 1
    elif _TEST:
        _write(_has_passed)


def pytest_runtest_logreport(report: Any) -> None:
    """Note each test that has passed or was skipped."""
    if report.skipped or (report.when == "call" and report.passed):
        _has_passed[report.nodeid] = report.passed
