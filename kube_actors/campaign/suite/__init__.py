"""A user's own test suite: lists the tests of a test command, and runs one or many of them.

``go test``, Ginkgo and pytest are built once, and are split into their tests. Any other command is
one test. This package knows nothing of clusters: the caller gives each run its environment.
"""

from kube_actors.campaign.suite.cases import (
    SKIPPED,
    Failure,
    Line,
    Outcome,
    SuiteError,
    TestCase,
    TestResult,
)
from kube_actors.campaign.suite.listing import (
    Execute,
    as_batch,
    as_one_run,
    build,
    is_skipped,
    list_tests,
    results_of,
)
from kube_actors.campaign.suite.process import TestProcess

__all__ = [
    "Execute",
    "Failure",
    "Line",
    "Outcome",
    "SKIPPED",
    "SuiteError",
    "TestCase",
    "TestProcess",
    "TestResult",
    "as_batch",
    "as_one_run",
    "build",
    "is_skipped",
    "list_tests",
    "results_of",
]
