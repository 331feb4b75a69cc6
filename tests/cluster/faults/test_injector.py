"""Handles, selectors and validation, and process and network faults, on virtual time."""

import logging
from functools import partial

import anyio
import attrs
import pytest

from kube_actors import Cluster, FaultRule
from kube_actors.actor import Actor, Child, Clock, DeadlineExceeded, Supervisor
from kube_actors.cluster import NodeSpec, Timings, UnknownTarget
from kube_actors.faults import (
    CATALOGUE,
    ApiRule,
    ClockSkew,
    Crash,
    DiskFull,
    Fault,
    Kill,
    Loss,
    Pause,
    PodKill,
    Shutdown,
    UnsupportedFault,
)
from kube_actors.store import GetStatus
from tests.cluster.few_controllers import DEPLOYMENTS, EVICTION, only
from tests.cluster.test_faults import simulated, state, works

pytestmark = pytest.mark.anyio


async def test_overlapping_faults_heal_one_by_one_and_are_logged(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.INFO, "kube_actors.cluster.faults")
    async with simulated() as cluster:
        faults = cluster.faults
        timed = faults.kill("node/*", for_s=2)
        with faults.kill("node/node-1") as held:
            assert faults.active == (timed, held)
            assert str(timed) == "kill node/* (on node/node-1)"
            await timed.wait()
            await anyio.sleep(1)
            assert not faults.is_up("node/node-1")
        await anyio.sleep(1)
        assert faults.is_up("node/node-1")
        assert not faults.active
    events = [(r.event, r.fields["id"]) for r in caplog.records if "chaos" in r.getMessage()]
    assert events == [(f"fault-{e}", n) for e in ("injected", "healed") for n in (1, 2)]


async def test_selectors_find_roles_zones_and_samples() -> None:
    nodes = [NodeSpec("simulated", name, labels={"zone": name[0]}) for name in ("a1", "a2", "b1")]
    async with Cluster(
        3,
        nodes,
        listen=None,
        seed=1,
        clock=Clock(1.8e9),
        controllers=only(*DEPLOYMENTS, *EVICTION, "daemonset", "disruption"),
    ) as cluster:
        leader, hit = cluster.health.leader, partial(cluster.faults.loss, probability=0.0)
        assert hit("master/leader").targets == (f"master/{leader}",)
        assert {*hit("follower").targets} == {f"store/{n}" for n in (1, 2, 3) if n != leader}
        assert hit("node[zone=a]").targets == ("node/a1", "node/a2")
        await cluster.client.patch("nodes", "b1", {"metadata": {"labels": {"zone": "a"}}})
        await anyio.sleep(0.1)
        assert len(hit("kubelet[zone=a]").targets) == 3
        assert len(hit("2 of node/*").targets) == 2


@attrs.frozen
class Foreign(Fault):
    _name = "foreign"


async def test_a_rejected_fault_changes_nothing() -> None:
    rejected = [
        (Kill(["node/node-1", "node/typo"]), UnknownTarget, "node/typo"),
        (Loss("master/1", 1.0, peers="typo"), UnknownTarget, "typo"),
        (PodKill("pod[app=none]"), UnknownTarget, "app=none"),
        (DiskFull("master/1,node/node-1"), UnsupportedFault, "node/node-1 .* disk-full"),
        (ClockSkew("store/1", 5), UnsupportedFault, "store/1 .* clock-skew"),
        (Shutdown("master/1"), UnsupportedFault, "master/1 .* shutdown"),
        (Kill("client/embedder"), UnsupportedFault, "no supervisor"),
        (Crash("store/1,scheduler/3"), UnsupportedFault, "scheduler/3 .* not running"),
        (Foreign(), UnsupportedFault, "does not support the fault foreign"),
    ]
    async with simulated() as cluster:
        before = cluster.faults.kill("scheduler/3")
        for fault, error, text in rejected:
            with pytest.raises(error, match=text):
                cluster.faults.inject(fault)
        with pytest.raises(ValueError, match="for_s"):
            cluster.faults.kill("node/node-1", for_s=-1)
        with pytest.raises(UnknownTarget):
            cluster.faults.revive(["scheduler/3", "typo"])
        with pytest.raises(ValueError, match="no active fault 9"):
            cluster.faults.heal(before.id, 9)
        await anyio.sleep(0.1)
        assert cluster.faults.active == (before,)
        assert cluster.faults.is_up("node/node-1")


async def test_every_fault_of_the_catalogue_has_a_method() -> None:
    async with simulated(0) as cluster:
        groups = ("process", "network", "disk", "clock", "pod")
        for spec in (each for each in CATALOGUE.values() if each.group in groups):
            if spec.fault_class.__module__.startswith("kube_actors.faults"):
                assert callable(getattr(cluster.faults, spec.name.replace("-", "_")))


@pytest.mark.system
async def test_a_partition_includes_a_machine_that_was_down() -> None:
    async with simulated(0) as cluster:
        cluster.faults.kill("master/3")
        with cluster.faults.kill("master/2"):
            await anyio.sleep(1)
            cut = cluster.faults.partition("master/1")
        with pytest.raises(TimeoutError):
            await works(cluster, "a", timeout_s=5)
        cut.heal()
        await works(cluster, "a")


@pytest.mark.system
async def test_a_delay_replaces_the_earlier_one_and_keeps_other_faults() -> None:
    async with simulated(2) as cluster:
        faults = cluster.faults
        faults.delay("node/node-2", 0.9)
        faults.loss("node/node-1", 0.25)
        faults.delay("node/node-2", 0.5)
        assert faults.between("node/node-1", "node/node-2") == (0.25, 0.5)
        faults.delay("node/node-2", 0)
        assert [str(each) for each in faults.active] == ["loss node/node-1 probability=0.25"]


@pytest.mark.system
async def test_resuming_one_actor_of_a_paused_machine_leaves_the_others_paused() -> None:
    async with simulated() as cluster:
        cluster.faults.pause("node/node-1")
        cluster.faults.resume("proxy/node-1")
        assert await state(cluster, "proxy/node-1") == "RUNNING"
        assert await state(cluster, "kubelet/node-1") == "PAUSED"
        cluster.faults.resume("node/node-1")
        assert await state(cluster, "kubelet/node-1") == "RUNNING"
        assert not cluster.faults.active


@pytest.mark.system
async def test_a_node_boots_again_when_its_shutdown_is_healed_early_or_late() -> None:
    async with simulated() as cluster:
        for for_s in (1e-6, 5):
            before = cluster.faults.machines["node/node-1"].supervisor
            await cluster.faults.shutdown("node/node-1", for_s=for_s).wait()
            await anyio.sleep(2)
            assert cluster.faults.machines["node/node-1"].supervisor not in (None, before)
            assert (await cluster.status())["nodes"]["node-1"]["ready"]


async def test_a_users_actor_is_a_target() -> None:
    async def echo(actor: Actor) -> None:
        while True:
            delivery = await actor.receive()
            delivery.reply(delivery.message)

    async with (
        Cluster(
            1,
            0,
            listen=None,
            timings=Timings.quick(),
            controllers=only(*DEPLOYMENTS, *EVICTION, "daemonset", "disruption"),
        ) as cluster,
        Supervisor(cluster.system, name="mine") as supervisor,
    ):
        supervisor.start(Child("mine/1", echo))
        ask = partial(cluster.actor.call, "mine/1", GetStatus(), timeout_s=1)
        for inject in (cluster.faults.partition, cluster.faults.pause):
            with inject("mine/*"), pytest.raises(DeadlineExceeded):
                await ask()
            assert await ask() == GetStatus()
        with cluster.faults.kill("mine/1"):
            assert "mine/1" not in cluster.system.ports


async def test_api_rules_are_active_faults_however_they_were_added() -> None:
    async with simulated(0) as cluster:
        timed = cluster.faults.inject(ApiRule(FaultRule("status", code=500)), for_s=1)
        added = cluster.app.faults.add(FaultRule("delay"))
        assert [each.fault.name for each in cluster.faults.active] == ["api-status", "api-delay"]
        cluster.app.faults.heal(added)
        assert tuple(cluster.app.faults.standing) == timed.targets
        await timed.wait()
        assert not cluster.app.faults.standing
        assert not cluster.faults.active


async def test_a_cri_node_cannot_be_paused() -> None:
    async with simulated() as cluster:
        faults = cluster.faults
        faults.machines["node/node-1"].uses_cri = True
        with pytest.raises(UnsupportedFault, match=r"node/node-1 .* fault pause: .* CRI runtime"):
            faults.inject(Pause("node/*"))
        with pytest.raises(UnsupportedFault, match="CRI runtime"):
            faults.pause("node/node-1")
        assert not faults.active
        assert faults.pause("kubelet/node-1").active


@pytest.mark.system
@pytest.mark.parametrize("fault", ["kill", "crash"])
async def test_a_write_in_the_step_in_which_its_master_dies_goes_to_another(fault: str) -> None:
    async with Cluster(
        3,
        0,
        listen=None,
        dns=False,
        seed=1,
        controllers=only(*DEPLOYMENTS, *EVICTION, "daemonset", "disruption"),
    ) as cluster:
        await anyio.sleep(2)
        number = cluster.client.transport.apiserver.partition("/")[2]
        getattr(cluster.faults, fault)(f"master/{number}")
        await cluster.client.create(
            {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}}
        )
