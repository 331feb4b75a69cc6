"""Small scenarios that find one mutant quickly.

``sim list`` omits them, but ``--scenario`` accepts their names.
"""

from collections.abc import Mapping
from random import Random
from typing import Final

from attrs import evolve

from kube_actors import faults as kinds
from kube_actors.faults import Entry, Schedule
from kube_actors.selftest.mutant import Mutant, defines
from kube_actors.selftest.raft.faults import ISOLATE_LEADER, LEADER, draw_fault, sequences, stores
from kube_actors.selftest.raft.scenarios import RaftScenario, only
from kube_actors.selftest.raft.swarm import SwarmConfig, draw_reads
from kube_actors.selftest.scenario import find_scenario


def _same_timeouts(random: Random) -> SwarmConfig:
    """Draw a group that is prone to split votes: aligned ticks, fast links and no pre-vote."""
    return SwarmConfig(
        members=random.choice((3, 5)),
        aligned=True,
        delay_us=(200, 500),
        disk_us=(50, 200),
        operations=20,
        faults_s=0.5,
        options={"pre_vote": False},
    )


def _leader_dies(random: Random, swarm: SwarmConfig) -> Schedule:
    return Schedule((Entry.at(swarm.faults_s, kinds.Destroy(LEADER)),))


def _churn(random: Random) -> SwarmConfig:
    """Draw a small group with two spare members, for frequent membership changes."""
    return SwarmConfig(
        members=random.choice((2, 3, 4)),
        spare=2,
        rebuild=True,
        delay_us=(200, 20_000),
        operations=60,
        think_us=100_000,
    )


def _churn_faults(random: Random, swarm: SwarmConfig) -> Schedule:
    """Membership changes continually, and each leader is isolated or stopped."""
    faults = []
    for _ in range(60):
        name = random.choice(("joint", "joint", "remove", "add", "promote"))
        change = draw_fault(random, swarm, name)
        at_s = round(change.at_s + random.choice((0.0, 0.002, 0.01)), 3)
        until_s = min(at_s + 0.2, swarm.faults_s)
        next_fault_name = random.choice(("isolate-leader", "partition", "crash", ""))
        if isinstance(change.fault, kinds.JointChange):
            change = evolve(change, fault=evolve(change.fault, transition=0))
        faults.append(change)
        if next_fault_name:
            faults.append(Entry.at(at_s, draw_fault(random, swarm, next_fault_name).fault, until_s))
    return Schedule(faults)


def _two_members(random: Random) -> SwarmConfig:
    return SwarmConfig(members=2, delay_us=(2_000, 20_000), operations=20, faults_s=1.0)


def _remove_leader(random: Random, swarm: SwarmConfig) -> Schedule:
    """Remove a member, and isolate the leader before the other member learns of it."""
    faults = []
    for at_s in (0.4, 0.8):
        member_id = random.choice((1, 2))
        at_s += random.choice((0.0, 0.1))
        isolate_s = round(at_s + random.choice((0.0, 0.001, 0.002)), 3)
        faults.append(Entry.at(at_s, kinds.RemoveMember(stores(member_id))))
        faults.append(Entry.at(isolate_s, ISOLATE_LEADER, isolate_s + 0.1))
    return Schedule(faults)


def _transfer_to_crashed(random: Random, swarm: SwarmConfig) -> Schedule:
    """A leader is asked to transfer leadership to a member that has just crashed."""
    crashed_member = stores(random.choice(swarm.ids))
    return Schedule(
        (
            Entry.at(0.7, kinds.Kill(crashed_member), 1.0),
            Entry.at(0.95, kinds.TransferLeader(crashed_member)),
            Entry.at(1.0, kinds.Destroy(crashed_member)),
        )
    )


def _light_load(random: Random) -> SwarmConfig:
    return SwarmConfig(members=3, operations=20, faults_s=1.0)


def _many_unsynced_writes(random: Random) -> SwarmConfig:
    """Five members with very many writes in flight, and few requests."""
    return SwarmConfig(
        members=5,
        delay_us=(200, 500),
        disk_us=(50, 200),
        ready_max=64,
        operations=100,
        think_us=150_000,
        read_share=0.2,
        wander=0.6,
    )


def _read_mostly(random: Random) -> SwarmConfig:
    return evolve(draw_reads(random), read_share=0.97)


def _duplicating_network(random: Random) -> SwarmConfig:
    """A network that duplicates and delays many messages, and clients that retry early."""
    return SwarmConfig(
        members=3,
        duplicate=0.3,
        delay_us=(200, 60_000),
        disk_us=(50, 500),
        sessions=True,
        wander=0.7,
        operations=120,
        think_us=5_000,
        timeout_us=300_000,
        read_share=0.0,
        faults_s=1.5,
    )


_SEQUENCE: Final = "reads, and one fault sequence"

SMALL: Final[Mapping[str, RaftScenario]] = {
    scenario.name: scenario
    for scenario in (
        RaftScenario(
            "repeating", "requests come again", _duplicating_network, lambda *_: Schedule()
        ),
        RaftScenario("dropping", "a leader drops itself", _two_members, _remove_leader),
        RaftScenario("same-timeouts", "the leader dies", _same_timeouts, _leader_dies),
        RaftScenario("churn", "members come and go all the time", _churn, _churn_faults),
        RaftScenario("dead-heir", "a transfer to the dead", _light_load, _transfer_to_crashed),
        RaftScenario(
            "handed-over", _SEQUENCE, draw_reads, only(sequences.transfer_and_isolate, 12)
        ),
        RaftScenario("silenced", _SEQUENCE, draw_reads, only(sequences.isolate_slow_leader, 2)),
        RaftScenario("late-answers", _SEQUENCE, draw_reads, only(sequences.delayed_responses, 3)),
        RaftScenario("reboots", _SEQUENCE, draw_reads, only(sequences.crash_loop, 3)),
        RaftScenario("forgotten", _SEQUENCE, draw_reads, only(sequences.forget_leader, 5)),
        RaftScenario("restarted", _SEQUENCE, draw_reads, only(sequences.restart_voters, 3)),
        RaftScenario("late-word", _SEQUENCE, _read_mostly, only(sequences.timeout_now_in_lease, 2)),
        RaftScenario("late-handover", _SEQUENCE, draw_reads, only(sequences.stale_timeout_now, 2)),
        RaftScenario(
            "overwritten",
            "replaced while written",
            _many_unsynced_writes,
            only(sequences.overwrite_unsynced, 2),
        ),
    )
}
"""The scenarios by name."""

MUTANTS: Final[list[Mutant]] = []
mutant = defines(MUTANTS, lambda name, _: SMALL.get(name) or find_scenario(name))
