"""An application has not recovered while a rollout is stuck, or while a pod keeps crashing."""

import math

import anyio
import pytest
from attrs import evolve

from kube_actors import NodeSpec, chaos, faults
from kube_actors.chaos.judge.findings import Lack, StuckRollout, Untested
from tests.chaos.test_verdict import PROBE, SLOW, app, plan_of

ROLLOUT = faults.RolloutRestart("deployment/default/web")
QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "pods"},
    "spec": {"hard": {"pods": "2"}},
}


def exemptions(result):
    return {each.exemption.name for each in result.verdict.exempted}


def test_a_rollout_blocked_by_a_quota_fails_and_the_suggested_fix_is_tried():
    plan = plan_of([*app("web", 2), QUOTA], ROLLOUT)
    result = chaos.run_once(plan, 0)
    assert (result.violation.invariant, result.violation.object) == ("recovery", *ROLLOUT.targets)
    assert isinstance(result.verdict.findings[0].detail, StuckRollout)
    assert "exceeded quota" in result.violation.text
    (row,) = chaos.try_remedies(plan, chaos.worst_rows([result]))
    assert (row.helps, row.after) == (True, "it finishes")


def test_a_rollout_that_needs_another_node_is_not_tested():
    large = {"resources": {"requests": {"cpu": "3"}}}
    result = chaos.run_once(plan_of(app("web", 2, container=large), ROLLOUT), 0)
    assert result.violation is None
    assert result.verdict.untested == (Untested(Lack.ROOM, "deployment/default/web"),)


@pytest.mark.parametrize(
    ("label", "failure"), [("kubernetes.io/hostname", "recovery"), ("pool", None)]
)
def test_an_unschedulable_rollout_fails_if_pinned_to_one_node_but_not_to_a_node_pool(
    label, failure
):
    port = {"ports": [{"containerPort": 80, "hostPort": 80}]}
    manifests = app("web", container=port, pod={"nodeSelector": {label: "first"}})
    nodes = [NodeSpec("simulated", "first", {"pool": "first"}), NodeSpec("simulated", "second")]
    result = chaos.run_once(plan_of(manifests, ROLLOUT, cluster={"nodes": nodes}), 0)
    assert list(result.record.unfinished) == [*ROLLOUT.targets]
    assert (result.violation and result.violation.invariant) == failure


def test_a_slow_rollout_may_exceed_the_recovery_timeout_while_it_makes_progress():
    slow = {"simulate.kube-actors.dev/ready-s": "40"}
    result = chaos.run_once(plan_of(app("web", 3, container=PROBE, annotations=slow), ROLLOUT), 0)
    assert (result.violation, list(result.record.unfinished)) == (None, [])
    assert result.end_s > 120


@pytest.mark.parametrize("crashes", [1, 1000])
def test_a_custom_resources_pod_that_keeps_crashing_after_a_fault_has_not_recovered(crashes):
    starts = []

    async def member(container):
        starts.append(container)
        if not 1 < len(starts) <= 1 + crashes:
            await anyio.sleep_forever()
        return 1

    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": "db", "uid": "1"}
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "db-0", "ownerReferences": [owner]},
        "spec": {"containers": [{"name": "main", "image": "member"}]},
    }
    fault = faults.ContainerExit("pod/default/db-0", 137)
    cluster = {"images": {"member": member}}
    result = chaos.run_once(plan_of([*app("web"), pod], fault, cluster=cluster), 0)
    if crashes == 1:
        assert (result.violation, exemptions(result)) == (None, {"recovered-crash"})
    else:
        assert (result.violation.invariant, result.violation.object) == ("recovery", *fault.targets)


def run_with_lives(lives_s, fault, for_s=None):
    """Run a server whose restarts crash after these times, and then stay up."""
    left_s = [math.inf, *lives_s]

    async def server(container):
        await anyio.sleep(left_s.pop(0) if left_s else math.inf)
        return 1

    workload, _ = app("web", container={"image": "server"})
    entries = [faults.Entry(1, faults.ContainerExit("pod[app=web]", 137))]
    entries += [faults.Entry(2, fault, for_s)] if fault else []
    plan = plan_of([workload], entries[0].fault, cluster={"images": {"server": server}})
    return chaos.run_once(evolve(plan, schedule=faults.Schedule(entries)), 0)


@pytest.mark.parametrize(
    ("life_s", "faults_s"), [(15, 0), (30, 0), (45, 0), (30, 50), (45, 130), (80, 100)]
)
def test_a_server_that_crashes_a_while_after_each_start_has_not_recovered(life_s, faults_s):
    lasting = faults.Delay("master/*", 0.001) if faults_s else None
    violation = run_with_lives([life_s] * 100, lasting, faults_s).violation
    assert (violation.invariant, violation.object) == ("recovery", "deployment/default/web")


@pytest.mark.parametrize(("lives_s", "faults_s"), [([30], 0), ([30, 30], 100)])
def test_a_server_that_stops_crashing_has_recovered(lives_s, faults_s):
    lasting = faults.Delay("master/*", 0.001) if faults_s else None
    result = run_with_lives(lives_s, lasting, faults_s)
    assert (result.violation, "recovered-crash" in exemptions(result)) == (None, True)


def test_waiting_longer_for_a_late_crash_does_not_change_the_request_counts():
    def traffic(annotations):
        manifests = app("web", container=PROBE, annotations=SLOW | annotations)
        result = chaos.run_once(plan_of(manifests, faults.PodKill("pod[app=web]")), 0)
        return result.end_s, result.traffic["service/default/web"]

    (brief_s, brief), (long_s, long) = (
        traffic({}),
        traffic({"simulate.kube-actors.dev/run-s": "999"}),
    )
    assert long_s > brief_s + 30
    assert (long.failed, long.sent) == (brief.failed, pytest.approx(brief.sent, abs=10))
