"""One class defines a fault, and its victims see it in every system that it names."""

import errno
import pickle
from contextlib import suppress
from pathlib import Path

import anyio
import attrs
import pytest

from kube_actors import faults
from kube_actors.actor import LinkQuality
from kube_actors.api import StatusError
from kube_actors.campaign import Recording
from kube_actors.faults import Effect, Entry, Schedule, catalogue
from kube_actors.lab import Setup, load_protocol, simulate
from kube_actors.selftest import find_scenario
from kube_actors.selftest.store import StoreSimulation, SwarmConfig
from tests.cluster.test_faults import simulated

pytestmark = pytest.mark.anyio
SILENCING = {
    "process": Effect(paused=True),
    "network": Effect(link=LinkQuality(drop=1.0)),
    "disk": Effect(disk_errno=errno.EDQUOT),
}


@pytest.fixture(autouse=True)
def _private_catalogue(monkeypatch):
    supported = {system: [*names] for system, names in catalogue._SUPPORTED.items()}
    monkeypatch.setattr(catalogue, "_SUPPORTED", supported)
    monkeypatch.setattr(catalogue, "_SPECS", dict(catalogue._SPECS))


def define(group, effect, systems=faults.SYSTEMS, base=None, lasting=True):
    base = base or (faults.LinkFault if group == "network" else faults.TargetedFault)
    kind = attrs.frozen(type("Mine", (base,), {"effect": lambda self: effect}))
    targets = ("master", "store", "actor")
    return faults.register("my-fault", group, targets, systems, lasting=lasting)(kind)


@pytest.mark.parametrize("group", SILENCING)
async def test_a_cluster_cannot_write_until_the_fault_is_healed(group):
    define(group, SILENCING[group])
    async with simulated(0) as cluster:

        async def writes(name):
            with anyio.move_on_after(3), suppress(StatusError):
                body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}
                return await cluster.client.create(body)
            return None

        with cluster.faults.my_fault("store/*") as handle:
            assert not await writes("during")
        await anyio.sleep(6)
        assert handle.affected
        assert await writes("after")


@pytest.mark.parametrize("group", SILENCING)
def test_the_simulations_commit_nothing_under_the_fault(group):
    schedule = Schedule([Entry(0.8, define(group, SILENCING[group])("store/*"), 0.6)])
    outcome = simulate(load_protocol("raft"), 1, schedule, Setup(duration_s=3))
    served = [[each.returned_s for each in outcome.operations if each.outcome == "ok"]]
    raft, store = Recording(), Recording()
    find_scenario("raft-3").run(1, schedule=schedule, recording=raft)
    StoreSimulation(1, SwarmConfig(faults_s=1.5, holders=0), schedule, recording=store).run()
    served += [[e.time_s for e in run.events if e.kind == "commit"] for run in (raft, store)]
    for times_s in served:
        assert min(times_s) < 0.8 < 1.4 < max(times_s)
        assert not [time_s for time_s in times_s if 1.0 < time_s < 1.4]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("disk", Effect(disk_delay_s=1), ["cluster"]), "does not support the fault my-fault"),
        (("pod", Effect(pull_fails=True)), "its group must be one of process, network"),
        (("disk", Effect()), "must set some of disk_delay_s, disk_errno"),
        (("disk", Effect(disk_delay_s=1, paused=True)), "and nothing else"),
        (("network", SILENCING["network"], ["lab"], faults.TargetedFault), "a lasting LinkFault"),
        (("process", Effect(down=True), ["lab"], None, False), "a lasting TargetedFault"),
        (("network", Effect(link=LinkQuality(held=True))), "only built-in faults can set held"),
    ],
)
def test_an_effect_that_would_be_lost_is_rejected(arguments, message):
    with pytest.raises(faults.UnsupportedFault, match=message):
        faults.require_system(define(*arguments)("store/1"), "lab")


def test_an_unknown_system_registers_nothing():
    with pytest.raises(ValueError, match="unknown system 'labs'; choose from cluster"):
        define("disk", Effect(), ["lab", "labs"])
    assert "my-fault" not in (*faults.CATALOGUE, *faults.supported_faults("lab"))


def test_a_fault_in_a_protocols_file_reaches_workers_and_loads_again(tmp_path):
    page = (Path(__file__).parents[2] / "docs/faults.md").read_text(encoding="utf-8")
    code = page.partition("# satellite.py")[2].partition("```")[0]
    node = "from kube_actors.consensus.protocols.raft import RaftNode\nclass Mine(RaftNode): ..."
    (tmp_path / "mine.py").write_text(code + node)
    for _ in range(2):
        load_protocol(f"{tmp_path}/mine.py:Mine")
    fault = faults.fault_from_data({"fault": "satellite", "targets": "node/1"})
    assert pickle.loads(pickle.dumps(fault)) == fault
    assert faults.supported_faults("lab").count("satellite") == 1
