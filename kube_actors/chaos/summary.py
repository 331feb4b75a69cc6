"""A chaos test in few words: its headline, a run's outages, and the table without repeats. Pure."""

import re
from collections.abc import Sequence
from typing import Final

from kube_actors.chaos.application import short_name
from kube_actors.chaos.result import Result
from kube_actors.chaos.traffic import seconds
from kube_actors.chaos.verdict import Row, twins

HEAD: Final = ("Service", "worst outage", "under", "cause", "remedy", "with it")
_FOLD_MIN: Final = 3
_COUNTS: Final = re.compile(r"^[\d,]+ of [\d,]+ requests|, over [\d.]+ s")


def outage_text(result: Result, subject: str) -> str:
    """Return the length of a subject's longest outage in a run, or "" if it had none."""
    traffic = result.traffic.get(subject)
    if traffic is None or not traffic.outage_s:
        return ""
    return "at least " * traffic.is_cut_short + seconds(traffic.outage_s)


def outages(result: Result) -> list[str]:
    """Return a phrase for each subject that was down in a run, the longest outage first."""
    hidden, names = twins(result), list(result.traffic)
    ranked = sorted(names, key=lambda name: -result.traffic[name].outage_s)
    return [
        f"{short_name(name, names)} for {text}"
        for name in ranked
        if name not in hidden and (text := outage_text(result, name))
    ]


def headline(
    results: Sequence[Result], rows: Sequence[Row], *, is_complete: bool = True
) -> tuple[str, bool]:
    """Return the worst outage and what else needs attention, and whether there is nothing."""
    names = [row.weakness.subject for row in rows]
    down = [row for row in rows if row.weakness.outage_s]
    parts = []
    if down:
        worst = max(down, key=lambda row: int(row.weakness.outage_s))
        subject, under = worst.weakness.subject, worst.weakness.under
        length = outage_text(worst.result, subject) or seconds(worst.weakness.outage_s)
        parts.append(f"{short_name(subject, names)} was down for {length} under {under}")
        if others := len({row.weakness.subject for row in down}) - 1:
            parts.append(f"{others} more had an outage")
    if failed := [result.violation.invariant for result in results if result.violation]:
        checks = ", ".join(dict.fromkeys(failed))
        parts.append(f"{len(failed)} of {len(results)} runs failed ({checks})")
    if unmeasured := len({name for result in results for name in result.unmeasured}):
        parts.append(f"{unmeasured} Service{' was' if unmeasured == 1 else 's were'} not measured")
    if not is_complete:
        parts.append(f"stopped early, after {len(results)} run{'s' * (len(results) != 1)}")
    elif not (failed or any(result.injected for result in results)):
        parts.append("no fault was injected")
    elif not (failed or any(result.traffic for result in results)):
        parts.append("there was no Service or pod to measure")
    if parts:
        return "; ".join(parts), False
    text = f"no outage in {len(results)} run{'s' * (len(results) != 1)}"
    if weak := len({row.weakness.subject for row in rows if row.weakness.under}):
        text += f"; {weak} Service{' has' if weak == 1 else 's have'} lesser weaknesses"
    if warnings := sum(row.weakness.kind == "warning" for row in rows):
        text += f"; {warnings} warning{'s' * (warnings != 1)} about a real cluster"
    return text, not warnings


def folded(rows: Sequence[Row]) -> list[list[Row]]:
    """Group three or more rows that have one cause and one remedy, at the place of the first."""

    def key(row: Row) -> tuple[object, ...]:
        found = row.weakness
        cause = _COUNTS.sub("", found.cause)
        return found.kind, cause, found.remedy.text, row.helps, found.outage_s >= 1

    groups: dict[object, list[Row]] = {}
    for row in rows:
        groups.setdefault(key(row), []).append(row)
    pairs = ((row, groups[key(row)]) for row in rows)
    return [
        [row] if len(group) < _FOLD_MIN else group
        for row, group in pairs
        if len(group) < _FOLD_MIN or row is group[0]
    ]


def table(rows: Sequence[Row]) -> list[tuple[str, ...]]:
    """Return the cells below ``HEAD``: a line for each group of ``folded``, with its worst case."""
    subjects = [row.weakness.subject for row in rows]
    lines: list[tuple[str, ...]] = []
    for group in folded(rows):
        row, found = group[0], group[0].weakness
        names = ", ".join(sorted(short_name(each.weakness.subject, subjects) for each in group))
        if len(group) > 1:
            are_services = all(each.weakness.subject.startswith("service/") for each in group)
            names = f"{len(group)} {'Services' if are_services else 'workloads'}: {names}"
        outage = found.outage_s and (
            outage_text(row.result, found.subject) or seconds(found.outage_s)
        )
        cells = (outage, found.under, found.cause, found.remedy.text, row.after)
        lines.append((names, *(cell or "-" for cell in cells)))
    return lines
