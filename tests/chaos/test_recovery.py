"""An application has not recovered while a rollout is stuck, or while a pod keeps crashing."""

import anyio
import pytest

from kube_actors import NodeSpec, chaos, faults
from tests.chaos.test_verdict import PROBE, app, plan_of

ROLLOUT = faults.RolloutRestart("deployment/default/web")
QUOTA = {
    "apiVersion": "v1",
    "kind": "ResourceQuota",
    "metadata": {"name": "pods"},
    "spec": {"hard": {"pods": "2"}},
}


def exemptions(result):
    return {each.exemption.name for each in result.exempted}


def test_a_rollout_that_a_quota_holds_up_fails_and_its_remedy_is_tried():
    plan = plan_of([*app("web", 2), QUOTA], ROLLOUT)
    result = chaos.run_once(plan, 0)
    assert (result.violation.invariant, result.violation.object) == ("recovery", *ROLLOUT.targets)
    assert "rollout did not finish" in result.violation.text
    assert "exceeded quota" in result.violation.text
    (row,) = chaos.try_remedies(plan, chaos.worst_rows([result]))
    assert (row.helps, row.after) == (True, "it finishes")


def test_a_rollout_that_only_lacks_a_node_says_so_and_passes():
    large = {"resources": {"requests": {"cpu": "3"}}}
    result = chaos.run_once(plan_of(app("web", 2, container=large), ROLLOUT), 0)
    assert (result.violation, exemptions(result)) == (None, {"small-cluster"})
    assert any("raise --nodes" in warning for warning in result.warnings)


@pytest.mark.parametrize(
    ("label", "failure"), [("kubernetes.io/hostname", "recovery"), ("pool", None)]
)
def test_a_further_node_helps_a_pool_but_not_a_pod_that_names_its_node(label, failure):
    port = {"ports": [{"containerPort": 80, "hostPort": 80}]}
    manifests = app("web", container=port, pod={"nodeSelector": {label: "first"}})
    nodes = [NodeSpec("simulated", "first", {"pool": "first"}), NodeSpec("simulated", "second")]
    result = chaos.run_once(plan_of(manifests, ROLLOUT, cluster={"nodes": nodes}), 0)
    assert result.unfinished == [*ROLLOUT.targets]
    assert (result.violation and result.violation.invariant) == failure


def test_a_slow_rollout_may_outlast_recover_while_it_makes_progress():
    slow = {"simulate.kube-actors.dev/ready-s": "40"}
    result = chaos.run_once(plan_of(app("web", 3, container=PROBE, annotations=slow), ROLLOUT), 0)
    assert (result.violation, result.unfinished) == (None, [])
    assert result.end_s > 120


@pytest.mark.parametrize("crashes", [1, 1000])
def test_a_pod_of_a_custom_resource_must_stop_crashing(crashes):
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
