"""When the effect of a fault ends: at the healing of a delay, and at timeouts after a kill."""

import anyio
import pytest

from kube_actors.actor import DeadlineExceeded, Unreachable
from kube_actors.faults import Delay
from tests.cluster.programs.harness import running_pods
from tests.faults.effects.world import Numbered, workload

pytestmark = pytest.mark.anyio


@pytest.mark.parametrize("left_s", [0, 1])
async def test_messages_do_not_wait_behind_those_of_a_healed_delay(left_s):
    async with running_pods(nodes=1) as (cluster, _), cluster.system.client("mine/1") as receiver:
        cluster.faults.inject(Delay("mine/1", left_s))
        with cluster.faults.delay("mine/1", 100):
            cluster.actor.tell(receiver.address, Numbered(1))
        cluster.actor.tell(receiver.address, Numbered(2))
        with anyio.fail_after(left_s + 0.01):
            assert [(await receiver.receive()).message.number for _ in range(2)] == [1, 2]


@pytest.mark.system
async def test_a_killed_leader_is_replaced_only_after_an_election_timeout():
    async with running_pods(masters=3, nodes=1) as (cluster, _):
        kill = cluster.faults.kill("master/leader")
        await cluster.client.apply(workload())
        assert anyio.current_time() - kill.began_s > 0.35


@pytest.mark.system
async def test_a_killed_api_server_is_silent_until_its_health_checks_fail():
    async with (
        running_pods(masters=3, nodes=1) as (cluster, _),
        cluster.system.client("mine/1") as actor,
    ):
        cluster.faults.kill("master/3")
        with pytest.raises(DeadlineExceeded):
            await actor.call("apiserver/3", Numbered(1), timeout_s=5)
        await anyio.sleep(2)
        with pytest.raises(Unreachable):
            await actor.call("apiserver/3", Numbered(2), timeout_s=5)
