"""Applies the suggested fixes to the manifests, runs again, and decides whether each fix helped."""

from collections.abc import Sequence
from functools import partial

from attrs import evolve

from kube_actors.api import StatusError
from kube_actors.campaign import Round, run_rounds
from kube_actors.chaos.plan import Plan, patched
from kube_actors.chaos.report import (
    OUTAGES,
    Result,
    Row,
    as_written,
    counted,
    patches_of,
    seconds,
    weaknesses_of,
)
from kube_actors.chaos.search.seeds import conclude, new_run
from kube_actors.chaos.search.sweep import run_sweep
from kube_actors.client import objects_of
from kube_actors.faults import Schedule


def try_remedies(plan: Plan, rows: Sequence[Row], *, jobs: int = 1) -> list[Row]:
    """Apply all suggested fixes, repeat the faults, and note in each row whether its fix helped.

    The fixes may place pods differently, so a single fault that hit one node or zone is repeated on
    every node or zone. The user's checks are left out, because they may count replicas.
    """
    patches = patches_of(rows)
    manifests = patched(objects_of(plan.manifests), patches, plan.namespace)
    plan = evolve(plan, manifests=manifests, patches=patches, always=(), expect=(), repeats=0)
    if old := plan.upgrade_from:
        old = evolve(old, manifests=patched(objects_of(old.manifests), patches, plan.namespace))
        plan = evolve(plan, upgrade_from=old)
    runs = {
        row.result.group or row.result.name: row.result for row in rows if row.weakness.remedy.patch
    }
    swept = [result for result in runs.values() if result.group]
    reruns: list[Result] = []
    try:
        if swept:
            reruns += run_sweep(plan, swept[0].seed, jobs=jobs, groups=runs.keys())
        seeded = [(result.seed, result.schedule) for result in runs.values() if not result.group]
        reruns += (run for _, run in run_rounds(partial(_repeat, plan), [Round(seeded, jobs)]))
    except (StatusError, ValueError) as error:
        return [
            evolve(r, after=f"not tried: {error}") if r.weakness.remedy.patch else r for r in rows
        ]

    def judge(row: Row) -> Row:
        remedy = row.weakness.remedy
        remedy = remedy._replace(patch=remedy.patch and as_written(remedy.patch, manifests))
        row = evolve(row, weakness=row.weakness._replace(remedy=remedy))
        key = (row.result.group, row.result.seed)
        return compared(row, [run for run in reruns if (run.group, run.seed) == key])

    return [judge(row) if row.weakness.remedy.patch else row for row in rows]


def _repeat(plan: Plan, run: tuple[int, Schedule]) -> Result:
    plan = evolve(plan, schedule=run[1])
    return conclude(plan, new_run(plan, run[0]).execute(), may_miss=True)


def compared(row: Row, reruns: Sequence[Result]) -> Row:
    """Return a row of the table of weaknesses, with a note on whether its suggested fix helped.

    ``reruns`` are the runs that repeated the row's faults on the patched manifests.
    """
    before = row.weakness
    traffic = [run.traffic[before.subject] for run in reruns if before.subject in run.traffic]
    if error := next(filter(None, (run.set_up_error for run in reruns)), ""):
        return evolve(row, after=f"not tried: {error}")
    if not reruns or len(traffic) < len(reruns):
        return evolve(row, helps=False, after="the application does not start with the patch")
    failed_runs = [run for run in reruns if run.verdict.failed_check == "recovery"]
    if any(before.kind != "rollout" or not run.record.unfinished for run in failed_runs):
        return evolve(
            row, after="unknown, because the application did not recover in the repeated run"
        )
    if before.kind in OUTAGES:
        outage_s = max(found.outage_s for found in traffic)
        helps = outage_s <= before.outage_s / 2
        after = seconds(outage_s) if outage_s else "no outage"
        if not outage_s and (failed := max(found.failed for found in traffic)):
            after += f", but {_failing(failed)}"
    elif before.kind in ("drain", "rollout", "margin"):
        weaknesses = (found for run in reruns for found in weaknesses_of(run))
        helps = (before.subject, before.kind) not in {(w.subject, w.kind) for w in weaknesses}
        after = "it finishes" if helps else "the rollout does not finish"
        if before.kind == "margin":
            after = "enough pods stay ready" if helps else "too few pods stay ready"
    else:
        failed = max(found.failed for found in traffic)
        helps, after = failed <= before.failed / 2, _failing(failed)
    return evolve(row, helps=helps, after=after if helps else f"no help: {after}")


def _failing(count: int) -> str:
    requests = counted(count, "request") if count else "no request"
    return f"{requests} {'fail' if count > 1 else 'fails'}"
