"""Running a Job gives its exit code and its log, and leaves nothing behind."""

import anyio
import pytest

from kube_actors import Cluster, NodeSpec, StatusError
from kube_actors.node.runtimes.simulated import Script, Stage

pytestmark = pytest.mark.anyio

SCRIPTS = {
    "missing": Script(pull=Stage(failure_rate=1)),
}


async def slow(container):
    container.log("working")
    await anyio.sleep(30)


async def failing(container):
    return 3


async def obedient(container):
    await container.wait_for_stop()


def cluster_of():
    nodes = [NodeSpec("simulated", image_scripts=SCRIPTS)]
    return Cluster(1, nodes, images={"slow": slow, "failing": failing, "obedient": obedient})


def job(pod, **spec):
    template = {"spec": {"restartPolicy": "Never", **pod}}
    spec = {"backoffLimit": 0, "template": template, **spec}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j"}, "spec": spec}


def containers(*images):
    return [{"name": image, "image": image} for image in images]


async def assert_nothing_is_left(cluster):
    assert await cluster.client.items("jobs") == []
    await anyio.sleep(40)
    assert await cluster.client.items("pods") == []


@pytest.mark.system
@pytest.mark.real_time
@pytest.mark.both_loops
async def test_a_real_command_gives_its_output_and_its_exit_code():
    script = "import os, sys; print(os.environ['WORD'], '$(WORD)'); sys.exit(3)"
    async with Cluster(masters=1, nodes=1) as cluster:
        result = await cluster.client.run_job(
            "any", ["python", "-c", script], env={"WORD": "pa$$word"}, timeout_s=120
        )
        assert (
            "no-such" in (await cluster.client.run_job("any", ["no-such"], timeout_s=120)).problem
        )
    assert (result.succeeded, result.exit_code, result.log) == (False, 3, "pa$$word $(WORD)\n")


@pytest.mark.parametrize(("image", "exit_code"), [("slow", 0), ("failing", 3)])
async def test_a_job_runs_once_and_is_deleted(image, exit_code):
    async with cluster_of() as cluster:
        result = await cluster.client.run_job(image)
        assert (result.succeeded, result.exit_code) == (exit_code == 0, exit_code)
        assert bool(result.problem) == bool(exit_code)
        await assert_nothing_is_left(cluster)


@pytest.mark.parametrize(
    ("image", "error", "text"),
    [("slow", TimeoutError, "job/run-"), ("missing", StatusError, "ImagePullBackOff")],
)
async def test_a_job_that_cannot_finish_raises_and_is_deleted(image, error, text):
    async with cluster_of() as cluster:
        with pytest.raises(error, match=text):
            await cluster.client.run_job(image, timeout_s=20)
        await assert_nothing_is_left(cluster)


async def test_a_cancelled_call_deletes_its_job():
    async with cluster_of() as cluster:
        with anyio.move_on_after(5):
            await cluster.client.run_job("slow")
        await assert_nothing_is_left(cluster)


async def evict(cluster):
    pod = await cluster.wait_for("pods", "Running")
    await anyio.sleep(10)
    await cluster.client.evict(pod["metadata"]["name"])


async def test_a_program_that_exits_with_0_at_its_eviction_has_not_succeeded():
    async with cluster_of() as cluster, anyio.create_task_group() as tasks:
        tasks.start_soon(evict, cluster)
        result = await cluster.client.run_job("obedient")
    assert not result.succeeded
    assert result.problem


@pytest.mark.parametrize("command", [["false"], []])
async def test_a_job_whose_pod_runs_no_program_raises_and_is_deleted(command):
    async with cluster_of() as cluster:
        with pytest.raises(StatusError, match="no command has run"):
            await cluster.client.run_job("fine", command)
        await assert_nothing_is_left(cluster)


async def test_an_evicted_pod_is_replaced():
    async with cluster_of() as cluster, anyio.create_task_group() as tasks:
        tasks.start_soon(evict, cluster)
        started_s = anyio.current_time()
        assert (await cluster.client.run_job("slow")).exit_code == 0
        assert anyio.current_time() - started_s > 35


@pytest.mark.parametrize(
    ("pod", "exit_code"),
    [
        ({"containers": containers("fine", "failing")}, 3),
        ({"containers": containers("fine"), "initContainers": containers("failing")}, 3),
        (
            {
                "containers": containers("fine"),
                "initContainers": [{"name": "side", "image": "side", "restartPolicy": "Always"}],
            },
            0,
        ),
    ],
    ids=["second container", "init container", "sidecar"],
)
async def test_the_exit_code_is_that_of_the_container_that_decided(pod, exit_code):
    scripts = SCRIPTS | {"side": Script(run=Stage(1e9), stop_exit_code=143)}
    scripts["failing"] = Script(run=Stage(1), exit_code=3)
    async with Cluster(masters=1, nodes=[NodeSpec("simulated", image_scripts=scripts)]) as cluster:
        await cluster.client.apply(job(pod))
        result = await cluster.client.wait_for_job("j")
        assert (result.succeeded, result.exit_code) == (exit_code == 0, exit_code)
        assert await cluster.client.get("jobs", "j")


async def test_a_job_without_a_pod_says_why_it_has_no_exit_code():
    async with cluster_of() as cluster:
        with pytest.raises(StatusError, match="not found"):
            await cluster.client.wait_for_job("j")
        await cluster.client.apply(job({"containers": containers("slow")}, activeDeadlineSeconds=5))
        result = await cluster.client.wait_for_job("j")
    assert (result.succeeded, result.exit_code) == (False, None)
    assert "deadline" in result.problem


async def test_a_complete_job_whose_pod_was_deleted_halfway_has_not_succeeded():
    policy = {"rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}]}
    async with cluster_of() as cluster:
        await cluster.client.apply(
            job({"containers": containers("obedient")}, podFailurePolicy=policy)
        )
        pod = await cluster.wait_for("pods", "Running")
        await cluster.client.delete("pods", pod["metadata"]["name"])
        await anyio.sleep(10)
        result = await cluster.client.wait_for_job("j")
    assert (result.succeeded, result.exit_code) == (False, None)
    assert "Complete" in result.problem


async def test_the_log_is_read_after_a_short_outage_of_the_kubelet():
    async with cluster_of() as cluster:
        await cluster.client.apply(job({"containers": containers("fine")}))
        await cluster.wait_for("job/j", "Complete")
        cluster.faults.kill("kubelet/node-1", for_s=3)
        result = await cluster.client.wait_for_job("j")
    assert ("fine started" in result.log, result.problem) == (True, "")


async def test_a_timeout_shows_the_log_or_why_no_pod_was_created():
    quota = "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: {hard: {pods: '0'}}}"
    async with cluster_of() as cluster:
        with pytest.raises(TimeoutError, match="ends with 'working"):
            await cluster.client.run_job("slow", timeout_s=10)
        await cluster.client.apply(quota)
        await anyio.sleep(1)
        with pytest.raises(TimeoutError, match="exceeded quota"):
            await cluster.client.run_job("slow", timeout_s=10)


@pytest.mark.system
@pytest.mark.real_time
async def test_a_log_that_the_node_has_rotated_says_so():
    script = "print(*range(600_000), sep=chr(10))"
    async with Cluster(masters=1, nodes=1) as cluster:
        result = await cluster.client.run_job("any", ["python", "-c", script], timeout_s=120)
    assert result.log.endswith("599999\n")
    assert "may lack its start" in result.problem
