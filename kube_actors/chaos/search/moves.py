"""Plans node and zone failures that follow a drain or rollout, which may bunch pods together.

These runs follow the runs that each inject a single fault (the sweep). Pure.
"""

from collections.abc import Collection, Iterator, Sequence
from random import Random
from typing import Final, NamedTuple

from kube_actors import faults
from kube_actors.chaos.plan import (
    Domain,
    Experiment,
    Plan,
    count_ready,
    fatal_loss,
    first_share,
    fullest,
    is_wanted,
    kill_duration_s,
    may_drift,
)
from kube_actors.chaos.report import Result
from kube_actors.faults import Entry, Schedule

MOVED: Final = "moved pods"
_ROLLOUTS: Final = "rollouts"
_REPEATS: Final = 4
_KILLS_MAX: Final = 2
_SETTLED_S: Final = 10.0
"""The length of the healthy period with which a recovered run ends."""


class _Crowd(NamedTuple):
    """A node or zone that hosts some of a workload's pods after a drain or rollout moved them.

    ``entries`` are the faults that moved the pods, and ``time_s`` is when they were counted.
    """

    workload: str
    domain: Domain
    is_fatal: bool
    entries: tuple[Entry, ...]
    time_s: float


def moves_pods(group: str) -> bool:
    """Check whether a kind of experiment, ``group``, moves pods: it is a drain or a rollout."""
    return group == "drain" or group.startswith("rollout")


def more_rollouts(plan: Plan, results: Sequence[Result]) -> list[Experiment]:
    """Return an experiment with four more rollouts, to see if pods bunch up in a node or zone.

    It covers the workloads whose topology spread a rollout can undo. Workloads whose pods the first
    rollout already crowded together are left out.
    """
    crowded = {crowd.workload for result in results for crowd in _crowds(result) if crowd.is_fatal}
    runs = {
        name: result
        for result in results
        for name, workload in result.application.workloads.items()
        if result.group == f"rollout {name}" and may_drift(workload) and name not in crowded
        if result.verdict.passed and not result.record.unfinished
    }
    if not (runs and is_wanted("kill", plan.faults)):
        return []
    period_s = round(max(result.end_s for result in runs.values()) - _SETTLED_S / 2, 2)
    fault = faults.RolloutRestart(list(runs))
    entries = [Entry(round(1 + number * period_s, 2), fault) for number in range(_REPEATS)]
    return [Experiment(_ROLLOUTS, Schedule(entries), is_preparation=True)]


def kills_after_moves(
    plan: Plan, results: Sequence[Result], groups: Collection[str] = ()
) -> list[Experiment]:
    """Return experiments that move pods again, then kill the node or zone where they bunched up.

    The pods are moved by repeating a drain or a rollout. A run is deterministic, so the pods move
    as before. ``groups`` names the kinds of experiment to repeat when a suggested fix is tested. If
    it has ``MOVED``, one experiment is returned even if no node or zone has too many pods.
    """
    if not is_wanted("kill", plan.faults):
        return []
    crowds = [crowd for result in results for crowd in _crowds(result)]
    fatal = [crowd for crowd in crowds if crowd.is_fatal]
    chosen: list[_Crowd] = []
    while fatal and len(chosen) < _KILLS_MAX:
        covered = [{c.workload for c in fatal if _same_kill(c, crowd)} for crowd in fatal]
        most = max(covered, key=len)
        chosen.append(fatal[covered.index(most)])
        fatal = [crowd for crowd in fatal if crowd.workload not in most]
    if MOVED in groups and not chosen:
        chosen = sorted(crowds, key=lambda crowd: -crowd.domain.pods)[:1]
    random = Random(f"{results[0].seed}/moves")
    kills = (
        Entry(round(c.time_s, 2), faults.Kill(c.domain.target), kill_duration_s(plan, random))
        for c in chosen
    )
    pairs = zip(chosen, kills, strict=True)
    return [Experiment(MOVED, Schedule([*crowd.entries, kill])) for crowd, kill in pairs]


def _same_kill(one: _Crowd, other: _Crowd) -> bool:
    return (one.entries, one.domain.name) == (other.entries, other.domain.name)


def _crowds(result: Result) -> Iterator[_Crowd]:
    """Yield each workload's fullest node and fullest zone, after each drain or rollout."""
    if not moves_pods(result.group) or result.record.unfinished or not result.verdict.passed:
        return
    entries, zones = result.schedule.entries, result.application.zones
    ends_s = [*(entry.at_s - 0.01 for entry in entries[1:]), result.end_s - 0.01]
    for count, time_s in enumerate(ends_s, 1):
        for name, workload in result.application.workloads.items():
            pods, limit = result.pods_at((name,), time_s), fatal_loss(workload)
            is_settled = count_ready(pods) == len(pods) == workload.replicas
            for domain in fullest(pods, zones) if is_settled else ():
                is_new = first_share(workload, zones, is_zone=domain.is_zone) < limit
                yield _Crowd(name, domain, is_new and domain.pods >= limit, entries[:count], time_s)
