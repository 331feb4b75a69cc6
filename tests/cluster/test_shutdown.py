"""Every stop in good order is a graceful node shutdown for the pods that cannot start again."""

import shutil
from contextlib import suppress
from pathlib import Path
from typing import Any

import anyio
import pytest

import kube_actors
from kube_actors import Cluster
from kube_actors.api import Object
from kube_actors.cluster.shutdown import ShutdownRecord
from kube_actors.node.lifecycle.shutdown import fails_at_reboot
from tests.cluster.few_controllers import only

pytestmark = pytest.mark.anyio
PODS = """
apiVersion: batch/v1
kind: Job
metadata: {name: report}
spec:
  backoffLimit: 0
  podFailurePolicy: {rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget}]}]}
  template:
    spec: {restartPolicy: Never, containers: [{name: c, image: app}]}
---
{apiVersion: v1, kind: Pod, metadata: {name: server}, spec: {containers: [{name: c, image: app}]}}
"""


async def obey(container: Any) -> None:
    await container.wait_for_stop()


def cluster_of(**options: Any) -> Cluster:
    options = {"images": {"app": obey}, "listen": None, "controllers": only("job"), **options}
    return Cluster(1, 1, runtime="simulated", **options)


async def start_pods(cluster: Cluster) -> None:
    await cluster.client.apply(PODS)
    await cluster.wait_for("job/report", "jsonpath={.status.ready}=1")
    await cluster.wait_for("pod/server", "Ready")


async def fate(cluster: Cluster) -> tuple[str, int]:
    """Return the reason of the DisruptionTarget condition of the Job's pod, and its exit code."""
    pods = await cluster.client.items("pods", label_selector="job-name=report")
    [status] = [pod["status"] for pod in pods if pod["status"]["phase"] == "Failed"]
    reasons = {each["type"]: each.get("reason") for each in status["conditions"]}
    ended = status["containerStatuses"][0]["state"]["terminated"]
    return reasons.get("DisruptionTarget", ""), ended["exitCode"]


async def test_a_job_goes_on_after_a_stop_but_fails_after_a_crash_of_its_node() -> None:
    cluster = cluster_of()
    async with cluster:
        await start_pods(cluster)
    async with cluster:
        assert await fate(cluster) == ("TerminationByKubelet", 137)
        await cluster.wait_for("job/report", "jsonpath={.status.ready}=1")
        await cluster.wait_for("pod/server", "Ready")
        cluster.faults.kill("node/node-1")
    async with cluster:
        await cluster.wait_for("job/report", "Failed")


@pytest.mark.system
@pytest.mark.real_time
@pytest.mark.parametrize(
    ("end", "expected"),
    [
        ("leave", ("TerminationByKubelet", 0)),
        ("raise", ("TerminationByKubelet", 0)),
        ("cancel", ("TerminationByKubelet", 137)),
        pytest.param("cancel", ("TerminationByKubelet", 137), marks=pytest.mark.trio),
        ("lose quorum", ("TerminationByKubelet", 137)),
        ("crash", ("", 137)),
    ],
)
async def test_only_a_crash_is_no_disruption(
    tmp_path: Path, end: str, expected: tuple[str, int]
) -> None:
    data = tmp_path / "data"
    with suppress(LookupError), anyio.CancelScope() as scope:
        async with cluster_of(data_dir=data) as cluster:
            await start_pods(cluster)
            if end == "raise":
                raise LookupError
            if end == "cancel":
                scope.cancel()
                await anyio.sleep_forever()
            if end == "lose quorum":
                cluster.faults.kill("store/1")
            if end == "crash":
                data = shutil.copytree(data, tmp_path / "copy")
    async with cluster_of(data_dir=data) as cluster:
        assert await fate(cluster) == expected


@pytest.mark.parametrize(
    ("policy", "code", "phase"),
    [("Never", 0, "Succeeded"), ("OnFailure", 0, "Succeeded"), ("Never", 3, "Failed")],
)
async def test_an_exit_that_no_api_server_heard_of_survives_the_stop(policy, code, phase) -> None:
    starts = []

    async def finish(container: Any) -> int:
        starts.append(container)
        await anyio.sleep(5)
        return code

    spec = {"restartPolicy": policy, "containers": [{"name": "c", "image": "app"}]}
    cluster = cluster_of(images={"app": finish})
    async with cluster:
        await cluster.client.apply(
            {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec}
        )
        await cluster.wait_for("pod/p", "Running")
        cluster.faults.kill("master/1")
        await anyio.sleep(10)
    async with cluster:
        status = (await cluster.wait_for("pod/p", phase))["status"]
    assert status["containerStatuses"][0]["state"]["terminated"]["exitCode"] == code
    assert (status.get("reason"), len(starts)) == (None, 1)


def test_the_record_of_a_stop_is_read_back_and_an_earlier_record_still_opens(tmp_path) -> None:
    (tmp_path / "shutdown").write_text("master/1\nnode/a\n")
    exits = {"process://1": {"exitCode": 3, "message": "two words\nand a line"}}
    first, second = ShutdownRecord(), ShutdownRecord()
    with first.kept_in(tmp_path):
        first.exits = exits
    with second.kept_in(tmp_path):
        assert (second.machines, second.exits) == ({"master/1", "node/a"}, exits)


def running(policy: str, state: str = "running", **container: Any) -> Object:
    status = {"name": "c", "containerID": "1", "state": {state: {"startedAt": None}}}
    return {
        "metadata": {"uid": "u"},
        "spec": {"restartPolicy": policy, "containers": [{"name": "c", **container}]},
        "status": {"phase": "Running", "containerStatuses": [status]},
    }


RULES = [{"action": "Restart", "exitCodes": {"operator": "In", "values": [137]}}]


@pytest.mark.parametrize(
    ("pod", "fails"),
    [
        (running("Never"), True),
        (running("Always", restartPolicy="Never"), True),
        (running("Always"), False),
        (running("OnFailure"), False),
        (running("Never", "waiting"), False),
        (running("Never", restartPolicy="Never", restartPolicyRules=RULES), False),
    ],
)
def test_a_reboot_ends_pods_whose_running_containers_do_not_restart(
    pod: Object, fails: bool
) -> None:
    assert fails_at_reboot(pod) == fails


@pytest.mark.parametrize("seed", range(6))
def test_cancelling_a_cluster_marks_a_jobs_pod_as_disrupted_in_any_task_order(seed):
    async def main():
        cluster = cluster_of()
        with anyio.CancelScope() as scope:
            async with cluster:
                await start_pods(cluster)
                scope.cancel()
                await anyio.sleep_forever()
        async with cluster:
            return await fate(cluster)

    result = kube_actors.run(main, virtual_time=True, seed=seed, backend="trio")
    assert result == ("TerminationByKubelet", 137)
