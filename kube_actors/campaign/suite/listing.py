"""Turns a user's test command into its tests."""

import json
import os
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from attrs import evolve

from kube_actors.campaign.suite import go, pytest
from kube_actors.campaign.suite.cases import Outcome, TestCase
from kube_actors.campaign.suite.commands import recognize

Execute = Callable[[TestCase], Outcome]
"""A function that runs a test binary or pytest with a test's environment, to list the tests."""


def build(line: str, directory: Path, variables: Mapping[str, str]) -> list[TestCase]:
    """Build what a shell command line would test, and return the programs that hold its tests.

    The programs are kept in ``directory``. ``variables`` are added to their environment. Raises
    SuiteError.
    """
    command = recognize(line)
    if command.framework == "go":
        return go.build(command, directory, variables)
    if command.framework == "pytest":
        return [pytest.whole_suite(line, variables)]
    return [TestCase(line, "command", ("/bin/sh", "-c", line), os.getcwd(), variables)]


def as_one_run(program: TestCase) -> TestCase:
    """Return the run of all tests of a program that ``build`` made. Its failure names its test."""
    if program.framework == "pytest":
        return pytest.as_one_run(program)
    return program if program.framework == "command" else go.as_one_run(program)


def passes(test: TestCase, outcome: Outcome) -> dict[str, bool]:
    """Return for each test of a run without failures whether it has passed, or was skipped."""
    if test.framework == "pytest":
        return dict(json.loads(outcome.report or b"{}"))
    return {} if test.framework == "command" else go.passes(outcome)


def is_skipped(test: TestCase, outcome: Outcome) -> bool:
    """Check whether a run without failures has only skipped its tests. pytest's runs fail then."""
    return test.framework in ("go", "ginkgo") and not go.has_pass(outcome)


def list_tests(programs: Sequence[TestCase], execute: Execute) -> list[TestCase]:
    """Return the tests of the programs that ``build`` made, each with a name of its own.

    Raises SuiteError.
    """
    tests: list[TestCase] = []
    for program in programs:
        if program.framework == "command":
            tests.append(program)
        else:
            module = pytest if program.framework == "pytest" else go
            tests += module.list_tests(program, execute)
    directories: dict[str, set[str]] = {}
    for test in (each for member in tests for each in (member, *member.containers)):
        directories.setdefault(test.name, set()).add(test.directory)

    def renamed(test: TestCase) -> TestCase:
        prefix = f"{os.path.relpath(test.directory)}: " if len(directories[test.name]) > 1 else ""
        container = test.container and renamed(test.container)
        return evolve(test, name=prefix + test.name, container=container)

    return list(map(renamed, tests))
