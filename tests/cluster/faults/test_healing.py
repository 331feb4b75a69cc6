"""A healed delay stops delaying."""

import anyio
import pytest

from kube_actors.faults import Delay
from tests.cluster.programs.harness import running
from tests.faults.effects.world import Numbered

pytestmark = pytest.mark.anyio


@pytest.mark.parametrize("left_s", [0, 1])
async def test_messages_do_not_wait_behind_those_of_a_healed_delay(left_s):
    async with running(nodes=1) as (cluster, _), cluster.system.client("mine/1") as receiver:
        cluster.faults.inject(Delay("mine/1", left_s))
        with cluster.faults.delay("mine/1", 100):
            cluster.actor.tell(receiver.address, Numbered(1))
        cluster.actor.tell(receiver.address, Numbered(2))
        with anyio.fail_after(left_s + 0.01):
            assert [(await receiver.receive()).message.number for _ in range(2)] == [1, 2]
