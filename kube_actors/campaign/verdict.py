"""``CampaignVerdict``: the result of a whole fault search, in the form that all bug finders share.

The exit code and the next command are decided here. The terminal, the page, JUnit and JSON only
show a verdict, so they cannot disagree with each other. The exit code is 1 if a run showed
something that the user should fix, 2 if what the user asked for was not tested, and 0 otherwise.
"""

from collections.abc import Sequence
from enum import Enum
from typing import Final, NamedTuple

from attrs import frozen

from kube_actors.campaign.exemptions import Exempted
from kube_actors.campaign.finding import Finding
from kube_actors.faults import Evidence

EXIT_PASSED: Final = 0
EXIT_FAILED: Final = 1
EXIT_NO_RESULT: Final = 2
EXIT_INTERRUPTED: Final = 130


class Ending(Enum):
    """How a search ended."""

    COMPLETE = "complete"
    """The search made all the runs that its options asked for."""
    OUT_OF_TIME = "out of time"
    """``--time`` ended the search before runs that it makes by default. It may still pass."""
    INTERRUPTED = "interrupted"


class Share(NamedTuple):
    """How much of one part of a search was done, as in 6 of 451 ``scenarios``."""

    done: int
    total: int
    unit: str


class NextCommand(NamedTuple):
    """A command for the user to type next, and what it is for."""

    purpose: str
    command: str


@frozen
class RunSummary:
    """The result of one run, or of several runs that are reported together.

    Attributes:
        name: Such as ``seed 7``.
        failure: One line on what the run found; empty if the run passed.
        skipped: Why the run tested nothing; empty if the run did test something.
        details: Further lines, such as the replay command.
    """

    name: str
    failure: str = ""
    skipped: str = ""
    details: Sequence[str] = ()


@frozen
class CampaignVerdict:
    """What a fault search found, what it excused, and how much it covered.

    Attributes:
        headline: The result in one line, in the bug finder's own words.
        runs: Every run, whether it passed or failed.
        findings: The bugs, the most serious first.
        accepted: The bugs whose ids the user has accepted.
        untested: A line for each thing that the user asked for, and that was not tested.
        exemptions: The observed failures that do not count as bugs.
        not_measured: A line for each further check that could not be made.
        searched: The share of the search that was done.
        evidence: The faults that were injected and the checks that were made, if known.
        notes: Remarks on the runs and the machine, which only the page and JSON show.
        error: The error that ended the search, if any.
        suggestion: The bug finder's own proposal for ``next_command``.
    """

    headline: str
    runs: Sequence[RunSummary] = ()
    findings: Sequence[Finding] = ()
    exemptions: Sequence[Exempted] = ()
    not_measured: Sequence[str] = ()
    searched: Sequence[Share] = ()
    evidence: Evidence | None = None
    notes: Sequence[str] = ()
    ending: Ending = Ending.COMPLETE
    error: str = ""
    accepted: Sequence[Finding] = ()
    untested: Sequence[str] = ()
    suggestion: NextCommand | None = None

    @property
    def has_failure(self) -> bool:
        """True if the search found a bug."""
        return bool(self.findings) or any(run.failure for run in self.runs)

    @property
    def exit_code(self) -> int:
        """The exit code of the command that made the search."""
        if self.ending is Ending.INTERRUPTED:
            return EXIT_INTERRUPTED
        if self.error:
            return EXIT_NO_RESULT
        if self.has_failure:
            return EXIT_FAILED
        return EXIT_NO_RESULT if self.untested else EXIT_PASSED

    @property
    def passed(self) -> bool:
        """True if the exit code is 0."""
        return self.exit_code == EXIT_PASSED

    @property
    def next_command(self) -> NextCommand | None:
        """The bug finder's suggestion, or else the replay of the most serious finding."""
        if self.suggestion is None and self.findings and self.findings[0].replay:
            return NextCommand("replay the worst failure", self.findings[0].replay)
        return self.suggestion
