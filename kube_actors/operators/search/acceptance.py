"""Sets aside the findings whose ids the user has accepted."""

from collections.abc import Collection
from pathlib import Path

from kube_actors.campaign import read_accepted
from kube_actors.operators.judge import Cause, Failure, Tally
from kube_actors.operators.plan import InvalidTest
from kube_actors.operators.report import notes
from kube_actors.serialization import InputError


def accepted_ids(path: str | Path | None) -> frozenset[str]:
    """Return the ids in a search's argument ``accepted``. Raises InvalidTest."""
    try:
        return frozenset() if path is None else read_accepted(path)
    except InputError as error:
        raise InvalidTest(f"accepted: {error}") from None


def is_accepted(finding: Failure, accepted: Collection[str]) -> bool:
    """Check whether the user has accepted every symptom of a finding.

    The grouping of failed runs into one finding is a heuristic, so it must not hide a new symptom
    or trigger behind an accepted finding.
    """
    return not _new_causes(finding, accepted)


def _new_causes(finding: Failure, accepted: Collection[str]) -> list[Cause]:
    known = [cause for cause in finding.causes if cause.id in accepted]
    related = list(known)
    for cause in related:  # The list grows.
        others = (other for other in finding.causes if other not in related)
        related += [each for each in others if cause.same_trigger(each) or each.same_trigger(cause)]
    return [
        cause
        for cause in finding.causes
        if cause not in related or not any(map(cause.same_symptom, known))
    ]


def count_new(tally: Tally[Failure], accepted: Collection[str]) -> int:
    """Count the findings that are not accepted."""
    return sum(not is_accepted(finding, accepted) for finding in tally.findings)


def conclude(tally: Tally[Failure], accepted: frozenset[str], *, searched: bool) -> None:
    """Set aside the findings, and the undecided failures, that the user has accepted.

    ``searched`` is false if no run with faults could be made. No finding is set aside then, since
    the test would otherwise pass without any fault injected.
    """
    if not accepted:
        return
    if not searched:
        tally.notes.append(notes.NOTHING_ACCEPTED)
        return
    findings = tally.findings
    unaccepted = [
        index for index, finding in enumerate(findings) if not is_accepted(finding, accepted)
    ]
    tally.accepted = [finding for index, finding in enumerate(findings) if index not in unaccepted]
    tally.accepted += [each for each in tally.undecided if is_accepted(each, accepted)]
    tally.findings = [findings[index] for index in unaccepted]
    tally.undecided = [each for each in tally.undecided if not is_accepted(each, accepted)]
    new_index_by_old: dict[int | None, int] = {old: index for index, old in enumerate(unaccepted)}
    new_index_by_run = {finding.run: index for index, finding in enumerate(tally.findings)}
    tally.results = [
        run._replace(finding=new_index_by_old.get(run.finding, new_index_by_run.get(number)))
        for number, run in enumerate(tally.results, 1)
    ]
    failed = (run.finding for run in tally.results if run.finding is not None)
    tally.broken = sum(bool(tally.findings[index].faults) for index in failed)
    tally.notes += [
        notes.new_symptom(number, cause)
        for number, finding in enumerate(tally.findings, 1)
        if finding.id in accepted
        for cause in _new_causes(finding, accepted)
    ]
    failures = (*tally.findings, *tally.undecided, *tally.accepted)
    seen = {identifier for failure in failures for identifier in failure.ids}
    if unseen := accepted - seen:
        tally.notes.append(notes.unseen(unseen))
