"""A pod is placed, held back or preempts as it did with Kubernetes' own scheduler."""

import lzma

import orjson
import pytest

from tests.controllers.recorded.replaying import replay_cluster
from tests.scheduler.recorded.playing import OUTCOMES, play


@pytest.mark.system
@pytest.mark.anyio
async def test_a_pod_goes_where_kube_scheduler_might_have_put_it() -> None:
    async with replay_cluster(nodes=0) as cluster:
        cluster.faults.kill("controllers/1")
        ours = await play(cluster.client)
    recorded = orjson.loads(lzma.decompress(OUTCOMES.read_bytes()))
    assert ours.keys() == recorded.keys()
    assert {pod: got for pod, got in ours.items() if got not in recorded[pod]} == {}
