"""``sim``, ``chaos run`` and ``lab compare`` put a protocol under a cluster."""

import json
import shlex

import anyio
import pytest
from attrs import evolve
from click.testing import CliRunner

import kube_actors
from kube_actors.chaos import Plan
from kube_actors.chaos.plan.application import Application
from kube_actors.chaos.plan.experiments import sweep
from kube_actors.cli.command import main
from kube_actors.lab import Experiment, LabError, compare
from kube_actors.selftest import find_scenario, load_scenarios
from kube_actors.selftest.cluster import ClusterSimulation
from tests.selftest.cluster.test_simulator import SHORT, SMALL

PROTOCOLS = ["raft", "multi-paxos", "viewstamped"]
POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "p"},
    "spec": {"containers": [{"name": "c", "image": "c"}]},
}


def invoke(words):
    return CliRunner().invoke(main, shlex.split(words))


@pytest.mark.system
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_simulated_cluster_keeps_its_invariants(protocol):
    run = ClusterSimulation(5, schedule=SHORT, plan=evolve(SMALL, protocol=protocol))
    run.run()
    assert (run.violations.first, run.withheld) == ({}, ())
    assert run.acknowledged.count > 5
    assert run.cluster.monitor.revision == run.history.revision


@pytest.mark.soak
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_every_scenario_passes_with_a_new_seed(protocol, first_seed):

    for name in (name for name in load_scenarios() if name.startswith("cluster")):
        assert find_scenario(name).on_protocol(protocol).run(first_seed).findings == ()


@pytest.mark.system
def test_chaos_run_cuts_the_power_of_the_masters(tmp_path):
    (tmp_path / "pod.json").write_text(json.dumps(POD))
    faults = [{"at_s": 1, "for_s": 1, "fault": "kill", "targets": ["master/*"]}]
    (tmp_path / "cut.json").write_text(json.dumps({"format": 1, "faults": faults}))
    command = (
        f"chaos run -f {tmp_path}/pod.json --schedule {tmp_path}/cut.json --masters 1 --nodes 1"
    )
    command += " --seed 0 --no-shrink --no-remedies --json"
    command += " --protocol-option heartbeat_s=0.1 --protocol "
    passed, failed = (invoke(command + p) for p in ("multi-paxos", "multi-paxos/forgets-accepted"))
    assert (passed.exit_code, failed.exit_code) == (0, 1), passed.output + failed.output
    assert "the store's protocol" in json.loads(passed.stdout)["checked"]
    assert "the revision went back" in failed.output
    assert "--protocol multi-paxos/forgets-accepted --protocol-option heartbeat_s" in failed.output


@pytest.mark.system
def test_experiment_on_a_cluster_has_its_latencies_and_faults():
    experiment = {
        "seeds": "0",
        "cluster": {"nodes": 1, "replicas": 2},
        "protocol": "viewstamped",
        "nodes": ["us", "eu", "eu"],
        "latency_ms": {"us": {"eu": 20}},
        "reads": 0,
        "think_ms": 100,
        "warmup_s": 0.5,
        "duration_s": 5,
        "faults": [{"at_s": 4.5, "fault": "kill", "targets": ["node[region=us]"]}],
        "metrics": ["latency_p50_ms", "election_ms", "pod_starts", "lost_objects", "rollout_s"],
    }
    values = [estimate.value for estimate in compare(experiment).rows[0].metrics.values()]
    assert values[:4] == [pytest.approx(40, abs=1), pytest.approx(300, abs=45), 2, 0]
    assert 0.4 < values[4] < 4


@pytest.mark.parametrize(
    ("experiment", "error"),
    [
        ({"metrics": ["rollout_s"]}, "needs a cluster"),
        ({"cluster": True, "nodes": 4}, "1, 3 or 5 masters"),
        ({"cluster": True, "cpu_ms": 1}, "cpu_ms: it does not apply"),
        ({"cluster": {"replica": 1}}, "did you mean replicas"),
    ],
)
def test_experiment_is_checked_against_its_cluster(experiment, error):
    with pytest.raises(LabError, match=error):
        Experiment.from_data(experiment)


@pytest.mark.parametrize(("protocol", "count"), [(None, 0), ("viewstamped", 3), ("raft", 4)])
def test_sweep_tries_the_store_as_far_as_its_protocol_allows(protocol, count):
    runs = sweep(Plan([], cluster={"protocol": protocol}), Application.of({}), ())
    leader = [f"{name} master/leader" for name in ("kill", "partition", "pause")]
    faults = [str(entry.fault) for run in runs for entry in run.schedule.entries]
    assert faults == [*leader, "kill master/*"][:count]


def test_protocols_replace_those_of_an_experiment():
    points = Experiment.read("cluster-regions", ["epaxos"]).points
    assert [point.protocol.name for point in points] == ["epaxos"] * 2


@pytest.mark.parametrize(
    ("words", "error"),
    [
        ("sim run --protocol raft --scenario raft-5", "needs a scenario of a cluster"),
        ("sim replay 1 --protocol paxos", "unknown protocol"),
        ("up --protocol-option a=1", "needs --protocol"),
        ("up --protocol raft --raft pre_vote=false", "raft configures the default store"),
    ],
)
def test_misused_flags_are_usage_errors(words, error):
    result = invoke(words)
    assert (result.exit_code, error in result.output) == (2, True), result.output


@pytest.mark.system
def test_default_store_raises_livelock_when_its_raft_is_broken(monkeypatch):
    from kube_actors.raft.log import MemoryLog

    async def write():
        async with kube_actors.Cluster(nodes=0, controllers=["-*"]) as cluster:
            monkeypatch.setattr(MemoryLog, "matches", lambda *_: False)
            await cluster.client.create(POD | {"kind": "Namespace", "spec": {}})
            await anyio.sleep(5)

    with pytest.raises(kube_actors.Livelock, match="is in a loop of messages"):
        kube_actors.run(write, virtual_time=True)
