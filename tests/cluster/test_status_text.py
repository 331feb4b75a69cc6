"""The first line of ``kube-actors status`` says what the table under it shows."""

from typing import Any

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.cli.status import render_status
from kube_actors.client.admin_api import ClusterStatus
from tests.cluster.few_controllers import only
from tests.support.polling import NotYet, eventually


def status(
    answering: str, *, leader: int = 1, read_only: bool = False, engine: bool = False
) -> ClusterStatus:
    """Three masters; ``answering`` names the numbers of the stores that answer."""
    members: dict[str, Any] = {}
    for number in "123":
        members[number] = {"answers": number in answering}
        if number in answering:
            members[number] |= {"leader": leader, "term": 1, "commit": 9, "applied": 9}
            members[number] |= {"revision": 5, "answering": 3, "members": 3, "readOnly": read_only}
    store = {"members": members, "leader": leader, "readOnly": read_only, "engine": engine}
    return ClusterStatus.read({"store": store, "masters": {}, "nodes": {}})


@pytest.mark.parametrize(
    ("asked", "line"),
    [
        (status("123"), "healthy: store/1 leads, 3 of 3 store members respond"),
        (
            status("12"),
            "DEGRADED: store/1 leads, 2 of 3 store members respond (store/3 unreachable); "
            "no more may fail",
        ),
        (
            status("23"),
            "DEGRADED: no leader yet, 2 of 3 store members respond (store/1 unreachable); "
            "no more may fail",
        ),
        # Two were killed a moment ago and the third has not noticed yet.
        (
            status("3", leader=3),
            "READ-ONLY: 1 of 3 store members respond; reads may be stale, "
            "writes are rejected until "
            "a majority is back",
        ),
        (
            status("123", leader=0, read_only=True),
            "READ-ONLY: 3 of 3 store members respond but there is no leader; "
            "reads may be stale, writes "
            "are rejected until a majority is back",
        ),
        (
            status("123", leader=10276657743932975437, engine=True),
            "healthy: 3 of 3 masters reach the external store, which has a leader",
        ),
        (
            status("", leader=0, read_only=True, engine=True),
            "READ-ONLY: the external store is unreachable; reads may be stale, writes are rejected",
        ),
    ],
)
def test_the_headline_agrees_with_the_members(asked: ClusterStatus, line: str) -> None:
    assert render_status(asked)[0] == line


def test_a_part_that_is_silent_while_its_store_answers_is_told() -> None:
    asked = status("123").plain()
    alive = ["store/2", "apiserver/2", "controllers/2"]
    asked["masters"] = {
        "master/1": {"up": True, "actors": [], "trouble": "", "serves": False},
        "master/2": {"up": True, "actors": alive, "trouble": ""},
        "master/3": {"up": False, "actors": [], "trouble": ""},
    }
    assert render_status(ClusterStatus.read(asked))[0] == (
        "DEGRADED: store/1 leads, 3 of 3 store members respond, but "
        "apiserver/1, scheduler/2 unreachable"
    )


def test_a_node_says_why_it_is_not_ready() -> None:
    asked = status("123").plain()
    why = "Kubelet stopped posting node status."
    asked["nodes"] = {"n": {"ready": False, "up": True, "unschedulable": False, "why": why}}
    assert render_status(ClusterStatus.read(asked))[-1].split(maxsplit=1) == [
        "n",
        f"NotReady: {why}",
    ]


@pytest.mark.anyio
async def test_whoever_does_not_answer_now_is_not_called_healthy() -> None:
    async with Cluster(3, 0, listen=None, seed=1, controllers=only()) as cluster:

        async def headline() -> str:
            return render_status(ClusterStatus.read(await cluster.status()))[0]

        async def healthy() -> None:
            if not (await headline()).startswith("healthy"):
                raise NotYet

        for verb, target in (
            ("kill", "apiserver/2"),
            ("pause", "apiserver/2"),
            ("kill", "scheduler/1"),
            ("pause", "store/3"),
        ):
            getattr(cluster.faults, verb)(target)
            said = await headline()
            assert said.startswith("DEGRADED: store/1 leads")
            assert f"{target} unreachable" in said
            cluster.faults.heal()
            await eventually(healthy)


@pytest.mark.system
@pytest.mark.anyio
async def test_status_and_event_log_agree_about_what_is_cut_off(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with Cluster(
        3, 1, runtime="simulated", listen=None, seed=1, controllers=only()
    ) as cluster:
        with cluster.faults.partition("master/3"), cluster.faults.kill("node/*", for_s=100):
            await anyio.sleep(70)
            status = await cluster.status()
        assert status["health"] == (
            "DEGRADED: store/1 leads, 3 of 3 store members respond, but store/3 cut off from the "
            "majority and node/node-1 not Ready; 2 active faults"
        )
        assert status["faults"]["2"] == "kill node/* (on node/node-1), 30 s left"
        assert caplog.text.count("member-isolated") == caplog.text.count("node-lost") == 1
        with cluster.faults.kill("master/*"):
            assert (await cluster.status())["health"].startswith("READ-ONLY: 0 of 3")
