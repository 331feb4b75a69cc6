"""The coverage-guided search: its corpus, its variants, and what its liveness checks demand."""

import shlex
from collections import Counter
from random import Random

import pytest
from click.testing import CliRunner

from benchmarks.lab.published.raft import Raft
from benchmarks.lab.published.tuning import RaftPreVotesWithoutCheckQuorum
from kube_actors import faults
from kube_actors.campaign.corpus import Corpus
from kube_actors.cli.command import main
from kube_actors.consensus.protocols.multi_paxos import MultiPaxos
from kube_actors.faults import Entry, Schedule
from kube_actors.lab import Node, Setup, load_protocol, run_seeds, simulate
from kube_actors.lab.randomized import campaign
from kube_actors.lab.randomized.calibration import Profile
from kube_actors.lab.randomized.nemesis import Trial, run_mix
from kube_actors.lab.randomized.promises import unpromised
from kube_actors.lab.randomized.swarm import SIZES, Swarm, enabled_faults
from kube_actors.lab.randomized.variants import Branch, draw_opening, draw_variant


def test_the_fuzzing_corpus_prefers_the_cheapest_input_that_reaches_a_rare_state() -> None:
    corpus = Corpus[str]({"step": 1}, Random(0))
    for _ in range(100):
        corpus.record(("step", "common"), "common", 10)
    for start, cost in (("slow", 50), ("fast", 10), ("slow", 50)):
        corpus.record(("step", "rare"), start, cost)
    assert Counter(corpus.choose() for _ in range(10)) == {"fast": 10}


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(n, marks=pytest.mark.system) for n in (1, 2, 3))]
)
def test_a_branched_run_repeats_the_start_of_its_parent_and_replays_from_its_schedule(seed) -> None:
    protocol, setup, random = load_protocol(Raft), Setup(), Random(seed)
    profile = Profile(0.2, 0.02, ("append", "voted"), ("voted",), elects=True, takes_five=False)
    # A variant may insert a loss before its branch.
    swarm = Swarm(Raft, profile, setup, sorted({*enabled_faults(Raft, ())} - {"loss"}), SIZES)
    mix = draw_opening(random, swarm)
    trial = run_mix(protocol, seed, mix, setup)
    for _ in range(2):
        parent = trial
        _, time_s = random.choice([*parent.states.values()])
        mix = draw_variant(random, Branch(seed, mix, parent.schedule, time_s), swarm)
        trial = run_mix(protocol, seed, mix, setup)
        before, after = (
            [op for op in run.outcome.operations if op.outcome and op.returned_s < mix.start_s]
            for run in (parent, trial)
        )
        assert before == after
        assert trial.schedule != parent.schedule
        schedule = Schedule.parse(trial.schedule.to_text())
        assert simulate(protocol, seed, schedule, setup) == trial.outcome


@pytest.mark.system
def test_guided_campaign_does_not_depend_on_the_number_of_processes(monkeypatch) -> None:
    monkeypatch.setattr(campaign, "_FIRST_SEEDS", 1)
    arguments = (load_protocol("multi-paxos"), range(5), Setup(clients=1, duration_s=1))
    summary = run_seeds(*arguments)
    assert (summary.seeds, summary.variants > 0) == (5, True)
    assert run_seeds(*arguments, jobs=2) == summary
    assert run_seeds(*arguments, seek_new=False).variants == 0


class FearsLateMessages(Node):
    def on_start(self, out, records):
        self.on_timer(out, "beat")

    def on_timer(self, out, name):
        out.send(self.id % len(self.nodes) + 1, ("beat", out.now_s))
        out.set_timer(name, 0.1)

    def on_message(self, out, source, message):
        assert out.now_s - message[1] < 0.15


@pytest.mark.system
def test_a_finding_of_a_branched_run_replays_from_the_printed_command(
    monkeypatch, tmp_path
) -> None:
    monkeypatch.setattr(campaign, "_FIRST_SEEDS", 1)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    options = ["--clients=0", "--faults=partition,postpone", "--runs=50"]
    first = CliRunner().invoke(main, ["lab", "run", f"{__file__}:FearsLateMessages", *options])
    assert "is a variant" in first.output
    command = first.output.partition("schedule and report: ")[2].splitlines()[0]
    again = CliRunner().invoke(main, [*shlex.split(command)[1:-1], str(tmp_path)])
    assert (again.exit_code, "violates exception" in again.output) == (1, True)


def verdict(node, *entries, nodes=3, last_election_s=0.0):
    """Return the violation of a run, and the reason, if any, why it does not count."""
    settings = faults.RunSetup(
        nodes=nodes, duration_s=2, link_s=0.005, think_s=0.1, recovery_s=2, catch_up=True
    )
    protocol, schedule = load_protocol(node), Schedule([Entry(0, settings), *entries])
    trial = Trial(schedule, simulate(protocol, 0, schedule, Setup()), {}, last_election_s)
    return trial.outcome.violation, unpromised(protocol, Setup(), trial, 0.2)


class NeverRepairs(MultiPaxos):
    def _behind(self, out, source, first):
        pass


class RepairsSmallGaps(MultiPaxos):
    def _behind(self, out, source, first):
        if len(self.log) < first + 15:
            super()._behind(out, source, first)


@pytest.mark.system
def test_a_lagging_replica_is_a_violation_only_if_the_protocol_is_expected_to_catch_up() -> None:
    absence = Entry(0, faults.Kill("node/3"), 1.5)
    assert verdict(MultiPaxos, absence) == (None, "")
    violation, excuse = verdict(RepairsSmallGaps, absence)
    assert (violation.invariant, violation.object, excuse) == ("catch-up", "node/3", "")
    assert "('behind'," in violation.text
    assert verdict(NeverRepairs, absence)[1] == "catch-up"
    assert verdict(type("Declared", (NeverRepairs,), {"catches_up": True}), absence)[1] == ""


@pytest.mark.system
def test_leader_without_a_quorum_must_not_block_a_connected_majority() -> None:
    cut = Entry(1, faults.ResidualCut("leader", peers="2 of follower"))
    assert verdict(Raft, cut, nodes=4) == (None, "")
    violation, excuse = verdict(RaftPreVotesWithoutCheckQuorum, cut, nodes=4, last_election_s=99)
    assert (violation.invariant, excuse) == ("progress", "residual-cut")  # As if leaders competed.
    assert (violation.text.count("commit index"), "'pre_vote'" in violation.text) == (4, True)


def test_a_protocol_that_needs_every_node_may_stall_under_a_permanent_partition() -> None:
    class Unanimous(Raft):
        def is_quorum(self, nodes):
            return nodes.issuperset(self.voters)

    violation, excuse = verdict(Unanimous, Entry(0, faults.ResidualCut("node/3")))
    assert (violation.invariant, excuse) == ("progress", "residual-cut")
