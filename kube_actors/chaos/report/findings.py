"""Ranks and words the findings of a chaos test, for both the terminal and the HTML report. Pure.

Failed checks come first, then the outages in ordinary operations, and then the other weaknesses.
What a single replica cannot survive comes last, as one finding.
"""

import textwrap
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from kube_actors.chaos.judge.dependencies import Dependency, find_dependencies
from kube_actors.chaos.judge.histories import INVALID_HISTORY
from kube_actors.chaos.judge.identity import LIMIT_CHECKS
from kube_actors.chaos.record import Exit
from kube_actors.chaos.report.disks import loss_lines
from kube_actors.chaos.report.failed_checks import (
    FailedCheck,
    failed_checks,
    quoted_crashes,
)
from kube_actors.chaos.report.names import faults_of, short_object, with_names
from kube_actors.chaos.report.phrases import counted, describe_dependency, last_lines
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.rows import Row
from kube_actors.chaos.report.summary import (
    Crashes,
    crash_key,
    crashes_of,
    folded,
    row_outage,
    services_with_only_errors,
    unprovoked,
)
from kube_actors.chaos.report.wording import LOG_QUOTE_PREFIX

_TEXT_CHARACTERS_MAX: Final = 190
_OTHER_RUNS_MAX: Final = 2
_AT_START: Final = ("start", "reachable", "suite")
_ANOMALY_LINES_MAX: Final = 12
"""An anomaly with more lines is printed only with its run, and not again in the verdict."""


class FindingText(NamedTuple):
    """One finding of a chaos test, as the text that the reports show.

    Attributes:
        title: What happened, and under which fault.
        run: The run that shows the finding best, if any.
        lines: Its cause and its remedy.
        log_lines: The decisive lines of the logs, as (container, line).
        check: The failed check, if the finding is about a check.
        rows: The rows of the table of weaknesses that it describes.
        drawing: A text diagram of a consistency anomaly, shown after the first of the ``lines``.
    """

    title: str
    run: Result | None = None
    lines: Sequence[str] = ()
    log_lines: Sequence[tuple[str, str]] = ()
    check: FailedCheck | None = None
    rows: Sequence[Row] = ()
    drawing: Sequence[str] = ()


class Findings(NamedTuple):
    """The findings of a chaos test, and the lines that name the unharmed Services and workloads."""

    ranked: Sequence[FindingText]
    single_replicas: FindingText | None
    unhurt: Sequence[str]


def findings_of(results: Sequence[Result], rows: Sequence[Row]) -> Findings:
    """Build the findings that the report lists, from the runs and the table of weaknesses.

    Each failed check, table row, crash and dependency appears in exactly one finding.
    """
    checks = failed_checks(results, rows)
    rows = [row for row in rows if row.weakness.kind != "unmeasured"]  # These fail a check.
    own = [check for check in checks if not check.is_single_replica]
    explaining = {id(row) for check in own for row in check.rows}
    singles = [row for row in rows if row.weakness.is_single_replica]
    rest = [row for row in rows if id(row) not in explaining and not row.weakness.is_single_replica]
    quiet = [row for row in rest if _is_unhurt(row)]
    weak = [row for row in rest if not _is_unhurt(row)]
    quoted = {
        crash_key(crash)
        for check in own
        for crash in quoted_crashes(check.violation, check.runs[0])
    }
    crashes = [each for each in crashes_of(results) if crash_key(each.first) not in quoted]
    groups = folded(weak)
    observed = [
        *map(_of_check, own),
        *(_of_rows(group) for group in groups if group[0].weakness.kind != "warning"),
    ]
    of_singles = [check for check in checks if check.is_single_replica]
    last = _of_single_replicas(singles, of_singles) if singles else None
    dependencies = find_dependencies([run.record for run in results])
    needy = _failed_by_dependency(singles) - _failed_by_dependency(
        row for finding in observed for row in finding.rows
    )
    if last:
        (last,) = _with_dependencies([last], [d for d in dependencies if d.subject in needy])
    ranked = [
        *_with_dependencies(observed, [d for d in dependencies if d.subject not in needy]),
        *(_of_crashes(each, rows) for each in crashes),
        *(_of_rows(group) for group in groups if group[0].weakness.kind == "warning"),
    ]
    in_doubt = {check.violation.object for check in checks} | {*services_with_only_errors(results)}
    unhurt = [row for row in quiet if row.weakness.subject.partition(":")[0] not in in_doubt]
    return Findings(ranked, last, list(_unhurt_lines(unhurt)))


def without_log_lines(text: str, result: Result) -> str:
    """Remove the quoted log lines of crashed containers from a text; they are shown separately."""
    for crash in result.verdict.crashes:
        if crash.lines:
            text = text.replace(f"; {last_lines(crash)}", "")
    return text


def log_lines_of(crashes: Iterable[Exit]) -> list[tuple[str, str]]:
    """Return the ends of crashed containers' logs, as (container, line)."""
    return [(crash.name, line) for crash in crashes for line in crash.lines]


def _is_unhurt(row: Row) -> bool:
    found = row.weakness
    return found.kind == "errors" and not (found.under or found.outage_s or found.failed)


def _of_check(check: FailedCheck) -> FindingText:
    violation, (run, *others) = check.violation, check.runs
    title = f"FAILED {violation.invariant}"
    if violation.object:
        title += f" of {short_object(violation.object, run)}"
    rows = [row for row in check.rows if not row.weakness.is_single_replica]
    lines, drawing = unprovoked(quoted_crashes(violation, run), run), []
    if lines:
        title += ", whose container also exits without a fault"
    elif run.injected and (violation.invariant not in _AT_START or run.record.has_cut_first_start):
        title += f" under {faults_of(run)}"
    else:
        title += " before any fault"
    # A row's cause adds information only to an exceeded limit. Otherwise it repeats the violation.
    if violation.invariant in LIMIT_CHECKS or not rows:
        text, *more = without_log_lines(with_names(violation.text, run), run).split("\n")
        text = text.partition(f"; {LOG_QUOTE_PREFIX}")[0] if run.waiting_lines else text
        lines.append(textwrap.shorten(text, _TEXT_CHARACTERS_MAX, placeholder=" …"))
        if violation.invariant == INVALID_HISTORY and len(more) <= _ANOMALY_LINES_MAX:
            drawing = list(filter(None, more))
    for row in rows:
        label = "cause" if row.result is run else f"cause under {_fault_description(row)}"
        lines += [f"{label}: {_cause(row)}", *_remedy_lines(row)]
    is_stated = violation.invariant in ("max-outage", "outage") and rows and rows[0].result is run
    if outages := _outages_by_fault(rows, but=rows[0] if is_stated else None):
        lines.append(f"{'also down' if is_stated else 'down'} under {outages}")
    if violation.invariant not in LIMIT_CHECKS:
        lines += loss_lines(run.losses, 1)
    else:
        own = (each for each in run.verdict.diagnoses if each.subject == violation.object)
        lines += unprovoked([crash for each in own for crash in each.crashes], run)
    for secret, keys in run.record.changed_secrets.items():
        lines.append(f"the upgrade changed {', '.join(keys)} of {secret}")
    if others:
        faults = [faults_of(other) for other in others if other.group][:_OTHER_RUNS_MAX]
        examples = f": {'; '.join(faults)}" if faults else ""
        if faults and len(others) > len(faults):
            examples += "; …"
        lines.append(f"the same check failed in {counted(len(others), 'more run')}{examples}")
    lines += _id_lines([check])
    log_lines = [line for row in rows for line in row.weakness.log_lines]
    log_lines = log_lines or log_lines_of(quoted_crashes(violation, run)) or run.waiting_lines
    return FindingText(title, run, lines, log_lines, check, rows, drawing)


def _id_lines(checks: Iterable[FailedCheck]) -> list[str]:
    ids = [each for check in checks for each in check.ids]
    return [f"id: {', '.join(ids)}"] if ids else []


def _of_rows(group: Sequence[Row]) -> FindingText:
    row, weakness = group[0], group[0].weakness
    names = ", ".join(dict.fromkeys(map(_subject, group)))
    if weakness.outage_s:
        verb = "was down for" if len(group) == 1 else "were down for up to"
        title = f"{names} {verb} {row_outage(row)} under {_fault_description(row)}"
        lines = [f"cause: {_cause(row)}"]
    elif weakness.under:
        title, lines = f"{names} under {_fault_description(row)}: {_cause(row)}", []
    else:
        title, lines = f"{names}: {_cause(row)}", []
    lines += _remedy_lines(row)
    if outages := _outages_by_fault(group, but=row):
        title += f"; also under {outages}"
    return FindingText(title, row.result, lines, weakness.log_lines, rows=group)


def _outages_by_fault(rows: Sequence[Row], but: Row | None) -> str:
    """List the rows' longest outage under each kind of fault, except the kind that ``but`` has."""

    def fault(row: Row) -> str:
        names = row.weakness.faults
        return "combined faults" if len(names) > 1 else min(names, default="no fault")

    cases = (case for row in rows for case in (row, *row.milder) if case.weakness.outage_s)
    longest: dict[str, str] = {}
    for case in sorted(cases, key=lambda case: -case.weakness.outage_s):
        if but is None or fault(case) != fault(but):
            longest.setdefault(fault(case), row_outage(case))
    return ", ".join(f"{name} ({length})" for name, length in longest.items())


def _failed_by_dependency(rows: Iterable[Row]) -> set[str]:
    """Return the subjects that the rows show to have failed with a Service that they need."""
    return {row.weakness.subject for row in rows if row.weakness.kind == "dependency"}


def _with_dependencies(
    findings: Sequence[FindingText], dependencies: Sequence[Dependency]
) -> Iterator[FindingText]:
    """Yield the findings, each with a line about the Service dependencies that explain it.

    A dependency that explains no finding is yielded as a finding of its own.
    """
    left = list(dependencies)
    for finding in findings:
        needy = _failed_by_dependency(finding.rows)
        own = [describe_dependency(each) for each in left if each.subject in needy]
        left = [each for each in left if each.subject not in needy]
        yield finding._replace(lines=[*finding.lines, *own])
    yield from (FindingText(describe_dependency(dependency)) for dependency in left)


def _of_crashes(crashes: Crashes, rows: Sequence[Row]) -> FindingText:
    quoted = {line for row in rows for _, line in row.weakness.log_lines}
    is_quoted = quoted.issuperset(crashes.first.lines)
    log_lines = [] if is_quoted else log_lines_of([crashes.first])
    return FindingText(crashes.text, crashes.run, log_lines=log_lines)


def _of_single_replicas(rows: Sequence[Row], checks: Sequence[FailedCheck]) -> FindingText:
    worst: dict[str, Row] = {}
    for row in (row for row in rows if row.weakness.kind != "dependency"):
        worst.setdefault(_subject(row), row)
    first = rows[0]
    title = f"{'single replica' if len(worst) == 1 else 'single replicas'}: {', '.join(worst)}"
    if needy := sorted({*map(_subject, rows)} - worst.keys()):
        title += f" (needed by {', '.join(needy)})"
    if first.weakness.outage_s:
        title += f"; down for up to {row_outage(first)}, under {_fault_description(first)}"
    if outages := _outages_by_fault(rows, but=first):
        title += f"; also under {outages}"
    if checks:
        names = dict.fromkeys(check.violation.invariant for check in checks)
        title = f"FAILED {', '.join(names)} of {title}"
    subjects: dict[str, list[str]] = {}
    for name, row in worst.items():
        if row.advice:
            subjects.setdefault(_remedy(row), []).append(name)
    lines = [f"remedy for {', '.join(names)}: {remedy}" for remedy, names in subjects.items()]
    causes = {
        (_subject(row), row.weakness.signals): f"{_subject(row)}: {_cause(row)}"
        for row in reversed(rows)
        if row.weakness.kind == "dependency"
    }
    lines += [*sorted(causes.values()), *_id_lines(checks)]
    check = checks[0] if checks else None
    run = check.runs[0] if check else first.result
    return FindingText(title, run, lines, check=check, rows=rows)


def _unhurt_lines(rows: Sequence[Row]) -> Iterator[str]:
    subjects: dict[str, list[str]] = {}
    for row in rows:
        subjects.setdefault(row.weakness.cause, []).append(_subject(row))
    return (f"{', '.join(names)}: {cause}" for cause, names in subjects.items())


def _subject(row: Row) -> str:
    return short_object(row.weakness.subject, row.result)


def _fault_description(row: Row) -> str:
    return with_names(row.weakness.under, row.result)


def _cause(row: Row) -> str:
    return without_log_lines(with_names(row.weakness.cause, row.result), row.result)


def _remedy(row: Row) -> str:
    return f"{row.advice}; with it: {row.after}" if row.after else row.advice


def _remedy_lines(row: Row) -> list[str]:
    return [f"remedy: {_remedy(row)}"] if row.advice else []
