"""A restarted operator is awaited while its lock is taken, whatever kind of object that is."""

import pytest

from kube_actors.faults import Traced
from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.record.events import Moment
from kube_actors.operators.record.record import Timing
from kube_actors.operators.run.observer import lock_duration_s
from kube_actors.operators.run.waiting import PendingWork


def annotated(text):
    return {"metadata": {"annotations": {"control-plane.alpha.kubernetes.io/leader": text}}}


@pytest.mark.parametrize(
    ("resource", "obj", "is_lock"),
    [
        ("leases", {"kind": "Lease", "spec": {"leaseDurationSeconds": 15}}, True),
        ("configmaps", annotated('{"leaseDurationSeconds": 15}'), True),
        ("endpoints", annotated('{"leaseDurationSeconds": 15}'), True),
        ("configmaps", annotated("[not JSON"), False),
        ("widgets", {"kind": "Widget", "spec": {"leaseDurationSeconds": 15}}, False),
    ],
)
def test_a_run_waits_until_the_operator_has_acquired_its_leader_election_lock(
    resource, obj, is_lock
):
    pending = PendingWork(Timing(30, 10), 1, Mask().matters, lambda key: lock_duration_s(obj))
    pending.add(Moment(0, 0, Traced(at_s=0, verb="get", resource=resource, name="lock", code=200)))
    assert pending.awaits_lease(14) == is_lock
    pending.add(
        Moment(16, 0, Traced(at_s=16, verb="update", resource=resource, name="lock", code=200))
    )
    assert not pending.awaits_lease(17)
