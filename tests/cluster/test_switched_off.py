"""A cluster without controllers or a scheduler starts at once, and leaves objects alone."""

from pathlib import Path

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.cluster.kind_replacement import prepare_for_tests
from tests.cluster.few_controllers import only

pytestmark = pytest.mark.anyio
JOB = """
apiVersion: batch/v1
kind: Job
metadata: {name: j}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: app}]}}}
"""
BALANCED = """
{apiVersion: v1, kind: Service, metadata: {name: s}, spec: {type: LoadBalancer, ports: [{port: 1}]}}
"""


async def test_without_controllers_a_status_stays_as_it_was_written(tmp_path: Path) -> None:
    (tmp_path / "c.yaml").write_text("{masters: 1, runtime: simulated, controllers: ['-*']}")
    cluster = Cluster.from_file(tmp_path / "c.yaml", nodes=1, listen=None)
    async with cluster:
        await prepare_for_tests(cluster)
        job, _ = await cluster.client.apply(f"{JOB}---{BALANCED}")
        await anyio.sleep(2)
        await cluster.client.update_status({**job, "status": {"active": 2, "ready": 2}})
        assert await cluster.client.items("pods") == []
        assert not (await cluster.client.get("services", "s", "default"))["status"]["loadBalancer"]
    began_s = anyio.current_time()
    async with cluster:
        assert anyio.current_time() - began_s < 10
        assert (await cluster.client.get("jobs", "j", "default"))["status"]["ready"] == 2


async def test_without_a_scheduler_pods_stay_unbound() -> None:
    options = {"listen": None, "controllers": only("job"), "scheduler": False}
    async with Cluster(1, 1, runtime="simulated", **options) as cluster:
        await cluster.client.apply(JOB)
        await anyio.sleep(5)
        [pod] = await cluster.client.items("pods")
        assert "nodeName" not in pod["spec"]
        assert not pod["status"].get("conditions")
