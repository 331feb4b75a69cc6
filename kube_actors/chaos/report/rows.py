"""A chaos test's final table: each Service's worst weaknesses, and whether fixes help. Pure."""

import shlex
from collections.abc import Iterator, Sequence
from typing import Any, Final, get_args

from attrs import evolve, frozen

from kube_actors._base.invariants import Violation
from kube_actors.api import Object
from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.dependencies import twins
from kube_actors.chaos.judge.exemptions import NO_SPARE
from kube_actors.chaos.report.remedies import Remedy
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.weaknesses import Kind, Weakness, weaknesses_of

OUTAGES: Final = ("outage", "strategy")
_KINDS: Final = get_args(Kind)


@frozen
class Row:
    """A row of the final table: one way in which faults hurt a Service or workload.

    It has the weakness, the run that shows it at its worst, and whether the suggested fix helped.
    ``milder`` has the weakness's outages in the other runs.
    """

    weakness: Weakness
    result: Result
    helps: bool | None = None
    after: str = ""
    milder: tuple["Row", ...] = ()

    @property
    def advice(self) -> str:
        """The text of the suggested fix, as Helm ``--set`` arguments if these are known.

        "(untried)" is appended if no run has tested the fix.
        """
        remedy = self.weakness.remedy
        text = remedy.text
        if remedy.values:
            text = shlex.join(word for value in remedy.values for word in ("--set", value))
        return f"{text} (untried)" if text and self.helps is None else text

    def to_data(self) -> dict[str, Any]:
        """Return the row as JSON data."""
        remedy = self.weakness.remedy
        more: dict[str, Any] = {
            "remedy": remedy.text,
            "patch": remedy.patch,
            "run": self.result.name,
        }
        more |= {"values": list(remedy.values), "tried": self.helps is not None}
        data = self.weakness._asdict()
        del data["signals"], data["gist"], data["is_single_replica"], data["faults"]
        return data | more | {"helps": self.helps, "after": self.after}


def worst_rows(results: Sequence[Result]) -> list[Row]:
    """Return the worst case of each weakness per Service or workload, in the verdict's order."""
    found: dict[str, list[Row]] = {}
    for result in results:
        hidden = twins(result.record)
        for weakness in weaknesses_of(result):
            if weakness.subject in hidden and weakness.failed:
                continue
            weakness = weakness._replace(subject=hidden.get(weakness.subject, weakness.subject))
            found.setdefault(weakness.subject, []).append(Row(weakness, result))
    for result in results:
        for name, reason in result.unmeasured.items():
            weakness = Weakness(name, "unmeasured", "", f"not measured: {reason}")
            found.setdefault(name, []).append(Row(weakness, result))
    cases = [(each, result) for result in results for each in result.violations]
    for result in results:
        for name in result.traffic.keys() - found.keys() - twins(result.record).keys():
            cause = "no request failed" if name.startswith("service/") else "a pod was always ready"
            if any(Exempted(NO_SPARE, name) in run.verdict.exempted for run in results):
                cause += ", except under faults during which no system can stay available"
            service = name.partition(":")[0]  # Strip the suffix that names a probe or the writes.
            own = [case for case in cases if case[0].object == service]
            if failed := sorted({violation.invariant for violation, _ in own}):
                cause += f", but see {', '.join(failed)}"
            worst = max(own, key=lambda case: extent(*case))[1] if own else result
            found[name] = [Row(Weakness(name, "errors", "", cause), worst)]
    chosen = (row for _, rows in sorted(found.items()) for row in _distinct(rows))
    return sorted((*chosen, *_warning_rows(results)), key=_harm)


def extent(violation: Violation, result: Result) -> int:
    """Return the size of a violation, such as the number of lost writes or an outage's seconds.

    It is 0 for a check that has no measure, such as ``recovery``.
    """
    writes, reads, traffic = (
        result.verdict.writes,
        result.verdict.reads,
        result.traffic.get(violation.object),
    )
    match violation.invariant:
        case "lost-writes" if writes:
            return len(writes.lost)
        case "duplicate-writes" if writes:
            return len(writes.duplicated)
        case "vanished-reads" if reads:
            return len(reads.vanished)
        case "stale-reads" if reads:
            return int(max(reads.stale_s.values(), default=0))
        case "max-outage" | "outage" if traffic:
            return int(traffic.outage_s)
        case "max-errors" if traffic:
            return traffic.failed
        case "max-drain" | "blocked-drain" if violation.object in result.record.holdups:
            return int(result.record.holdups[violation.object].duration_s)
    return 0


def _harm(row: Row) -> tuple[int, ...]:
    found = row.weakness
    return found.priority, -int(found.outage_s), _KINDS.index(found.kind), -found.failed


def _warning_rows(results: Sequence[Result]) -> Iterator[Row]:
    """Yield a warning row for each risk that the manifests show but no run demonstrated.

    The row is listed under the workload's first Service, if it has one.
    """
    first = {hazard: result for result in reversed(results) for hazard in result.hazards}
    for (name, cause, remedy), result in sorted(first.items(), key=lambda item: item[0]):
        served = (found for found, behind in result.application.services.items() if name in behind)
        subject = next(served, name)
        subject = twins(result.record).get(subject, subject)
        weakness = Weakness(subject, "warning", "", f"warning: {cause}", Remedy(remedy))
        yield Row(weakness, result)


def _distinct(rows: list[Row]) -> list[Row]:
    """Reduce a subject's rows to the worst case of each weakness, without losing an outage."""

    def severity(row: Row) -> tuple[object, ...]:
        """Return a key to sort the rows of the table of weaknesses by the length of their outage.

        On a tie, responses that stayed changed until the end rank higher, then a run with a single
        fault, and then a run whose fault is routine (a rollout).
        """
        weakness, is_single = row.weakness, len(row.result.record.hits) <= 1
        is_routine = weakness.kind != "errors" and weakness.under == "rollout-restart"
        is_lasting = weakness.kind == "changed" and bool(weakness.signals)
        length = int(weakness.outage_s), bool(weakness.outage_s)
        return length, is_lasting, is_single, is_routine, weakness.failed

    kept: list[Row] = []
    for row in sorted(rows, key=severity, reverse=True):
        found = row.weakness
        at = next((n for n, each in enumerate(kept) if _stands_for(each.weakness, found)), None)
        is_news = set(found.signals).difference(*(each.weakness.signals for each in kept))
        if is_news or (at is None and found.kind != "blocked"):
            kept.append(row)
        elif at is not None and found.outage_s:
            kept[at] = evolve(kept[at], milder=(*kept[at].milder, row))
    return kept


def _stands_for(worse: Weakness, milder: Weakness) -> bool:
    """Check whether the row of a worse case also describes a milder case of the same subject."""
    if milder.outage_s:
        is_alike = (worse.kind, worse.priority) == (milder.kind, milder.priority)
    elif milder.failed and milder.is_ordinary and not worse.is_ordinary:
        is_alike = False
    else:
        is_alike = worse.kind == milder.kind or (milder.kind == "errors" and worse.kind in OUTAGES)
    return is_alike and milder.remedy.patch in (None, worse.remedy.patch)


def patches_of(rows: Sequence[Row]) -> list[Object]:
    """Return the manifest patches of the fixes that ``rows`` suggest, without duplicates."""
    patches = (row.weakness.remedy.patch for row in rows)
    return list({repr(patch): patch for patch in patches if patch}.values())
