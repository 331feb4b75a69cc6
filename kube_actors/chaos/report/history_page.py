"""Shows a run's client operations in the HTML report: counts, a file link, and any anomaly."""

import zlib
from collections.abc import Hashable, Iterator, Sequence
from pathlib import Path
from typing import Final

from kube_actors.campaign.report import Bar, Block, Code, Swimlanes, Text
from kube_actors.chaos.report.names import named_faults
from kube_actors.chaos.report.result import Result
from kube_actors.checkers.consistency import Call, describe_call
from kube_actors.serialization import output_kinds, printable, write_attachment

_CALLS_MAX: Final = 20
_FAULTS_MAX: Final = 6


def save_history(result: Result, number: int, directory: Path) -> str:
    """Write a run's client operations to a file; return its name, or "". Raises OutputError."""
    if not result.history_file:
        return ""
    content, path = zlib.decompress(result.history_file), directory / f"run-{number}.edn"
    return write_attachment(path, content, output_kinds.RUN_HISTORY).name


def history_blocks(result: Result, file_name: str) -> Iterator[Block]:
    """Yield the report's blocks on a run's client operations: counts, file link and any anomaly."""
    if (audit := result.verdict.history) is None:
        return
    yield (
        f"Operations checked for {audit.model}: {audit.ok:,} succeeded, {audit.failed:,} had no "
        f"effect, {audit.unknown:,} have an unknown outcome; {audit.overlapping:,} overlapped."
    )
    if audit.doubt:
        yield Text(f"Neither valid nor invalid: {audit.doubt}", "stale")
    if file_name:
        yield Text(f"The whole history: {file_name}", href=file_name)
    if anomaly := audit.anomaly:
        if not any(anomaly.text in violation.text for violation in result.violations[:1]):
            yield Code(anomaly.text, f"The smallest anomaly: {anomaly.name}")
        if anomaly.calls:
            yield _swimlanes(anomaly.calls, named_faults(result))


def _swimlanes(all_calls: Sequence[Call], faults: list[tuple[float, float, str]]) -> Swimlanes:
    """Lay out client operations and faults for a diagram, spacing their starts and ends evenly.

    Calls last milliseconds and may be minutes apart, so a linear axis would hide their order.
    """
    calls = sorted(all_calls, key=lambda call: call.invoked)[-_CALLS_MAX:]
    # A point is a time and a position in the history, which orders the events of equal times.
    points: set[tuple[float, float]] = {(call.began_s, call.invoked) for call in calls}
    points |= {(call.ended_s, call.returned) for call in calls if call.outcome != "info"}
    faults = _faults_near(faults, min(points)[0], max(points)[0])
    points |= {(time_s, -1) for fault in faults for time_s in fault[:2]}
    steps = {point: step for step, point in enumerate(sorted(points))}
    lanes: dict[Hashable, list[Bar]] = {}
    for call in calls:
        end = None if call.outcome == "info" else steps[call.ended_s, call.returned]
        text = printable(describe_call(call))
        bar = Bar(steps[call.began_s, call.invoked], end, text, printable(call.where))
        lanes.setdefault(call.client, []).append(bar)
    fault_bars = [
        Bar(steps[begin_s, -1], steps[end_s, -1], text, tone="fault")
        for begin_s, end_s, text in faults
    ]
    title = "The operations that show the anomaly"
    if len(calls) < len(all_calls):
        title = f"The last {len(calls)} of the {len(all_calls):,} operations of the anomaly"
    return Swimlanes(
        f"{title}, in the order of events; the time axis is not to scale",
        [f"{time_s:.3f} s" for time_s, _ in steps],
        {"faults": fault_bars} | {f"client {each}": lanes[each] for each in sorted(lanes, key=str)},
    )


def _faults_near(
    faults: list[tuple[float, float, str]], begin_s: float, end_s: float
) -> list[tuple[float, float, str]]:
    """Return the faults that overlap a period, and the last fault that ended before it."""
    earlier = sorted((fault for fault in faults if fault[1] < begin_s), key=lambda fault: fault[1])
    during = sorted(fault for fault in faults if fault[1] >= begin_s and fault[0] <= end_s)
    return [*earlier[-1:], *during][-_FAULTS_MAX:]
