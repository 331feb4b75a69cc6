"""Child processes that speak Maelstrom's protocol, under the lab's faults and checker."""

import sys
from random import Random

import psutil
import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.faults import DiskFull, Entry, Kill, Partition, Schedule
from kube_actors.lab import Effects, LabError, Request, Setup
from kube_actors.lab.maelstrom import maelstrom_schedule, run_maelstrom
from kube_actors.lab.maelstrom.messages import answer
from kube_actors.lab.maelstrom.runner import DEFAULT_FAULTS
from kube_actors.lab.maelstrom.services import new_services
from kube_actors.lab.maelstrom.workloads import grid
from tests.lab.maelstrom import maelstrom_node, maelstrom_workload_node

NODE = [sys.executable, "-I", "-S", maelstrom_node.__file__]


def test_a_maelstrom_store_kept_on_one_node_stays_linearizable_under_a_partition_and_a_kill(
    tmp_path,
):
    faults = [
        Entry(at_s=0, fault=Partition([["node/3"]])),
        Entry(at_s=0.3, fault=Kill("node/2"), for_s=0.2),
    ]
    outcome = run_maelstrom([*NODE, "n0"], 0, Schedule(faults), Setup(3, 6, 2.0), tmp_path)
    assert outcome.violation is None
    assert {operation.node for operation in outcome.operations if operation.outcome == "ok"} == {
        1,
        2,
    }
    pids = [(tmp_path / f"n{node}.log").read_text().split() for node in (0, 1, 2)]
    assert list(map(len, pids)) == [1, 2, 1]
    assert not {int(pid) for node_pids in pids for pid in node_pids} & {
        child.pid for child in psutil.Process().children()
    }


@pytest.mark.system
@pytest.mark.parametrize("flags", [[], ["--first-node=1"]])
def test_a_maelstrom_program_that_numbers_its_nodes_from_1_still_runs(flags):
    words = ["lab", "maelstrom", "--nodes=1", "--clients=1", "--duration=2", "--faults=none"]
    result = CliRunner().invoke(main, [*words, *flags, *NODE, "n1"])
    assert (result.exit_code, "named from n1" in result.output) == (0, not flags), result.output


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_schedule_has_every_named_or_default_fault(nodes):
    setup = Setup(nodes, duration_s=30)
    for seed in range(10):
        for faults in ((), ("kill", "duplicate", "partition", "pause")):
            names = {each.fault.name for each in maelstrom_schedule(seed, setup, faults).entries}
            assert names == {*(faults or DEFAULT_FAULTS)}


@pytest.mark.system
def test_a_fault_that_is_scheduled_after_the_end_is_not_tested(tmp_path):
    schedule = Schedule([Entry(9, Kill("node/1"), 1)]).to_text()
    words = ["lab", "maelstrom", "--nodes=1", "--duration=0.5", "--schedule=-"]
    result = CliRunner().invoke(main, [*words, f"--report={tmp_path}", *NODE], schedule)
    assert (result.exit_code, "kill was never injected" in result.output) == (2, True)
    assert "<error" in (tmp_path / "junit.xml").read_text("utf-8")


def test_unreplicated_nodes_violate_linearizability():
    words = ["lab", "maelstrom", "--duration", "2", "--keys", "1", "--faults", "none", *NODE]
    result = CliRunner().invoke(main, words)
    assert (result.exit_code, "not linearizable" in result.output) == (1, True)


@pytest.mark.parametrize(
    ("command", "text"),
    [
        (["/no/such/program"], "cannot run /no/such/program"),
        (["sh", "-c", "echo broken >&2"], "n0 exited.*\nbroken"),
        (["sh", "-c", "echo hello; cat"], "printed b'hello', but it is not JSON"),
        (["sh", "-c", "echo {}; cat"], "src, dest and body"),
    ],
)
def test_node_that_fails_to_start_or_prints_garbage_raises_a_descriptive_error(
    command, text, tmp_path
):
    with pytest.raises(LabError, match=text):
        run_maelstrom(command, 0, Schedule(), Setup(), tmp_path)


def test_maelstrom_runs_use_only_process_and_network_faults_and_reject_disk_faults(tmp_path):
    for seed in range(20):
        entries = maelstrom_schedule(seed, Setup(duration_s=30)).entries
        assert all(entry.end_s <= 30 and "leader" not in str(entry) for entry in entries)
    schedule = Schedule([Entry(at_s=0, fault=DiskFull("node/1"))])
    with pytest.raises(LabError, match="only process and network faults"):
        run_maelstrom(NODE, 0, schedule, Setup(), tmp_path)


@pytest.mark.parametrize(
    ("function", "code", "replies", "rejections"),
    [
        ("read", 20, [(1, None)], []),
        ("cas", 22, [(1, False)], []),
        ("write", 11, [], [1]),
        ("write", 13, [], []),
        ("write", 0, [], []),
    ],
)
def test_an_indefinite_maelstrom_error_leaves_the_outcome_of_a_request_unknown(
    function, code, replies, rejections
):
    out = Effects(Random(0))
    answer(out, Request(1, function), {"type": "error", "code": code})
    assert (out.replies, out.rejections) == (replies, rejections)


def run_workload(workload, behaviour, logs):
    command = [sys.executable, "-I", "-S", maelstrom_workload_node.__file__, behaviour]
    return run_maelstrom(command, 0, Schedule(), Setup(1, 3, 1.0, workload=workload), logs)


@pytest.mark.system
@pytest.mark.parametrize(
    "workload",
    ["echo", "broadcast", "g-set", "pn-counter", "unique-ids", "kafka", "txn-list-append"],
)
def test_each_maelstrom_workload_passes_and_gives_every_client_its_own_id(workload, tmp_path):
    outcome = run_workload(workload, workload, tmp_path)
    assert outcome.violation is None
    assert outcome.completed
    logged = set((tmp_path / "n0.log").read_text().split())
    assert {"c1", "c2", "c3"} <= logged
    assert ("topology" in logged) == (workload == "broadcast")


def test_a_maelstrom_reply_that_lacks_a_required_field_is_an_error(tmp_path):
    with pytest.raises(LabError, match=r"n0 replied .* lacks the field messages"):
        run_workload("broadcast", "g-set", tmp_path)


def test_the_topology_sent_to_maelstrom_nodes_is_a_grid():
    neighbours = {name: "".join(near) for name, near in grid("abcde").items()}
    assert neighbours == {"a": "bd", "b": "ace", "c": "b", "d": "ae", "e": "bd"}


@pytest.mark.parametrize(
    ("name", "reads_own_writes", "is_monotonic", "is_fresh"),
    [("lin-kv", True, True, True), ("seq-kv", True, True, False), ("lww-kv", False, False, False)],
)
def test_kv_services_give_exactly_their_consistency_guarantees(
    name, reads_own_writes, is_monotonic, is_fresh
):
    service = new_services(Random(0))[name]
    written = list(range(100))
    seen = {"n1": [], "n2": []}
    for value in written:
        service("n1", {"type": "write", "key": ["k"], "value": value})
        for node, values in seen.items():
            values.append(service(node, {"type": "read", "key": ["k"]}).get("value", -1))
    assert (seen["n1"] == written) == reads_own_writes
    assert (seen["n2"] == sorted(seen["n2"])) == is_monotonic
    assert (seen["n2"] == written) == is_fresh
    settled = [service("n2", {"type": "read", "key": ["k"]})["value"] for _ in range(50)]
    assert len(set(settled[30:])) == 1


def test_the_lin_kv_service_returns_maelstroms_error_codes():
    service = new_services(Random(0))["lin-kv"]
    cas = {"type": "cas", "key": 1, "from": 1, "to": 2}
    creating = cas | {"create_if_not_exists": True}
    bodies = [cas, creating, creating, cas | {"from": 2}, {"type": "read"}, {"type": "delete"}]
    assert [service("n1", body).get("code") for body in bodies] == [20, None, 22, None, 12, 10]
