"""``lab run`` exits with 0 only if it tested what was asked, and no run had a new violation."""

import json
import shlex
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.faults import Entry, Kill, Schedule
from kube_actors.lab import Setup, load_protocol, run_seeds, simulate
from tests.lab.test_one_meaning import MixesKeys, RepliesEarly, Server, Silent

__all__ = ["MixesKeys", "Server", "Silent"]


def stays_empty(nodes):
    return next((f"node/{node.id} has {node.values}" for node in nodes if node.values), None)


class Noisy(Server):
    invariants = (stays_empty,)


class RaisesTwice(Server):
    def on_start(self, out, records):
        super().on_start(out, records)
        assert not records

    def on_request(self, out, request):
        assert request.id < 30
        super().on_request(out, request)


class RaisesAfterALongWait(Server):
    """Only the probe of leases waits this long."""

    def on_request(self, out, request):
        assert out.now_s < 500
        super().on_request(out, request)


class SendsPastTheGroup(Server):
    def on_start(self, out, records):
        super().on_start(out, records)
        out.send(2 * len(self.nodes) - 3, "hello")

    def on_message(self, out, source, message):
        pass


class OnlyWrites(Server):
    functions = ("write",)

    def on_request(self, out, request):
        out.reply(request.id)


class OnlyReads(OnlyWrites):
    functions = ("read",)


class OnlyWritesWithInvariant(OnlyWrites):
    invariants = (stays_empty,)


class ExcludesAllFaults(Server):
    excluded_faults = ("process", "network", "disk", "clock")


@pytest.fixture(autouse=True)
def directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def lab_run(arguments):
    """Return the exit code and the JSON, after checking that all outputs agree."""
    line = f"lab run {__file__}:{arguments} --shrink-time 0 --json --report out"
    result = CliRunner().invoke(main, shlex.split(line))
    code, data = result.exit_code, json.loads(result.stdout)
    suite = ElementTree.parse("out/junit.xml").getroot()
    assert (suite.get("failures") != "0", suite.get("errors") != "0") == (code == 1, code == 2)
    assert (data["passed"], "not tested: " in result.stderr) == (code == 0, code == 2)
    return code, data


@pytest.mark.parametrize(
    ("arguments", "code", "text"),
    [
        ("Server --runs 2 --fault kill", 0, "2 seeds"),
        ("Server --time 1ms --fault none", 0, "1 seed"),
        ("Server --runs 50 --time 1ms", 2, "after 1 of 50 seeds"),
        ("Server --runs 2 --nodes 1 --fault kill,residual-cut", 2, "residual-cut was never"),
        ("Silent --runs 1", 2, "no request got a reply"),
        ("Server --seed 0 --duration 0.05", 2, "no fault was injected"),
        ("Server --seed 0 --duration 0.05 --fault none", 0, "1 seed"),
        ("ExcludesAllFaults --runs 1", 0, "1 seed"),
        ("OnlyWrites --runs 2", 2, "no read or cas completed"),
        ("OnlyReads --runs 2", 2, "no write or cas completed"),
        ("SendsPastTheGroup --runs 1", 2, "5 nodes ended with an error"),
        ("MixesKeys --runs 1", 1, "violates linearizability"),
        ("MixesKeys --runs 1 --keys 1", 0, "no violation"),
        ("RaisesAfterALongWait --runs 1", 1, "violates exception"),
    ],
)
def test_exit_code(arguments, code, text):
    found, data = lab_run(arguments)
    assert (found, text in data["headline"]) == (code, True), data["headline"]
    for finding in data["findings"]:
        replayed = CliRunner().invoke(main, shlex.split(finding["replay"])[1:])
        assert (replayed.exit_code, finding["text"] in replayed.output) == (1, True)


def test_a_history_without_reads_is_not_listed_as_checked():
    summary = run_seeds(load_protocol(OnlyWritesWithInvariant), range(2))
    assert summary.passed
    assert summary.evidence.checked & {"linearizability", "stays_empty"} == {"stays_empty"}
    assert any("no read or cas completed" in note for note in summary.notes)


@pytest.mark.parametrize(
    ("at_s", "target", "passes"),
    [(0.5, "node/1", True), (0.5, "leader", False), (99, "node/1", False)],
)
def test_each_fault_of_a_schedule_must_be_injected(at_s, target, passes):
    schedule = Schedule([Entry(0.1, Kill("node/2"), 0.1), Entry(at_s, Kill(target), 0.1)])
    setup = Setup(duration_s=1)
    protocol = load_protocol(type("Fragile", (Server,), {"recovers": False}))
    assert run_seeds(protocol, [0], setup, schedule=schedule).passed == passes


@pytest.mark.parametrize(
    ("name", "bugs", "expected"), [("Noisy", 1, 0), ("MixesKeys", 1, 0), ("RaisesTwice", 2, 2)]
)
def test_each_bug_is_accepted_once_for_all_seeds(name, bugs, expected):
    """An accepted exception that ends most runs leaves the protocol untested."""
    for _ in range(bugs):
        assert lab_run(f"{name} --runs 6 --accepted known --update-accepted")[0] == 1
    code, data = lab_run(f"{name} --seeds 10..13 --accepted known")
    assert (code, data["runs"], len(data["accepted"])) == (expected, 4, bugs)


def test_an_accepted_invariant_hides_no_later_violation_of_the_same_run():
    protocol = load_protocol(type("Both", (RepliesEarly,), {"invariants": (stays_empty,)}))
    options = {"setup": Setup(nodes=1, duration_s=1), "faults": "crash", "shrink_s": 0}
    first = run_seeds(protocol, range(4), **options).finding
    second = run_seeds(protocol, range(4), accepted=first.ids, **options).finding
    names = [each.violation.invariant for each in (first, second)]
    assert names == ["stays_empty", "linearizability"]
    setup = Setup(nodes=1, duration_s=1, accepted=frozenset(first.ids))
    assert simulate(protocol, second.seed, second.schedule, setup).violation == second.violation


def test_an_accepted_probe_hides_no_violation_of_the_same_check_in_a_seed():
    probe = run_seeds(load_protocol(MixesKeys), [0], shrink_s=0).finding
    worse = load_protocol(type("MixesKeys", (RepliesEarly, MixesKeys), {}))
    summary = run_seeds(worse, range(9), faults="crash", shrink_s=0, accepted=probe.ids)
    assert (summary.finding.violation.invariant, (*summary.accepted,)) == (
        "linearizability",
        probe.ids,
    )
