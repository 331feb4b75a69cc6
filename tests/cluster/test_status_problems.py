"""``status`` is not healthy while the cluster cannot work, and counts only the store's voters."""

import logging

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.client.admin_api import ClusterStatus, MemberState, NodeState, StoreState
from kube_actors.store.messages import ActivateAlarm, AlarmKind

pytestmark = pytest.mark.anyio

VOTER = MemberState(True, leader=1, read_only=False)
LEARNER = MemberState(False, learner=True)


def headline(*members, nodes=None):
    numbered = {str(number): member for number, member in enumerate(members, 1)}
    return ClusterStatus(StoreState(numbered, 1, False, False), {}, nodes or {}).headline


def test_a_learner_does_not_count_towards_the_majority():
    assert headline(VOTER, LEARNER).startswith("DEGRADED: store/1 leads, 1 of 1")
    assert "store/4 still joining" in headline(VOTER, VOTER, VOTER, LEARNER)
    running = MemberState(True, leader=1, read_only=False, learner=True)
    assert "no more may fail" in headline(VOTER, VOTER, MemberState(False), running, running)


def test_a_ready_node_whose_process_is_gone_is_a_problem():
    nodes = {"n1": NodeState(ready=True, up=False, unschedulable=False, disconnected=True)}
    assert headline(VOTER, nodes=nodes).startswith("DEGRADED")


@pytest.mark.parametrize("kind", list(AlarmKind))
async def test_an_alarm_of_the_store_is_a_problem(kind):
    async with Cluster(masters=1, nodes=0) as cluster, cluster.system.client("mine") as actor:
        await actor.call("store/1", ActivateAlarm(1, kind), timeout_s=5)
        health = (await cluster.status())["health"]
    assert health.startswith("DEGRADED")
    assert f"alarm {kind.name}" in health


async def test_a_kubelet_says_once_that_its_node_is_gone(caplog):
    caplog.set_level(logging.WARNING, "kube_actors")
    async with Cluster(masters=1, nodes=1, runtime="simulated") as cluster:
        await cluster.client.delete("nodes", "node-1")
        await anyio.sleep(60)
    assert caplog.text.count("node-not-found") == 1
