"""Each workload fails on a flawed protocol and passes on a right one."""

import pytest

from kube_actors.faults import Entry, Partition, Schedule
from kube_actors.lab import LabError, Request, Setup, Stepper, Workload, load_protocol, simulate
from tests.workloads import protocols
from tests.workloads.protocols import (
    Database,
    Gossip,
    NoIsolation,
    NoRollback,
    SendsOnce,
    SnapshotIsolation,
    Timestamps,
    Unreplicated,
)

PARTITION = [Entry(at_s=0.1, fault=Partition([["node/3"]]), for_s=0.4)]


def run(node, workload=None, faults=(), duration_s=1.0, **settings):
    setup = Setup(duration_s=duration_s, workload=workload, **settings)
    return simulate(load_protocol(node), 0, Schedule(faults), setup)


def verdict(*arguments, **settings):
    outcome = run(*arguments, **settings)
    assert outcome.completed > 10
    return outcome.violation and outcome.violation.invariant


def variant(parent, **attributes):
    return type("Variant", (parent,), attributes)


@pytest.mark.parametrize("workload", ["g-set", "broadcast", "g-counter", "pn-counter"])
def test_replicas_must_converge_after_a_partition(workload):
    assert verdict(SendsOnce, workload) is None
    assert verdict(SendsOnce, workload, PARTITION) == "convergence"
    assert verdict(Gossip, workload, PARTITION) is None


@pytest.mark.parametrize(
    ("workload", "anomaly"),
    [
        ("unique-ids", "uniqueness"),
        ("log", "agreement"),
        ("lock", "mutual-exclusion"),
        ("list-append", "G-single"),
        (f"{protocols.__file__}:Timestamps", "Timestamps"),
    ],
    ids=lambda text: text.rpartition(":")[2],
)
def test_raft_passes_workloads_that_unreplicated_nodes_fail(workload, anomaly):
    assert verdict(Unreplicated, workload).removesuffix("-realtime") == anomaly
    assert verdict("raft", workload, PARTITION, 1.5) is None


@pytest.mark.parametrize(
    ("node", "level", "anomalies"),
    [
        (Database, "strict-serializable", {None}),
        (SnapshotIsolation, "snapshot-isolation", {None}),
        (SnapshotIsolation, "serializable", {"G2"}),
        (NoIsolation, "read-uncommitted", {"G0"}),
        (NoIsolation, "read-committed", {"G1b", "G1c"}),
        (NoRollback, "read-committed", {"G1a"}),
    ],
)
def test_list_append_finds_the_anomalies_of_each_isolation_level(node, level, anomalies):
    assert verdict(node, f"list-append/{level}", nodes=1, clients=6) in anomalies


def test_a_lock_that_is_never_freed_is_a_violation():
    def on_request(self, out, request):
        out.reply(request.id, request.function == "acquire" and request.apply(self.state))

    assert (
        verdict(variant(Unreplicated, on_request=on_request), "lock", nodes=1) == "linearizability"
    )


def test_a_queue_is_drained_at_the_end_and_must_have_lost_nothing():
    def on_request(self, out, request):
        is_dropped = request.function == "enqueue" and request.id % 20 == 0
        out.reply(request.id, None if is_dropped else request.apply(self.state))

    assert verdict(variant(Unreplicated, on_request=on_request), "queue") == "lost-element"
    outcome = run("raft", "queue", PARTITION, 1.5, reads=0.1)
    drained = [operation for operation in outcome.operations if operation.final]
    assert outcome.violation is None
    assert "queue" in outcome.evidence.checked
    assert len(drained) > 20


def test_a_queue_that_never_empties_fails_and_is_not_claimed_as_checked():
    def on_request(self, out, request):
        out.reply(
            request.id, request.apply(dict(self.state) if request.value is None else self.state)
        )

    node = variant(Unreplicated, on_request=on_request)
    outcome = run(node, "queue", nodes=1)
    assert "queue without a complete drain" in outcome.evidence.checked
    assert "never reached the end" in outcome.violation.text


def test_final_reads_wait_for_slow_gossip_and_ask_every_node():
    outcome = run(variant(Gossip, period_s=5))
    finals = [operation for operation in outcome.operations if operation.final]
    assert outcome.violation is None
    assert [(read.node, 5 < read.invoked_s < 10) for read in finals] == [(1, 1), (2, 1), (3, 1)]


def test_convergence_timeout_grows_with_the_runs_duration():
    assert verdict(variant(Gossip, period_s=60), duration_s=40, think_s=lambda _: 4) is None


def test_convergence_is_neither_required_nor_claimed_under_a_lasting_fault():
    outcome = run(Gossip, faults=[Entry(at_s=0.1, fault=Partition([["node/3"]]))])
    assert outcome.violation is None
    assert "g-set without final reads" in outcome.evidence.checked
    assert "g-set" in run(Gossip).evidence.checked


def test_unanswered_final_read_is_a_violation_unless_recovers_is_false():
    def on_request(self, out, request):
        if self.id != 2:
            Gossip.on_request(self, out, request)

    assert "node/2 neither answers" in run(variant(Gossip, on_request=on_request)).violation.text
    assert verdict(variant(Gossip, on_request=on_request, recovers=False)) is None


def test_a_reply_keeps_its_value_when_the_node_changes_the_object():
    def on_request(self, out, request):
        elements = self.state.setdefault(0, [])
        if request.function == "add":
            elements.append(request.value)
        out.reply(request.id, elements)

    assert verdict(variant(Unreplicated, on_request=on_request), "g-set", nodes=1) is None


@pytest.mark.parametrize(
    ("workload", "text"),
    [
        ("gset", "unknown workload 'gset'; use .* g-set"),
        ("absent.py:Queue", "absent.py: no such file"),
        (Gossip, "not a subclass of kube_actors.lab.Workload"),
        (Workload, "must define generate"),
        (variant(Timestamps, generate=lambda *_: Request(0, "read")), "the id that it is given"),
        (variant(Timestamps, generate=lambda *_: 1 / 0), r"test_workloads.py:\d+: ZeroDivision"),
        (variant(Timestamps, check=lambda *_: 1 / 0), r"test_workloads.py:\d+: ZeroDivision"),
        (variant(Timestamps, check=lambda *_: False), "returned False; a checker returns None"),
    ],
)
def test_a_faulty_workload_is_an_error(workload, text):
    with pytest.raises(LabError, match=text):
        run(Unreplicated, workload)


def test_stepper_and_register_only_protocols_reject_other_workloads():
    with pytest.raises(
        LabError, match="Gossip has the workload g-set, but the search and the step"
    ):
        Stepper(Gossip)
    with pytest.raises(LabError, match="Abd implements only the register workload"):
        run("abd", "g-set")
