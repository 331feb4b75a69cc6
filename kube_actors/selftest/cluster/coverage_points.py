"""The coverage points of the cluster simulation, including most of the store's.

A cluster does not read old revisions, hold store leases for long, overload the store or make unsafe
membership changes. Only the store simulation counts those.
"""

from typing import Any, Final

from kube_actors.api import StatusError
from kube_actors.selftest.coverage import CoveragePoint, CoveragePoints
from kube_actors.selftest.harness.store_coverage import STORE_COVERAGE_POINTS

_STORE_SIMULATION_ONLY: Final = (
    "store: asked for what is compacted",
    "store: lease checkpointed",
    "store: leases taken over",
    "store: too many requests",
    "store: change refused",
    "store: segment begun",
    "store: segment removed",
    "store: segments read",
)


def _is_too_old(result: Any) -> bool:
    return isinstance(result, StatusError) and result.code == 410


COVERAGE_POINTS: Final[CoveragePoints] = {
    **{
        name: point
        for name, point in STORE_COVERAGE_POINTS.items()
        if name not in _STORE_SIMULATION_ONLY
    },
    "lease of a leader taken": CoveragePoint(
        "a controller manager or scheduler acquires the leader lease",
        "client.election.leader_elector:LeaderElector._claim",
        lambda elector, previous_record: previous_record.holder != elector.identity,
    ),
    "watch too old": CoveragePoint(
        "a watch resumes from an expired resourceVersion and gets 410",
        "apiserver.cache.resource:ResourceCache.since",
        answered=_is_too_old,
    ),
    "node taken for dead": CoveragePoint(
        "a node's heartbeats time out", "controllers.nodes.lifecycle:silent_conditions"
    ),
    "pod bound": CoveragePoint("the scheduler binds a pod", "scheduler.pod_writer:PodWriter.bind"),
    "pod without a node": CoveragePoint(
        "a pod is unschedulable", "scheduler.pod_writer:PodWriter.report_failure"
    ),
    "dependent deleted": CoveragePoint(
        "the garbage collector deletes a dependent", "controllers.garbage:_delete"
    ),
    "acting on a stale object": CoveragePoint(
        "a write is rejected with 409 Conflict",
        "client.verbs:status_of",
        answered=lambda error: error.code == 409,
    ),
}
"""The cluster's coverage points, by name."""
