"""The liveness probe of a scripted container sees that its program is still starting."""

import anyio
import pytest

from kube_actors.node.probes import liveness_sees_start
from tests.cluster.few_controllers import small_cluster

ROOT, HEALTH = ({"httpGet": {"path": path, "port": 80}} for path in ("/", "/health"))
PORT, COMMAND = {"tcpSocket": {"port": 80}}, {"exec": {"command": ["check"]}}


@pytest.mark.parametrize(
    ("liveness", "readiness", "sees"),
    [
        (ROOT, ROOT | {"periodSeconds": 1}, True),
        (ROOT, {"httpGet": {"path": "/", "port": "http"}}, True),
        (COMMAND, COMMAND, True),
        (HEALTH, PORT, True),
        (HEALTH, None, True),
        (HEALTH, ROOT, False),
        (PORT, ROOT, False),
        (ROOT, {"tcpSocket": {"port": 81}}, False),
        (COMMAND, {"exec": {"command": ["ready"]}}, False),
    ],
)
def test_liveness_sees_the_start_if_it_cannot_pass_before_readiness(liveness, readiness, sees):
    ports = [{"name": "http", "containerPort": 80}]
    container = {"ports": ports, "livenessProbe": liveness, "readinessProbe": readiness}
    assert liveness_sees_start({"containers": [container]}, container) is sees


@pytest.mark.anyio
async def test_a_slow_start_is_killed_unless_a_probe_allows_for_it():
    quick, patient = {"periodSeconds": 1}, {"periodSeconds": 1, "failureThreshold": 10}
    cases = {
        "twin": ({"livenessProbe": ROOT | quick}, {}),
        "stated": ({"livenessProbe": HEALTH | quick}, {"live-s": "6"}),
        "hasty": ({"startupProbe": ROOT | quick}, {}),
        "other": ({"livenessProbe": HEALTH | quick}, {}),
        "early": ({"livenessProbe": ROOT | quick}, {"live-s": "0"}),
        "patient": ({"livenessProbe": ROOT | patient}, {}),
        "guarded": ({"livenessProbe": ROOT | quick, "startupProbe": ROOT | patient}, {}),
    }
    async with small_cluster(1) as cluster:
        for name, (probes, script) in cases.items():
            script = {f"simulate.kube-actors.dev/{k}": v for k, v in script.items()}
            script["simulate.kube-actors.dev/ready-s"] = "6"
            container = {"name": "main", "image": "web", "readinessProbe": ROOT | quick, **probes}
            metadata, spec = {"name": name, "annotations": script}, {"containers": [container]}
            await cluster.client.create(
                {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
            )
        await anyio.sleep(15)
        pods = (await cluster.client.list("pods"))["items"]
    statuses = {pod["metadata"]["name"]: pod["status"]["containerStatuses"][0] for pod in pods}
    killed = {name for name, status in statuses.items() if status["restartCount"]}
    assert killed == {"twin", "stated", "hasty"}
    assert {name for name, status in statuses.items() if status["ready"]} == cases.keys() - killed
