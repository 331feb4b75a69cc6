"""The event log says once what changed, and nothing of what is as it should be."""

import logging

import anyio
import pytest

from kube_actors import Cluster, NodeSpec
from kube_actors.cluster import Timings
from kube_actors.cluster.health.journal import HealthLogger
from kube_actors.store import MemberStatus
from kube_actors.store.messages import Alarm, AlarmKind


def said(read_only: bool = False, answering: int = 3, *alarms: Alarm) -> MemberStatus:
    return MemberStatus(1, 3, 1, 1, 5, 5, 5, 0, answering, read_only, alarms=alarms)


def lines(caplog: pytest.LogCaptureFixture) -> list[str]:
    found = [record.getMessage() for record in caplog.records]
    caplog.clear()
    return found


@pytest.fixture(autouse=True)
def _heard(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)


def test_a_member_that_comes_late_is_no_news(caplog: pytest.LogCaptureFixture) -> None:
    journal = HealthLogger()
    journal.members({1: None, 2: None, 3: None}, 0)
    journal.members({1: said(), 2: said(), 3: None}, 1)
    journal.members({1: said(), 2: said(), 3: said()}, 2)
    assert lines(caplog) == []


def test_members_are_lost_and_back(caplog: pytest.LogCaptureFixture) -> None:
    journal = HealthLogger()
    journal.members(dict.fromkeys((1, 2, 3), said()), 0)
    for _ in range(2):
        journal.members({1: said(), 2: said(), 3: None}, 1)
    assert lines(caplog) == ["store/3 member-lost"]
    journal.members({1: said(True, 1), 2: None, 3: None}, 2)
    assert lines(caplog) == ["store/2 member-lost", "store read-only answering=1 members=3"]
    journal.members(dict.fromkeys((1, 2, 3), said()), 3)
    assert lines(caplog) == [
        "store/2 member-back",
        "store/3 member-back",
        "store writable-again answering=3 members=3",
    ]


def test_an_election_is_not_an_outage_until_it_lasts(caplog: pytest.LogCaptureFixture) -> None:
    journal = HealthLogger()
    everybody = dict.fromkeys((1, 2, 3), said())
    electing = dict.fromkeys((1, 2, 3), said(read_only=True))
    for now_s, known in enumerate((everybody, electing, electing, everybody)):
        journal.members(known, now_s)
    assert lines(caplog) == []
    for now_s in range(4, 9):
        journal.members(electing, now_s)
    assert lines(caplog) == ["store read-only answering=3 members=3"]


def test_alarms_are_told_once(caplog: pytest.LogCaptureFixture) -> None:
    journal = HealthLogger()
    full = said(False, 3, Alarm(2, AlarmKind.NOSPACE, "what it holds stays unsaid"))
    for known in (said(), full, full, said()):
        journal.members({1: known}, 0)
    assert lines(caplog) == [
        "store/2 alarm-raised alarm=nospace",
        "store/2 alarm-disarmed alarm=nospace",
    ]


@pytest.mark.system
@pytest.mark.anyio
async def test_a_cluster_tells_what_becomes_of_it_and_else_nothing(
    caplog: pytest.LogCaptureFixture,
) -> None:
    nodes = [NodeSpec(name="a", runtime="simulated")]
    async with Cluster(masters=3, nodes=nodes, listen=None, timings=Timings.quick()) as cluster:
        await cluster.wait_for("node/a", "Ready")
        await anyio.sleep(5)
        caplog.clear()
        await anyio.sleep(60)
        assert lines(caplog) == []
        [leader] = cluster.faults.kill("leader").targets
        await anyio.sleep(10)
        said_then = lines(caplog)
        assert f"{leader} member-lost" in said_then
        assert any("leader-elected term=" in line for line in said_then)
        cluster.faults.revive(leader)
        cluster.faults.kill("kubelet/a")
        await anyio.sleep(20)
        assert {f"{leader} member-back", "node/a node-lost"} <= set(lines(caplog))
