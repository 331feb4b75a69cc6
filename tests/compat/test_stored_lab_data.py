"""The lab's directories and traces, and the files that users write, open as a release left them."""

import json
import shutil

import pytest
import yaml
from click.testing import CliRunner

from kube_actors import Cluster, Timings
from kube_actors.chaos import read_client
from kube_actors.chaos.plan.requests_file import read_requests
from kube_actors.cli import main
from kube_actors.faults import Schedule
from kube_actors.lab import LabError, Stepper, compare
from kube_actors.lab.stepper.stored_mutants import RENAMED_MUTANTS
from kube_actors.selftest import load_mutants
from tests.chaos.test_client_file import copy_of
from tests.compat import lab_samples
from tests.compat.conftest import since, unpack


class Lenient(lab_samples.Board):
    def post(self, message):
        self.pinned.append(message)


@pytest.fixture(scope="module", params=since("ebf3a89b"))
def stored(request, tmp_path_factory):
    return unpack(f"lab/{request.param}", tmp_path_factory.mktemp("lab"))


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
async def test_every_replica_has_every_write_and_takes_more(stored, tmp_path):
    for directory in stored.glob("ledger-*"):
        shutil.copytree(directory, tmp_path / directory.name)
    async with lab_samples.ledgers(tmp_path) as replicas:
        await replicas[0].write(lab_samples.Ledger.append, "new")
        for replica in replicas:
            entries = await replica.read(lambda ledger: ledger.entries)
            assert entries == [*lab_samples.ENTRIES, "new"]


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.parametrize("release", since("23a51a1a"))
async def test_a_replica_keeps_shared_references_its_version_and_a_failed_call(release, tmp_path):
    unpack(f"lab/{release}", tmp_path)
    async with lab_samples.board(tmp_path) as board:
        await board.write(lab_samples.Board.post, "new")
        assert await board.read(lambda board: board.pinned is board.threads["first"])
        assert await board.read(lambda board: board.pinned) == [*range(15), "new"]
    with pytest.raises(LabError, match="once raised and now succeeds"):
        async with lab_samples.board(
            unpack(f"lab/{release}", tmp_path / "again"), Lenient
        ) as board:
            await board.read(id)


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.parametrize("protocol", lab_samples.PROTOCOLS)
async def test_served_nodes_remember_their_write(stored, protocol):
    assert await lab_samples.request_once(stored, protocol, "read") == 7


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.parametrize("protocol", lab_samples.STORE_PROTOCOLS)
@pytest.mark.parametrize("stored", since("5ce229a0"), indirect=True)
async def test_a_cluster_on_a_protocol_keeps_its_objects_and_takes_more(stored, protocol):
    kept = json.loads((stored / f"cluster-{protocol}.json").read_text())
    async with lab_samples.cluster_on(stored, protocol) as cluster:
        items = (await cluster.client.list("configmaps", "default"))["items"]
        assert "deleted" not in [each["metadata"]["name"] for each in items]
        assert await cluster.client.get("configmaps", "kept") == kept
        assert (await cluster.client.update(kept | {"data": {"a": "c"}}))["data"] == {"a": "c"}
    assert not cluster.store_violations


@pytest.mark.system
def test_a_trace_replays_to_its_violation(stored):
    (trace,) = stored.glob("finding/*.trace.json")
    result = CliRunner().invoke(main, ["lab", "step", "--trace", str(trace), "--print"])
    assert result.exit_code == 1
    assert "violates linearizability" in result.output


@pytest.mark.parametrize("texts", since("f41aba39"), indirect=True)
def test_a_trace_in_which_time_advances_replays_to_its_violation(texts, monkeypatch):
    monkeypatch.chdir(texts)
    assert json.loads((texts / "lease.json").read_text())["version"] == 3
    command = "lab step leased_raft.py:LeasedRaft --trace lease.json --print"
    result = CliRunner().invoke(main, command.split())
    assert result.exit_code == 1
    assert "violates linearizability" in result.output


@pytest.fixture(scope="module", params=since("ebf3a89b"))
def texts(request, tmp_path_factory):
    """The files that users write, without the 200 MB of preallocated logs."""
    suffixes = (".yaml", ".schedule", ".py", "lease.json")
    return unpack(f"lab/{request.param}", tmp_path_factory.mktemp("lab"), suffixes)


@pytest.mark.system
def test_a_catalogue_schedule_is_read_whole(texts):
    path = texts / "catalogue.schedule"
    written = yaml.safe_load(path.read_text())["faults"]
    assert len({entry["fault"] for entry in written}) > 5
    assert Schedule.read(path).to_data()["faults"] == written


def test_a_cluster_file_keeps_its_meaning(texts):
    config = Cluster.from_file(texts / "cluster.yaml").config
    assert (config.masters, config.seed, config.timings) == (5, 4, Timings.quick())
    assert (config.data_dir, config.dns, config.ip_family) == (texts / "kept", False, "dual")
    assert [(node.name, node.cpu, node.labels) for node in config.nodes] == [
        ("node-1", "4", {"zone": "a"}),
        ("node-2", "4", {"zone": "a"}),
        ("big", "64", {}),
    ]


@pytest.mark.system
def test_an_experiment_file_runs_its_sweep(texts):
    rows = compare(texts / "experiment.yaml").rows
    assert [row.metrics["messages_per_op"].value > 0 for row in rows] == [True] * 4


@pytest.mark.parametrize("texts", since("5ce229a0"), indirect=True)
def test_a_requests_file_keeps_its_meaning(texts):
    requests = read_requests(texts / "requests.yaml")
    write, read = requests.write, requests.read
    assert (write.method, str(write.target)) == ("PUT", "shop/web:8080/orders")
    assert (write.headers["x-order"], json.loads(write.body)) == ("$VALUE", {"id": "$VALUE"})
    assert (read.method, str(read.target)) == ("GET", "default/web:80/orders/$VALUE")
    assert (list(requests.acknowledgements), requests.occurrences) == ([303], 2)
    assert (requests.settle_s, requests.watch_s) == (60, 5)


@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.parametrize("texts", since("ed526687"), indirect=True)
async def test_a_client_file_keeps_its_settings_and_its_functions(texts):
    file = read_client(texts / "client.py")
    assert (file.settle_s, file.watch_s) == (30, 5)
    async with copy_of(file) as copy:
        assert await copy.call("setup", [], 60) == {}
        assert await copy.call("write", ["a"], 60) == {}
        assert await copy.call("read", [], 60) == {"values": ["table", "a"]}
        assert await copy.call("read_member", ["pod"], 60) == {"values": ["pod", "table", "a"]}


def test_a_stored_trace_opens_although_its_mutant_was_renamed(tmp_path):
    assert set(RENAMED_MUTANTS.values()) <= load_mutants("raft").keys()
    trace = {"version": 1, "protocol": "raft", "nodes": 3, "steps": []}
    (tmp_path / "trace.json").write_text(json.dumps(trace | {"mutant": "a quorum is one less"}))
    assert Stepper.replay(tmp_path / "trace.json").subject.mutant == "commits without a majority"
