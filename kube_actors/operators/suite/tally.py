"""``Tally``: everything that a suite's search has established so far."""

import hashlib
from collections import Counter
from collections.abc import Collection

from attrs import Factory, define, frozen

from kube_actors.campaign import Ending, Exempted, Share
from kube_actors.campaign.suite import SKIPPED, Failure
from kube_actors.operators.suite.confirmation import Bug
from kube_actors.operators.suite.judge import FLAKY
from kube_actors.operators.suite.record import Point


@frozen
class Found:
    """A bug, and the test that has shown the bug."""

    test: str
    bug: Bug

    @property
    def point(self) -> Point | None:
        """The fault that the bug needs, if any."""
        return self.bug.run.plan.point

    @property
    def id(self) -> str:
        """The identifier for a file of accepted findings. Users store it, so it must not change.

        It depends on the fault and the kind of request, and not on the test. Only a flaky test is
        known by its name.
        """
        invariant, subject = self.bug.symptom
        if invariant == FLAKY:
            subject = self.test
        elif self.point:
            verb, resource, fields = self.point.kind
            subject = " ".join((self.point.fault, verb, resource, *fields))
        return f"{invariant}-{hashlib.sha256(subject.encode()).hexdigest()[:8]}"


@frozen
class LeftOut:
    """A test that has failed without faults; it ``has_passed`` too if its result varies."""

    failure: Failure
    has_passed: bool
    output: tuple[str, ...] = ()

    @property
    def is_skipped(self) -> bool:
        """True if the suite itself skips the test, or expects it to fail."""
        return self.failure.message == SKIPPED and not self.has_passed


@define
class Tally:
    """The findings, exemptions and counts of one ``test --suite`` command.

    Attributes:
        tests: The names of the tests that the command selects.
        missing_faults: The faults that the user has named, and that have hit no operator yet.
        injected: The number of faults that hit a request, by the test and then by the fault.
        passed: The tests that have passed without faults.
        silent: Those of them that made no request at which a fault can be injected.
        has_operator: Some fault has been shown to hit a request of the operator.
        unrestartable: The tests that fail after any restart of the operator.
        faulted_runs: The runs in which a fault was injected, the repeats of a failure included.
        role_notes: Why the operator's permissions could not be checked.
        earlier: The number of points that earlier commands have tried.
    """

    tests: list[str]
    accepted: Collection[str] = ()
    missing_faults: set[str] = Factory(set)
    found: list[Found] = Factory(list)
    exempted: list[Exempted] = Factory(list)
    left_out: dict[str, LeftOut] = Factory(dict)
    injected: dict[str, Counter[str]] = Factory(dict)
    passed: set[str] = Factory(set)
    silent: set[str] = Factory(set)
    has_operator: bool = False
    unrestartable: set[str] = Factory(set)
    runs: int = 0
    faulted_runs: int = 0
    role_notes: set[str] = Factory(set)
    earlier: int = 0
    searched: list[Share] = Factory(list)
    notes: set[str] = Factory(set)
    ending: Ending = Ending.OUT_OF_TIME

    @property
    def findings(self) -> list[list[Found]]:
        """The bugs that fail the search, in groups that probably have one cause."""
        failing = (each for each in self.found if not each.bug.is_undecided)
        return _grouped([each for each in failing if each.id not in self.accepted])

    @property
    def undecided(self) -> list[list[Found]]:
        """The failures that may or may not be bugs, in groups. They count as not tested."""
        doubtful = (each for each in self.found if each.bug.is_undecided)
        return _grouped([each for each in doubtful if each.id not in self.accepted])

    @property
    def accepted_findings(self) -> list[list[Found]]:
        """The bugs that the user has accepted, in groups."""
        return _grouped([each for each in self.found if each.id in self.accepted])

    @property
    def faults(self) -> Counter[str]:
        """The number of faults that hit a request, by the fault."""
        return sum(self.injected.values(), Counter[str]())

    @property
    def is_inconclusive(self) -> bool:
        """True if the search has found nothing, and no fault is known to have hit an operator."""
        return not (self.has_operator or any(each.point for each in self.found))


def _grouped(found: list[Found]) -> list[list[Found]]:
    groups: dict[object, list[Found]] = {}
    for each in found:
        invariant, subject = each.bug.symptom
        cause = each.point.kind[:2] if each.point and invariant != FLAKY else subject
        groups.setdefault((invariant, cause), []).append(each)
    return list(groups.values())
