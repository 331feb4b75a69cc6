"""Says what the ageing of a store showed, and which points on its disk were not tried. Pure."""

from collections.abc import Iterator, Sequence

from kube_actors.chaos.plan import (
    DISK_POINT,
    DiskActivity,
    OperationKind,
    PointQueue,
)
from kube_actors.chaos.report.phrases import counted
from kube_actors.chaos.report.result import Result


def _ageing_run(results: Sequence[Result]) -> Result | None:
    return next((run for run in results if run.group == DISK_POINT), None)


def ageing_notes(results: Sequence[Result]) -> Iterator[str]:
    """Say how far the store was aged, and which signs of its maintenance the disk showed."""
    ageing = _ageing_run(results)
    if not (activity := ageing and ageing.record.disk_activity):
        return
    signs = _signs(activity)
    shown = [f"{name} ({kind.operation})" for name, kind in signs.items() if kind]
    text = f"ageing: {counted(activity.writes, 'write')}"
    text += ", which ended at a half-full volume" if activity.is_half_full else ""
    text += f"; the disk showed signs of {', '.join(shown)}" if shown else ""
    if absent := [name for name, kind in signs.items() if not kind]:
        text += f"; it showed no {', no '.join(absent)}. Lower thresholds may reach those"
    yield text


def _signs(activity: DiskActivity) -> dict[str, OperationKind | None]:
    """Find an operation that suggests each kind of maintenance. The log is the busiest file."""
    running = [each for each in activity.sightings if each.phase in ("writes", "idle")]
    kinds = [each.kind for each in running]
    log = max(running, key=lambda each: each.times).kind.pattern if running else ""
    # A file that each transaction creates and removes, such as an undo journal, is no sign.
    most = max((each.times for each in running), default=0)
    routine = {each.kind.operation for each in running if 8 * each.times > most}
    rare = [kind for kind in kinds if kind.operation not in routine]
    new_files = [kind for kind in rare if kind.call in ("create", "rename")]
    return {
        "rotation of a log": next((kind for kind in new_files if kind.pattern == log), None),
        "snapshot": next((kind for kind in new_files if kind.pattern != log), None),
        "compaction": next((kind for kind in rare if kind.call in ("remove", "truncate")), None),
    }


def point_warnings(
    queue: PointQueue, results: Sequence[Result], *, is_out_of_time: bool = False
) -> Iterator[str]:
    """Say which points were not tried, and why."""
    ageing = _ageing_run(results)
    activity = ageing and ageing.record.disk_activity
    if activity and activity.has_separate_set_up:
        yield "the first start got no power cut, since a separate program sets the volume up"
    if missed := sorted(map(str, queue.missed)):
        more = f", and {len(missed) - 1} more" if len(missed) > 1 else ""
        yield f"a kind of disk operation did not recur, and so got no fault: {missed[0]}{more}"
    if len(queue):
        has_failed = any(run.violation for run in results if run.group == DISK_POINT)
        advice = f"add --fault {DISK_POINT} to try them all, however long that takes"
        if is_out_of_time:
            advice = "the command was stopped first"
        elif has_failed or (ageing and ageing.not_measured):
            advice = "they need a store that passes the runs above"
        yield f"not tried: {counted(len(queue), 'point')} on the disk; {advice}"
