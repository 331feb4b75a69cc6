"""Lists the tests of a pytest command, and reads their failures, through a plugin of pytest."""

import json
import os
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from attrs import evolve

from kube_actors.campaign.suite.cases import (
    CONTAINED_MAX,
    REPORT,
    Failure,
    Outcome,
    SuiteError,
    TestCase,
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
    """Return the run of all the tests that the command selects, up to the first failure."""
    return evolve(suite, variables={**suite.variables, "KUBE_ACTORS_SUITE_TEST": "*"})


def list_tests(suite: TestCase, execute: Callable[[TestCase], Outcome]) -> list[TestCase]:
    """Return the tests that the command selects. Raises SuiteError."""
    listing = execute(suite)
    if listing.exit_code not in (0, _NO_TESTS) or not listing.report:
        raise SuiteError.quoting("pytest cannot list the tests:", listing.texts)
    listed = json.loads(listing.report)
    counts = Counter(path for _, path in listed)

    def as_test(name: str, path: str) -> TestCase:
        chosen = {"KUBE_ACTORS_SUITE_TEST": name, "KUBE_ACTORS_SUITE_FILE": path}
        file, is_in_file, _ = name.partition("::")
        has_container = is_in_file and 1 < counts[path] <= CONTAINED_MAX
        container = as_test(file, path) if has_container else None
        variables = {**suite.variables, **chosen}
        return evolve(suite, name=name, group=path, variables=variables, container=container)

    return [as_test(name, path) for name, path in listed]


def failure(report: bytes, began_at: float) -> Failure | None:
    """Return the failure in the plugin's report. ``began_at`` is the run's Unix time."""
    with suppress(ValueError):
        match json.loads(report):
            case [message, failed_at, path, line, test]:
                return Failure.at_line(message, failed_at - began_at, path, line, test)
    return None
