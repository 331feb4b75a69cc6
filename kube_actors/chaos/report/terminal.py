"""A chaos test in a terminal: some lines for each run, and a verdict that fits on a screen. Pure.

The lines contain the application's own text, and are not yet escaped.
"""

import math
import textwrap
from collections.abc import Collection, Hashable, Iterator, Sequence
from typing import Final

from kube_actors.campaign import CampaignVerdict
from kube_actors.campaign.report import closing
from kube_actors.chaos.judge.identity import LIMIT_CHECKS, identity_of
from kube_actors.chaos.report.disks import loss_lines
from kube_actors.chaos.report.failed_checks import (
    failed_checks,
    quoted_crashes,
)
from kube_actors.chaos.report.findings import (
    FindingText,
    findings_of,
    log_lines_of,
    without_log_lines,
)
from kube_actors.chaos.report.names import run_title, with_names
from kube_actors.chaos.report.phrases import counted, without_colours
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.rows import Row
from kube_actors.chaos.report.summary import (
    CrashKey,
    crash_key,
    notes,
    outages,
    run_notes,
)

_SCREEN_LINES: Final = 23
"""The height of the verdict: a screen of 24 lines, minus one for the shell's prompt."""
_SCREEN_COLUMNS: Final = 100


class RunLog:
    """Formats each run's result for the terminal.

    If an earlier run had the same failure, the text refers to that run instead of repeating it.
    A warning is printed only with the first run that has it, and is then added to ``warnings``.
    """

    def __init__(self) -> None:
        self._first_runs: dict[Hashable, str] = {}
        self._crashed: set[CrashKey] = set()
        self.warnings: set[str] = set()

    def lines(self, result: Result, replay: str, check: str = "") -> list[str]:
        """Return the lines that the terminal shows for one finished run.

        If the run failed, ``replay`` is the command that repeats it, and ``check`` the command that
        judges its saved history again.
        """
        outcome = "passed"
        if result.violation:
            outcome = "FAILED"
        elif result.accepted:
            outcome = "failed as accepted"
        elif result.group and result.not_measured:
            outcome = "not measured"
        elif result.group and result.injected and not result.refused_starts:
            outcome = "recovered"
        if not result.group:
            outcome += f" after {counted(len(result.injected), 'fault')} in {result.end_s:.0f} s"
        lines = [f"{run_title(result)}: {outcome}", *self._failure(result, replay)]
        lines += [f"history: {check}"] if check else []
        lines += (f"  {text}" for text in run_notes(result, known_crashes=self._crashed))
        self._crashed |= {crash_key(crash) for crash in result.verdict.crashes if crash.seen_s >= 0}
        if down := outages(result):
            lines.append(f"  down: {', '.join(down)}")
        for remark in result.remarks:
            if (
                not remark.is_detail
                and (text := with_names(remark.text, result)) not in self.warnings
            ):
                self.warnings.add(text)
                lines.append(f"warning: {text}")
        return lines

    def _failure(self, result: Result, replay: str) -> Iterator[str]:
        has_news = False
        for violation in result.violations:
            text = without_log_lines(with_names(violation.text, result), result)
            culprit = f" by {violation.object}" if violation.object else ""
            heading = f"{violation.invariant}: violated at {violation.time_s:.3f} s{culprit}"
            if violation is not result.violation:
                heading = f"also {violation.invariant}, by {violation.object}"
            finding = result.finding_behind(violation)
            key = identity_of(finding, result.record, result.verdict) if finding else violation
            if key in self._first_runs and violation.invariant in LIMIT_CHECKS:
                # Print this run's own numbers, since even its cause may differ.
                yield f"{heading}: {text.partition('. ')[0]}"
                continue
            if key in self._first_runs:
                yield f"{heading}, the same failure as in the run of {self._first_runs[key]}"
                continue
            self._first_runs[key], has_news = run_title(result), True
            yield from f"{heading}: {text}".split("\n")
            crashes = quoted_crashes(violation, result)
            self._crashed.update(map(crash_key, crashes))
            yield from _quoted(log_lines_of(crashes))
        if has_news and result.violation:
            yield from (with_names(line, result) for line in _circumstances(result))
            yield f"replay: {replay}"


def _circumstances(result: Result) -> Iterator[str]:
    if result.violation and result.violation.faults:
        yield f"active faults: {'; '.join(result.violation.faults)}"
    yield from (f"  {entry}" for entry in result.schedule.entries)
    yield from loss_lines(result.losses)
    if result.repeats:
        yield result.recurrence


def _quoted(log_lines: Sequence[tuple[str, str]]) -> Iterator[str]:
    return (f"  | {without_colours(line).rstrip()}" for _, line in log_lines)


def closing_notes(
    results: Sequence[Result],
    rows: Sequence[Row],
    more_warnings: Sequence[str] = (),
    printed: Collection[str] = (),
) -> list[str]:
    """Return the notes that precede the verdict, without the warnings that were ``printed``."""
    lines = notes(results, rows, more_warnings, with_details=False, printed=printed)
    for noun, is_sweep in (("runs of the sweep", True), ("seeds", False)):
        if runs := [result for result in results if bool(result.group) == is_sweep]:
            passed = [run for run in runs if not run.violation]
            text = f"{len(passed)} of {len(runs)} {noun} passed"
            if down := sum(bool(outages(run)) for run in passed):
                text += f", {down} of them with an outage"
            if unmeasured := sum(bool(run.not_measured) for run in passed):
                text += f"; {unmeasured} could not check for lost data"
            lines.append(text)
    return list(filter(None, lines))


def worst_failed_run(results: Sequence[Result], rows: Sequence[Row]) -> Result | None:
    """Return the run that shows the most serious failure, or None if no run failed."""
    return next((check.runs[0] for check in failed_checks(results, rows)), None)


def verdict_screen(
    results: Sequence[Result],
    rows: Sequence[Row],
    headline: str | CampaignVerdict,
    ending: Sequence[str],
    columns: int | None = None,
) -> list[str]:
    """Return the final screen: the verdict's line, the findings and the ``ending``.

    Findings that do not fit on the screen are printed before the headline, but the title of an
    outage stays in the verdict. Lines are wrapped only if ``columns`` is given, so that a log stays
    searchable. The ``ending`` is never wrapped.
    """

    def wrapped(lines: Sequence[str]) -> list[str]:
        return [part for line in lines for part in _wrap(line, columns)]

    def height(lines: Sequence[str]) -> int:
        return sum(math.ceil(len(line) / (columns or _SCREEN_COLUMNS)) or 1 for line in lines)

    findings = findings_of(results, rows)
    ranked, single = list(findings.ranked), findings.single_replicas
    verdict = CampaignVerdict(headline) if isinstance(headline, str) else headline
    top = [closing.verdict_line(verdict)]
    if ranked and ranked[0].title == verdict.headline:
        top += _finding_lines(ranked.pop(0))[1:]
    bottom, details = list(findings.unhurt), list[str]()
    if single:
        title, *details = _finding_lines(single)
        bottom += [title] if findings.ranked else [title, *details]

    def screen(shown: int) -> list[str]:
        body = [line for finding in ranked[:shown] for line in _finding_lines(finding)]
        if rest := ranked[shown:]:
            body += (each.title for each in rest if any(r.weakness.outage_s for r in each.rows))
            body.append(f"{counted(len(rest), 'more finding')}: printed in full above this verdict")
        return wrapped([*body, *bottom])

    shown, room = len(ranked), _SCREEN_LINES - height([*wrapped(top), "", "", *ending])
    while shown > 1 and height(screen(shown)) > room:
        shown -= 1
    above = [line for finding in ranked[shown:] for line in _finding_lines(finding)]
    above = ["more findings:", *above] if above else []
    above += ["single replicas:", *details] if details and findings.ranked else []
    parts = (wrapped(above), wrapped(top), screen(shown), ending)
    return [line for part in parts if part for line in ("", *part)]


def _finding_lines(finding: FindingText) -> list[str]:
    log_lines = finding.log_lines
    if check := finding.check:
        printed_with_run = log_lines_of(quoted_crashes(check.violation, check.runs[0]))
        if set(log_lines) <= set(printed_with_run):
            log_lines = log_lines[-1:]
    lines = [f"  {line}" for line in finding.lines]
    drawing = (f"  {line}" for line in finding.drawing)
    return [finding.title, *lines[:1], *drawing, *_quoted(log_lines), *lines[1:]]


def _wrap(line: str, columns: int | None) -> list[str]:
    if columns is None or len(line) <= columns:
        return [line]
    return textwrap.wrap(
        line, columns, subsequent_indent="    ", break_long_words=False, break_on_hyphens=False
    )
