"""One test of a user's suite, and the outcome of one run of that test."""

import linecache
from collections.abc import Mapping, Sequence
from typing import Final, Literal, NamedTuple

from attrs import Factory, frozen

REPORT: Final = "{kube-actors-report}"
"""In a test's arguments and variables, stands for the file to which a run writes its report."""
SKIPPED: Final = "the test is skipped, or is expected to fail"
"""The message of a run in which no test has passed or failed. The pytest plugin has a copy."""
CONTAINED_MAX: Final = 40
"""A container with more tests is too slow to be run as one test."""
UNFINISHED: Final = float("inf")
"""The end of a test that is still running. No result in an ``Outcome`` has it."""
_QUOTED_LINES: Final = 25

Framework = Literal["go", "ginkgo", "pytest", "command"]


class SuiteError(ValueError):
    """A suite cannot be built or listed. The message quotes the end of the command's output."""

    @classmethod
    def quoting(cls, problem: str, output: Sequence[str]) -> "SuiteError":
        """Return the error for a ``problem``, followed by the last lines of ``output``."""
        return cls("\n".join((problem, *(f"  {line}" for line in output[-_QUOTED_LINES:]))))


class Member(NamedTuple):
    """A test under its framework's own name, and what else the framework needs to select it.

    ``scope`` is pytest's file, the description of Ginkgo's suite, or Go's pattern for subtests.
    """

    name: str
    scope: str = ""


@frozen
class TestCase:
    """A test, or several tests that run in one process.

    Attributes:
        variables: The environment variables that the user's command or the framework sets.
        uses_envtest: The test's program can start a control plane of its own.
        container: This test together with its neighbours, in case it needs them to run first.
        members: The tests that a run selects; none if it runs whatever the user's command selects.
    """

    __test__ = False

    name: str
    framework: Framework
    arguments: tuple[str, ...]
    directory: str
    variables: Mapping[str, str] = Factory(dict)
    uses_envtest: bool = False
    container: "TestCase | None" = None
    members: tuple[Member, ...] = ()

    @property
    def program(self) -> str:
        """A name that is equal for the tests that can run together in one process."""
        return f"{self.framework} in {self.directory}"

    @property
    def containers(self) -> "list[TestCase]":
        """The containers of the test, from the innermost outwards."""
        return [self.container, *self.container.containers] if self.container else []


class Line(NamedTuple):
    """A line of a test's output, with the seconds since the run began."""

    at_s: float
    text: str


@frozen
class Failure:
    """The assertion at which a test failed.

    Attributes:
        at_s: The seconds since the run began. The test has given up by then, and often earlier.
        location: ``FILE:LINE``, or "" if ``message`` is only the end of the test's output.
        source: The line of code at ``location``.
        test: The name of the test that failed, if the framework has reported it.
    """

    message: str
    at_s: float
    location: str = ""
    source: str = ""
    test: str = ""

    @classmethod
    def at_line(cls, message: str, at_s: float, path: str, line: int, test: str = "") -> "Failure":
        """Return a failure with the code that is at a line of a file."""
        source = linecache.getline(path, line).strip()
        return cls(message, at_s, path and f"{path}:{line}", source, test)


@frozen
class TestResult:
    """How one test of a run ended. The times are seconds since the run began.

    The times include the test's own set-up and clean-up, but not those of the whole process. A test
    during which the process ends has failed.

    Attributes:
        is_skipped: The test was skipped or failed as expected, or all its subtests were skipped.
        subtests: For each subtest of a Go test, whether it has passed.
    """

    __test__ = False

    name: str
    began_s: float
    ended_s: float = UNFINISHED
    failure: Failure | None = None
    is_skipped: bool = False
    subtests: Mapping[str, bool] = Factory(dict)


@frozen
class Outcome:
    """How one run of a test ended.

    Attributes:
        duration_s: The seconds on the test's clock, which include skipped time.
        has_hung: The test was killed at its time limit.
        output: The last lines of standard output and standard error.
        report: The content of the file that ``REPORT`` stood for.
        results: The tests that have run, in the order of their execution.
    """

    exit_code: int
    duration_s: float
    failure: Failure | None = None
    has_hung: bool = False
    output: tuple[Line, ...] = ()
    report: bytes = b""
    results: tuple[TestResult, ...] = ()

    @property
    def texts(self) -> list[str]:
        """The lines of the output, without their times."""
        return [line.text for line in self.output]
