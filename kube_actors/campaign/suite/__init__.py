"""A user's own test suite: lists the tests of a test command, and runs one test at a time.

``go test``, Ginkgo and pytest are built once, and are split into their tests. Any other command is
one test. This package knows nothing of clusters: the caller gives each run its environment.
"""

from kube_actors.campaign.suite.cases import SKIPPED, Failure, Line, Outcome, SuiteError, TestCase
from kube_actors.campaign.suite.listing import (
    Execute,
    as_one_run,
    build,
    is_skipped,
    list_tests,
    passes,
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
    "as_one_run",
    "build",
    "is_skipped",
    "list_tests",
    "passes",
]
