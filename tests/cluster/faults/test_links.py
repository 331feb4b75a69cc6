"""The random link faults, measured with numbered messages between two machines."""

from collections.abc import Callable

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.actor import MemoryNetwork
from kube_actors.cluster import FaultHandle
from kube_actors.cluster.faults import Faults
from kube_actors.store.messages import Range
from tests.cluster.few_controllers import only

pytestmark = pytest.mark.virtual_time

COUNT, GAP_S = 100, 0.005
ALL = list(range(COUNT))


async def arrivals(cluster: Cluster) -> tuple[list[int], list[float]]:
    """Return the numbers that get from node-1 to master/1, in order, and their latencies."""
    numbers, latencies = [], []

    async def listen() -> None:
        while True:
            numbers.append(int((await receiver.receive()).message.key))
            latencies.append(anyio.current_time() - sent_s[numbers[-1]])

    sent_s = []
    async with (
        cluster.system.client("proxy/node-1/probe") as sender,
        cluster.system.client("scheduler/1/probe") as receiver,
        anyio.create_task_group() as tasks,
    ):
        tasks.start_soon(listen)
        for number in ALL:
            sent_s.append(anyio.current_time())
            sender.tell(receiver.address, Range(b"%d" % number))
            await anyio.sleep(GAP_S)
        tasks.cancel_scope.deadline = anyio.current_time() + 1
    return numbers, latencies


async def test_reorder_corrupt_and_jitter_do_what_they_say_until_healed() -> None:
    async def under(inject: Callable[[Faults], FaultHandle]) -> tuple[list[int], list[float]]:
        with inject(cluster.faults):
            return await arrivals(cluster)

    async with Cluster(1, 1, network=(network := MemoryNetwork(0)), controllers=only()) as cluster:
        numbers, latencies = await under(lambda faults: faults.reorder("node/node-1", 0.5))
        assert sorted(numbers) == ALL != numbers
        assert 0.04 < max(latencies) < 0.052

        numbers, _ = await under(lambda faults: faults.corrupt("node/node-1", 0.5))
        assert numbers == sorted(set(numbers))
        assert 30 < len(numbers) < 70
        assert network.statistics().corrupted >= COUNT - len(numbers)

        numbers, latencies = await under(lambda faults: faults.delay("node/node-1", 0.1, 0.004))
        assert numbers == ALL
        assert 0.099 < min(latencies) < max(latencies) - 0.002 < 0.104

        numbers, _ = await under(lambda faults: faults.corrupt("node/node-1", 1, direction="in"))
        assert numbers == ALL
        numbers, latencies = await arrivals(cluster)
        assert (numbers, max(latencies)) == (ALL, pytest.approx(0, abs=1e-3))
