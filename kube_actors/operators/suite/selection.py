"""Builds a suite, and finds the tests that the user has chosen."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from fnmatch import fnmatchcase
from functools import partial

from kube_actors.campaign import suggestion
from kube_actors.campaign.suite import Outcome, SuiteError, TestCase, build, list_tests
from kube_actors.cluster import cluster_directory
from kube_actors.operators.suite.record import SuiteRunPlan
from kube_actors.operators.suite.run import run_test
from kube_actors.operators.suite.settings import Settings
from kube_actors.operators.suite.tasks import FIRST_LIMIT_S


@contextmanager
def prepared(settings: Settings) -> Iterator[list[TestCase]]:
    """Build the suite, and yield the chosen tests, which can run until the block ends.

    Raises SuiteError.
    """

    def execute(program: TestCase) -> Outcome:
        has_kubeconfig = program.framework == "pytest" or not program.uses_envtest
        run = partial(run_test, program, SuiteRunPlan(), settings.clusters, FIRST_LIMIT_S)
        if (outcome := run(has_kubeconfig=False).outcome).failure and has_kubeconfig:
            return run(has_kubeconfig=True).outcome
        return outcome

    with cluster_directory(None) as directory:
        tests = list_tests(build(settings.command, directory, settings.variables), execute)
        if not tests:
            raise SuiteError(f"`{settings.command}` selects no test")
        chosen = (test for pattern in settings.names or ["*"] for test in _named(tests, pattern))
        yield list({test.name: test for test in chosen}.values())


def with_containers(tests: Sequence[TestCase]) -> dict[str, TestCase]:
    """Return the tests, and the files or Ginkgo containers that hold them, by name."""
    return {each.name: each for test in tests for each in (test, *test.containers)}


def _named(tests: Sequence[TestCase], pattern: str) -> list[TestCase]:
    """Return the test, file or Ginkgo container of this name, or the tests that match its ``*``."""
    if exact := with_containers(tests).get(pattern):
        return [exact]
    wildcards = pattern.replace("[", "[[]")
    if matches := [test for test in tests if fnmatchcase(test.name, wildcards)]:
        return matches
    hint = suggestion(pattern, [test.name for test in tests]) or "; --list-scenarios lists them"
    raise SuiteError(f"--scenario: no test is named {pattern!r}{hint}")
