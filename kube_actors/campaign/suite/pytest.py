"""Lists the tests of a pytest command, and reads their failures, through a plugin of pytest."""

import json
import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from attrs import evolve

from kube_actors.campaign.suite.cases import (
    CONTAINED_MAX,
    REPORT,
    UNFINISHED,
    Failure,
    Member,
    Outcome,
    SuiteError,
    TestCase,
    TestResult,
)

_PLUGINS: Final = str(Path(__file__).with_name("plugin"))
_NO_TESTS: Final = 5
"""pytest's exit code if it has collected no test."""


def whole_suite(line: str, variables: Mapping[str, str]) -> TestCase:
    """Return a pytest command line, with the plugin, as one test."""

    inherited = {**os.environ, **variables}
    added = {
        "PYTHONPATH": os.pathsep.join(filter(None, (inherited.get("PYTHONPATH"), _PLUGINS))),
        "PYTEST_PLUGINS": ",".join(
            filter(None, (inherited.get("PYTEST_PLUGINS"), "kube_actors_suite_plugin"))
        ),
        "KUBE_ACTORS_SUITE_REPORT": REPORT,
        "KUBE_ACTORS_SUITE_PLUGINS": _PLUGINS,
    }
    # A command line that sets $PYTHONPATH must keep the directory of the plugin.
    line = line.replace("PYTHONPATH=", 'PYTHONPATH="$KUBE_ACTORS_SUITE_PLUGINS":')
    return TestCase(line, "pytest", ("/bin/sh", "-c", line), os.getcwd(), {**variables, **added})


def as_one_run(suite: TestCase) -> TestCase:
    """Return the run of the selected tests up to the first failure."""
    return evolve(suite, variables={**suite.variables, "KUBE_ACTORS_SUITE_MAXFAIL": "1"})


def as_batch(suite: TestCase) -> TestCase:
    """Return the run of the selected tests that goes on after a failure."""
    return evolve(suite, variables={**suite.variables, "KUBE_ACTORS_SUITE_MAXFAIL": "0"})


def list_tests(suite: TestCase, execute: Callable[[TestCase], Outcome]) -> list[TestCase]:
    """Return the tests that the command selects. Raises SuiteError."""
    listing = execute(suite)
    if listing.exit_code not in (0, _NO_TESTS) or not listing.report:
        raise SuiteError.quoting("pytest cannot list the tests:", listing.texts)
    listed = [Member(*each) for each in json.loads(listing.report)]
    files: dict[str, list[Member]] = {}
    for member in listed:
        files.setdefault(member.scope, []).append(member)
    run = as_one_run(suite)

    def as_test(member: Member) -> TestCase:
        test = evolve(run, name=member.name, members=(member,))
        file, is_in_file, _ = member.name.partition("::")
        if is_in_file and 1 < len(neighbours := files[member.scope]) <= CONTAINED_MAX:
            return evolve(test, container=evolve(test, name=file, members=tuple(neighbours)))
        return test

    return list(map(as_test, listed))


def read_report(report: bytes, began_at: float) -> tuple[list[TestResult], Failure | None]:
    """Return the results and the first failure of a run. ``began_at`` is its Unix time."""
    results, first = dict[str, TestResult](), None
    for line in report.split(b"\n")[:-1]:  # The end of the process may have cut the last line.
        test, failure = json.loads(line), None
        if test["failure"]:
            message, failed_at, path, number = test["failure"]
            failure = Failure.at_line(message, failed_at - began_at, path, number, test["name"])
            first = first or failure
        if test["began_at"]:
            times = (test["began_at"] - began_at, (test["ended_at"] or UNFINISHED) - began_at)
            is_skipped = bool(test["ended_at"]) and not (failure or test["has_passed"])
            results[test["name"]] = TestResult(test["name"], *times, failure, is_skipped)
    return list(results.values()), first
