"""Turns the outcome of a chaos test into the verdict that all bug finders share. Pure."""

from collections.abc import Iterator, Mapping, Sequence

from attrs import evolve

from kube_actors.campaign import (
    CampaignVerdict,
    Finding,
    NextCommand,
    RunSummary,
    Share,
    describe_exemptions,
)
from kube_actors.chaos.plan import DISK_POINT
from kube_actors.chaos.report.disks import loss_lines
from kube_actors.chaos.report.failed_checks import failed_checks
from kube_actors.chaos.report.names import finding_with_names, run_title
from kube_actors.chaos.report.outcome import Outcome, Stage
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.rows import Row
from kube_actors.chaos.report.summary import (
    exemptions_of,
    headline,
    notes,
    run_notes,
    unprovoked,
)
from kube_actors.chaos.report.unused_input import describe_untested
from kube_actors.faults import Evidence


def verdict_of(
    outcome: Outcome, replays: Mapping[str, str], suggestion: NextCommand | None = None
) -> CampaignVerdict:
    """Return the verdict on a chaos test. ``replays`` has each failed run's command, by name."""
    results, rows = outcome.results, outcome.table()
    text, _ = headline(results, rows)
    ranked = ranked_runs(results, rows)
    return CampaignVerdict(
        text,
        runs=[_summarize(run, replays.get(run.name, "")) for run in ranked],
        findings=[finding_of(run, replays.get(run.name, "")) for run in ranked if run.violation],
        exemptions=exemptions_of(results),
        searched=list(_searched(outcome)),
        evidence=total_evidence(results),
        notes=notes(results, rows, outcome.warnings),
        ending=outcome.ending,
        error=outcome.error,
        suggestion=suggestion,
        accepted=_accepted(results),
        untested=[*_untested(results), *outcome.untested],
    )


def ranked_runs(results: Sequence[Result], rows: Sequence[Row]) -> list[Result]:
    """Return the runs with the most serious failure first, and the runs that passed last."""
    failed = (run for check in failed_checks(results, rows) for run in check.runs)
    return list({id(run): run for run in (*failed, *results)}.values())


def finding_of(result: Result, replay: str) -> Finding:
    """Return a failed run's violations, with its schedule and the command that repeats it."""
    assert result.violation is not None
    details = [f"  {entry}" for entry in result.schedule.entries]
    details += (f"also {v.invariant}, by {v.object}: {v.text}" for v in result.further_violations)
    details += loss_lines(result.losses)
    details += unprovoked(result.verdict.crashes, result)
    if result.repeats:
        details.append(result.recurrence)
    ids = dict.fromkeys(each for ids in result.ids for each in ids)
    return Finding.of(result.name, result.seed, result.violation, replay, details, ids)


def _accepted(results: Sequence[Result]) -> list[Finding]:
    """Return the first accepted finding for each check and object, with the ids of all."""
    found: dict[tuple[str, str], Finding] = {}
    for run in results:
        for violation, ids in run.accepted:
            key = violation.invariant, violation.object
            first = found.get(key) or Finding.of(run.name, run.seed, violation)
            found[key] = evolve(first, ids=tuple(dict.fromkeys((*first.ids, *ids))))
    return list(found.values())


def _untested(results: Sequence[Result]) -> Iterator[str]:
    untested = dict.fromkeys(each for run in results for each in run.verdict.untested)
    yield from map(describe_untested, untested)
    properties = [found for result in results for found in result.record.properties]
    met = {(found.kind, found.message) for found in properties if not found.missed}
    yield from dict.fromkeys(str(p) for p in properties if (p.kind, p.message) not in met)


def total_evidence(results: Sequence[Result]) -> Evidence:
    """Add up the runs' counts of injected faults, affected targets and performed checks."""
    evidence = Evidence()
    for result in results:
        evidence.add(result.evidence)
    return evidence


def _summarize(result: Result, replay: str) -> RunSummary:
    details = [*run_notes(result), describe_exemptions(result.verdict.exempted)]
    details = list(filter(None, details))
    if result.violation is None:
        return RunSummary(run_title(result), details=details)
    finding = finding_with_names(finding_of(result, replay), result)
    return RunSummary(run_title(result), finding.text, details=[*finding.lines(), *details])


def _searched(outcome: Outcome) -> Iterator[Share]:
    swept = sum(bool(result.group) for result in outcome.results)
    at_points = sum(result.group == DISK_POINT for result in outcome.results)
    if total := outcome.planned.get(Stage.SWEEP):
        # The first run of the sweep has no fault.
        yield Share(swept - at_points - 1, total - 1, "single faults")
    if (queue := outcome.points) is not None:
        tried = {point.kind for point in queue.tried}
        yield Share(len(tried), len(queue.kinds), "kinds of disk operation")
    if Stage.SEEDS in outcome.planned:
        seeds = len(outcome.results) - swept
        yield Share(seeds, outcome.planned[Stage.SEEDS] or seeds, "seeds")
