"""Groups the violations of all runs by check and object, and ranks them. Pure."""

from collections.abc import Sequence
from itertools import chain
from typing import NamedTuple

from kube_actors._base.invariants import Violation
from kube_actors.chaos.judge.identity import DATA_CHECKS, LIMIT_CHECKS, crashes_behind, workloads_of
from kube_actors.chaos.record import Exit
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.rows import Row, extent
from kube_actors.chaos.report.weaknesses import Priority


class FailedCheck(NamedTuple):
    """A check that one object failed.

    Attributes:
        violation: The violation in the first of the ``runs``, which shows the failure best.
        runs: Every run with this failure.
        rows: The rows of the table of weaknesses that explain the failure.
    """

    violation: Violation
    runs: Sequence[Result]
    rows: Sequence[Row]

    @property
    def ids(self) -> list[str]:
        """The ids that accept the failure in all of the ``runs``."""
        key = self.violation.invariant, self.violation.object
        pairs = (pair for run in self.runs for pair in zip(run.violations, run.ids, strict=False))
        own = (ids for each, ids in pairs if (each.invariant, each.object) == key)
        return list(dict.fromkeys(chain.from_iterable(own)))

    @property
    def is_single_replica(self) -> bool:
        """True if an availability limit was exceeded only because the workload has one replica."""
        is_limit = self.violation.invariant.startswith("max-")
        return is_limit and {row.weakness.is_single_replica for row in self.rows} == {True}


def failed_checks(results: Sequence[Result], rows: Sequence[Row]) -> list[FailedCheck]:
    """Group the violations of all runs by check and object, the most serious first.

    The order is: wrong data, other failures, and exceeded limits in the order of their rows.
    Each check is shown by its worst run, or by the worst of the runs that its first rows explain.
    """
    grouped: dict[tuple[str, str], list[tuple[Violation, Result]]] = {}
    for result in results:
        for violation in result.violations:
            key = violation.invariant, violation.object
            grouped.setdefault(key, []).append((violation, result))
    checks = []
    for cases in grouped.values():
        cases.sort(key=lambda case: -extent(*case))
        explained = [(row, case) for row in rows for case in cases if _explains(row, *case)]
        explained.sort(key=lambda pair: (pair[0].weakness.priority, -extent(*pair[1])))
        violation, best = explained[0][1] if explained else cases[0]
        others = {id(run): run for _, run in cases if run is not best}
        explanations = {id(row): row for row, _ in explained}
        checks.append(FailedCheck(violation, [best, *others.values()], [*explanations.values()]))
    return sorted(checks, key=_rank)


def _rank(check: FailedCheck) -> tuple[float, ...]:
    name = check.violation.invariant
    of_data = DATA_CHECKS.index(name) if name in DATA_CHECKS else len(DATA_CHECKS)
    priority = min((row.weakness.priority for row in check.rows), default=Priority.NO_OUTAGE)
    outage_s = max((row.weakness.outage_s for row in check.rows), default=0)
    size = extent(check.violation, check.runs[0])
    return of_data, name in LIMIT_CHECKS, priority, -outage_s, -size


def _explains(row: Row, violation: Violation, result: Result) -> bool:
    if row.result is not result:
        return False
    weakness = row.weakness
    is_subject = weakness.subject == violation.object
    is_related = is_subject or not workloads_of(weakness.subject, result.record).isdisjoint(
        workloads_of(violation.object, result.record)
    )
    match violation.invariant:
        case "max-outage" | "outage":
            return is_subject and weakness.outage_s > 0
        case "max-errors":
            return is_subject and weakness.failed > 0
        case "max-drain" | "blocked-drain":
            return is_related and weakness.kind == "drain"
        case "recovery":
            return is_related and weakness.kind in ("rollout", "blocked")
    return False


def quoted_crashes(violation: Violation, result: Result) -> list[Exit]:
    """Return the crashes whose last log lines are quoted with a violation."""
    finding = result.finding_behind(violation)
    return crashes_behind(finding, result.record, result.verdict) if finding else []
