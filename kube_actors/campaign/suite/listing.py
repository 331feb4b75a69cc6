"""Turns a user's test command into its tests."""

import os
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from attrs import evolve

from kube_actors.campaign.suite import go, pytest
from kube_actors.campaign.suite.cases import Outcome, TestCase, TestResult
from kube_actors.campaign.suite.commands import recognize

Execute = Callable[[TestCase], Outcome]
"""A function that runs a test binary or pytest with a test's environment, to list the tests."""


def build(line: str, directory: Path, variables: Mapping[str, str]) -> list[TestCase]:
    """Build what a shell command line would test, and return the programs that hold its tests.

    The programs are kept in ``directory``. ``variables`` are added to their environment. Raises
    SuiteError.
    """
    command = recognize(line)
    if command.framework in ("go", "ginkgo"):
        return go.build(command, directory, variables)
    if command.framework == "pytest":
        return [pytest.whole_suite(line, variables)]
    return [TestCase(line, "command", ("/bin/sh", "-c", line), os.getcwd(), variables)]


def as_one_run(program: TestCase) -> TestCase:
    """Return the run of all tests of a program that ``build`` made. Its failure names its test."""
    if program.framework == "pytest":
        return pytest.as_one_run(program)
    return program if program.framework == "command" else go.as_one_run(program)


def as_batch(tests: Sequence[TestCase]) -> TestCase:
    """Return one run of exactly these tests, one after another, that goes on after a failure.

    The framework chooses their order. Go may run a parallel test between the parallel subtests of
    another. Raises ValueError unless the tests are of one ``program``.
    """
    if len(programs := {test.program for test in tests}) != 1:
        raise ValueError(f"a batch needs the tests of one program, but got {sorted(programs)}")
    first = tests[0]
    if first.framework == "command":
        return first
    members = tuple(dict.fromkeys(member for test in tests for member in test.members))
    name = first.name if len(tests) == 1 else f"{first.name} and {len(tests) - 1} more"
    batch = evolve(first, name=name, members=members, container=None)
    return pytest.as_batch(batch) if first.framework == "pytest" else go.as_batch(batch)


def results_of(tests: Sequence[TestCase], outcome: Outcome) -> dict[str, TestResult]:
    """Return the results of those ``tests`` that have run, by name and in the order of execution.

    A container's result spans the results of its tests, and has their first failure.
    """
    owners: dict[str, list[str]] = {}
    for test in tests:
        for name in {member.name for member in test.members} or {test.name}:
            owners.setdefault(name, []).append(test.name)
    found: dict[str, TestResult] = {}
    for result in outcome.results:
        for name in owners.get(result.name, ()):
            first = found.get(name, result)
            found[name] = evolve(
                first,
                name=name,
                ended_s=result.ended_s,
                failure=first.failure or result.failure,
                is_skipped=first.is_skipped and result.is_skipped,
            )
    return found


def is_skipped(test: TestCase, outcome: Outcome) -> bool:
    """Check whether a run of ``test`` without failures has only skipped its tests."""
    return test.framework != "command" and all(result.is_skipped for result in outcome.results)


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
