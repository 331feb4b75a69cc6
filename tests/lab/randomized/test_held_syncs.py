"""The seeded search holds a sync, and so finds a node that counts its own write too early."""

import pytest

from benchmarks.lab.planted.zab import Zab
from kube_actors.consensus.protocols.abd import Abd
from kube_actors.consensus.protocols.multi_paxos import MultiPaxos
from kube_actors.faults import DiskHold, Entry, Kill, Pause, Schedule
from kube_actors.lab import Node, Setup, load_protocol, run_seeds, simulate
from kube_actors.lab.randomized.calibration import calibrate
from kube_actors.lab.randomized.nemesis import run_mix
from kube_actors.lab.randomized.swarm import SIZES, Swarm, enabled_faults


class HastyPaxos(MultiPaxos):
    def _accept(self, out, source, slot, value, chosen):
        super()._accept(out, source, slot, value, chosen)
        if source == self.id:
            self._accepted(out, source, slot)


class HastyZab(Zab):
    def propose(self, out, peer, index):
        out.send(peer, ("propose", self.current_epoch, index, tuple(self.log[index:]), self.commit))


class HastyAbd(Abd):
    def on_message(self, out, source, message):
        super().on_message(out, source, message)
        if source == self.id and out.writes:
            record, token = out.writes.pop()
            out.write(record)
            self.on_durable(out, token)

    def on_durable(self, out, token):
        if token is not None:
            super().on_durable(out, token)


def swarm_of(node):
    protocol = load_protocol(node)
    names = enabled_faults(protocol.node, ())
    return Swarm(protocol.node, calibrate(protocol, Setup(), SIZES), Setup(), names, SIZES)


@pytest.mark.parametrize(
    ("broken", "correct"), [(HastyPaxos, MultiPaxos), (HastyZab, Zab), (HastyAbd, Abd)]
)
def test_delaying_a_disk_sync_exposes_a_leader_that_counts_its_own_vote_before_the_sync(
    broken, correct
):
    swarm, protocol = swarm_of(broken), load_protocol(broken)
    mixes = ((seed, swarm.draw_mix(seed)) for seed in range(120))
    held = ((seed, mix) for seed, mix in mixes if mix.rotation and mix.rotation.hold_s)
    trials = ((seed, mix, run_mix(protocol, seed, mix, Setup())) for seed, mix in held)
    seed, mix, trial = next(each for each in trials if each[2].outcome.violation)
    assert simulate(protocol, seed, trial.schedule, Setup()).violation == trial.outcome.violation
    assert run_mix(load_protocol(correct), seed, mix, Setup()).outcome.violation is None


class Logger(Node):
    def on_start(self, out, records):
        if not out.now_s:
            out.write("first")
            out.set_timer("again", 0.2)

    def on_timer(self, out, name):
        out.write("second")

    def on_durable(self, out, token):
        raise RuntimeError(f"durable at {out.now_s:.2f}")


@pytest.mark.parametrize(
    ("other", "text"),
    [
        (None, "durable at 0.50"),
        (Entry(0.4, Pause("node/1"), 0.3), "durable at 0.70"),
        (Entry(0.3, Kill("node/1"), 0.1), None),
    ],
)
def test_a_fault_that_stalls_a_disk_also_delays_a_sync_that_has_already_begun(other, text):
    schedule = Schedule(filter(None, [Entry(0.0001, DiskHold("node/1"), 0.4999), other]))
    outcome = simulate(load_protocol(Logger), 0, schedule, Setup(nodes=1, clients=0, duration_s=1))
    assert text in outcome.violation.text if text else outcome.violation is None


def test_a_protocol_that_excludes_slow_disks_gets_no_disk_hold_or_disk_slow_faults():
    node = type("Fast", (HastyPaxos,), {"excluded_faults": ["disk-slow"]})
    injected = run_seeds(load_protocol(node), range(4), shrink_s=0).evidence.injected
    assert "kill" in injected
    assert not {"disk-hold", "disk-slow"} & {*injected}


def test_some_runs_with_rotating_partitions_also_make_a_disk_slower_than_a_round_trip():
    mixes = [mix for mix in map(swarm_of(MultiPaxos).draw_mix, range(100)) if mix.rotation]
    slow = [
        fault.delay_s / mix.overrides.link_s
        for mix in mixes
        for fault in mix.background
        if fault.name == "disk-slow"
    ]
    assert len(slow) > 5
    assert min(slow) > 1.9
