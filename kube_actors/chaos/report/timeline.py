"""The report's timeline chart of a run: writes, requests, and a row per pod that keeps data."""

from collections.abc import Iterator
from typing import Final

from kube_actors.campaign.report import Lane, Series, Timeline
from kube_actors.chaos.plan import READY, PodState
from kube_actors.chaos.record import Traffic
from kube_actors.chaos.report.names import named_faults, with_names
from kube_actors.chaos.report.result import Result

_LANES_MAX: Final = 16
_BEFORE_S_MAX: Final = 10.0


def timeline_of(result: Result) -> Timeline:
    """Build the report's timeline chart of a run: its faults, writes, pods and requests.

    The lanes that show lost data come first.
    """
    hurt = {name: traffic for name, traffic in result.traffic.items() if traffic.failed}
    series = [Series(f"Failed requests a second to {name}", _steps(hurt[name])) for name in hurt]
    for name, counts in result.record.ready.items():
        if len(counts) > 1 or len(result.record.ready) == 1:
            series.append(Series(f"Ready replicas of {name}", counts))
    for name, requests in result.record.requests.items():
        errors = [at_s for at_s, _, succeeded in requests if not succeeded]
        title = f"{name}: latency in ms; {len(errors)} of {len(requests)} requests failed (red)"
        points = [(at_s, 1000 * took_s) for at_s, took_s, _ in requests]
        if (
            points and result.verdict.writes and name != "API"
        ):  # The load ends before the final reads.
            points.append((points[-1][0] + 1, 0))
        series.append(Series(title, points, errors))
    lanes = [*_anomaly_lane(result), *_write_lane(result), *list(_pod_lanes(result))[:_LANES_MAX]]
    begin_s = max(min((write.sent_s for write in result.sent), default=0), -_BEFORE_S_MAX)
    return Timeline(result.end_s, named_faults(result), series, lanes, min(begin_s, 0))


def _steps(traffic: Traffic) -> list[tuple[float, float]]:
    counts = traffic.failures
    times = sorted({0, *counts, *(second + 1 for second in counts)})
    return [
        (at, counts.get(at, 0)) for at in times if not at or counts.get(at) != counts.get(at - 1)
    ]


def _anomaly_lane(result: Result) -> Iterator[Lane]:
    if result.verdict.history and (anomaly := result.verdict.history.anomaly) and anomaly.calls:
        marks = {"failed": [call.began_s for call in anomaly.calls]}
        yield Lane("The operations that show the anomaly (red)", marks=marks)


def _write_lane(result: Result) -> Iterator[Lane]:
    if (audit := result.verdict.writes) is None:
        return
    fates = ((audit.lost, "lost"), (audit.duplicated, "applied twice"))
    wrong = "".join(f"{len(writes):,} {fate} (red), " for writes, fate in fates if writes)
    marks = {
        "good": [write.sent_s for write in result.sent if write.acknowledged],
        "faint": [write.sent_s for write in result.sent if not write.acknowledged],
        "failed": [write.sent_s for write in (*audit.lost, *audit.duplicated)],
    }
    yield Lane(f"Writes: {wrong}acknowledged (green), of unknown outcome (grey)", marks=marks)


def _pod_lanes(result: Result) -> Iterator[Lane]:
    """Yield a row of the timeline chart for each pod of a replica group.

    If the run checked data, every pod gets a row.
    """
    led = (
        *result.record.groups[:1],
        *(group for group in result.record.groups if len(group.workloads) == 1),
    )
    primaries = {group.members[0] for group in led if not group.is_tied}
    checks_data = result.verdict.writes or result.verdict.history
    grouped = [name for group in result.record.groups for name in group.workloads]
    for workload in dict.fromkeys([*grouped, *(result.record.pods if checks_data else ())]):
        changes = result.record.pods.get(workload, [])
        for name in sorted({pod.name for _, pods in changes for pod in pods}):
            states = [
                (at_s, next((p for p in pods if p.name == name), None)) for at_s, pods in changes
            ]
            role = ", the primary at first" if name in primaries else ""
            yield Lane(f"{name.rpartition('/')[2]}{role}", list(_spans(result, states)))


def _spans(
    result: Result, states: list[tuple[float, PodState | None]]
) -> Iterator[tuple[float, float, str, str]]:
    ends_s = [*(at_s for at_s, _ in states[1:]), result.end_s]
    for (at_s, pod), end_s in zip(states, ends_s, strict=True):
        if pod is None:
            continue
        yield at_s, end_s, "well" if pod.state == READY else "down", f"{pod.state}, on {pod.node}"
        for hit in result.record.hits:
            is_aimed = pod.name in hit.targets or pod.node in hit.targets
            if is_aimed and at_s <= hit.begin_s < end_s:
                yield hit.begin_s, hit.end_s, "fault", with_names(str(hit.fault), result)
