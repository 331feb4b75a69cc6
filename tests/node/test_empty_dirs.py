"""How long the emptyDir volumes of real pods last."""

import pytest

from kube_actors import Cluster
from tests.support.polling import until

pytestmark = [
    pytest.mark.anyio,
    pytest.mark.real_time,
    pytest.mark.linux("real pods"),
]
POD = """
apiVersion: v1
kind: Pod
metadata: {name: p}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: c, image: any, command: [sleep, "100"]}]
  volumes: [{name: disk, emptyDir: {}}, {name: memory, emptyDir: {medium: Memory}}]
"""


async def test_only_one_on_disk_outlives_a_restart_of_the_node_and_none_its_pod(tmp_path):
    def found(pattern):
        return sorted(tmp_path.glob(f"nodes/node-1/pods/*/volumes/{pattern}"))

    async with Cluster(masters=1, nodes=1, isolation="none", data_dir=tmp_path) as cluster:
        await cluster.client.apply(POD)
        await cluster.wait_for("pod/p", "Ready")
        for volume in (*found("disk"), *found("memory")):
            (volume / "file").touch()
        async with cluster.faults.kill("node/node-1"):
            assert len(found("*/file")) == 2
        await cluster.wait_for("pod/p", "jsonpath={.status.containerStatuses[0].restartCount}=1")
        assert [each.parent.name for each in found("*/file")] == ["disk"]
        (disk,) = found("disk")
        async with cluster.faults.kill("node/node-1"):
            await cluster.client.delete("pods", "p", "default")
        await until(lambda: not disk.exists())
