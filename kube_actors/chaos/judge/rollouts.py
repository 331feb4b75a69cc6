"""Judges the rollouts that had not finished when the faults were over."""

import re
from typing import Final

from kube_actors.chaos.judge.findings import Lack, Observations, RunFinding, StuckRollout, Untested
from kube_actors.chaos.plan import HOSTNAME, READY, UNSCHEDULABLE, PodState
from kube_actors.chaos.record import Record

_NEEDS_LARGER_NODE: Final = re.compile(r"Insufficient |Too many pods")
_NEEDS_FURTHER_NODE: Final = re.compile(
    r"anti-affinity rules|free ports|topology spread constraints(?! \(missing)"
)
_TIED_TO_NODE: Final = re.compile(r"[Vv]olume|match pod affinity")
"""These three patterns match the scheduler's reasons for rejecting nodes."""


def judge_rollouts(record: Record) -> Observations:
    """Return a finding for each rollout that was stuck at the end of the run.

    A rollout is untested instead if it would finish in a cluster with more nodes.
    """
    found: Observations = []
    for name in record.unfinished:
        if record.stop and record.stop.object == name:
            continue  # The finding that ended the run already covers these pods.
        timeline = record.pods.get(name)
        waiting = [pod for pod in timeline[-1][1] if pod.state != READY] if timeline else []
        can_move = not (name.startswith("daemonset/") or _names_its_node(name, record))
        others = [pod for pod in waiting if not _lacks_only_room(pod, can_move=can_move)]
        if waiting and not others:
            found.append(Untested(Lack.ROOM, name))
        else:
            detail = StuckRollout(others[0] if others else None)
            found.append(RunFinding("recovery", name, record.end_s, detail))
    return found


def _names_its_node(name: str, record: Record) -> bool:
    """Check whether a workload is pinned to nodes by name, so that adding nodes cannot help."""
    workload = record.application.workloads.get(name)
    spec = workload.template["spec"] if workload else {}
    affinity = spec.get("affinity", {}).get("nodeAffinity", {})
    required = affinity.get("requiredDuringSchedulingIgnoredDuringExecution", {})
    rules = [
        rule
        for term in required.get("nodeSelectorTerms", ())
        for rule in (*term.get("matchExpressions", ()), *term.get("matchFields", ()))
    ]
    keys = {*spec.get("nodeSelector", ()), *(r["key"] for r in rules if r["operator"] == "In")}
    return not keys.isdisjoint((HOSTNAME, "metadata.name"))


def _lacks_only_room(pod: PodState, *, can_move: bool) -> bool:
    if pod.state != UNSCHEDULABLE:
        return False
    can_move = can_move and not _TIED_TO_NODE.search(pod.message)
    needs_further_node = can_move and _NEEDS_FURTHER_NODE.search(pod.message)
    return bool(needs_further_node or _NEEDS_LARGER_NODE.search(pod.message))
