"""The built-in Raft scenarios: each pairs a swarm configuration with a fault generator.

``raft-bench`` is the benchmark's workload.
"""

from collections.abc import Callable
from functools import partial
from hashlib import sha256
from random import Random
from typing import ClassVar, Final

from attrs import evolve, frozen

from kube_actors._base.invariants import Violation
from kube_actors.campaign import Finding, Recording, describe_exception
from kube_actors.faults import Entry, Schedule, supported_faults
from kube_actors.raft import QuorumSystem
from kube_actors.selftest.raft.checkers import INVARIANTS
from kube_actors.selftest.raft.faults import (
    CLOCK,
    LEADERSHIP,
    MEMBERSHIP,
    NETWORK,
    PROCESS,
    STORAGE,
    check_fault,
    draw_fault,
    draw_schedule,
    requests,
    sequences,
)
from kube_actors.selftest.raft.member import SimulatedMember
from kube_actors.selftest.raft.recorder import Recorder
from kube_actors.selftest.raft.simulator import RaftSimulation
from kube_actors.selftest.raft.swarm import (
    SwarmConfig,
    draw,
    draw_bench,
    draw_crossing,
    draw_joint,
    draw_membership,
    draw_options,
    draw_reads,
    draw_sequences,
)
from kube_actors.selftest.scenario import Run, SwarmScenario, register
from kube_actors.selftest.schedule import check_schedule

DrawSchedule = Callable[[Random, SwarmConfig], Schedule]


@frozen
class RaftScenario(SwarmScenario[SwarmConfig]):
    """A named simulation of a Raft group. ``member_type`` replaces ``SimulatedMember``."""

    member_type: type[SimulatedMember] | None = None
    catalogue_faults: ClassVar[tuple[str, ...]] = supported_faults("raft-sim")

    def run(
        self,
        seed: int,
        *,
        schedule: Schedule | None = None,
        recording: Recording | None = None,
    ) -> Run:
        """Run one seed. Raises ScheduleError if the schedule given is impossible."""
        swarm, run_schedule = self.prepare(seed)
        if schedule is not None:
            check_schedule(schedule, partial(check_fault, swarm), swarm.faults_s)
            run_schedule = schedule
        recorder = Recorder(recording) if recording is not None else None
        group = RaftSimulation(
            seed, swarm, run_schedule, member_type=self.member_type, recorder=recorder
        )
        try:
            violation = group.execute(group.schedule)
        except Exception as error:
            violation = Violation("crash", describe_exception(error))
        findings = []
        if recorder is not None:
            recorder.finish(group.clients.history)
        if violation is not None:
            active = tuple(fault.entry.describe() for fault in group.active)
            violation = evolve(violation, step=group.events, time_s=group.now_s, faults=active)
            findings.append(Finding.of(self.name, seed, violation))
            if recording is not None:
                recording.add_violation(violation)
        group.coverage["message lost"] = group.network.fates["lost"]
        group.coverage["message repeated"] = group.network.fates["duplicated"]
        outcome = group.outcome()
        return Run(
            self.name,
            seed,
            tuple(findings),
            outcome.steps,
            outcome.simulated_us / 1e6,
            sha256(repr((outcome, tuple(findings))).encode()).hexdigest()[:16],
            run_schedule,
            group.budget.describe(),
            tuple(group.coverage.items()),
            evolve(group.injector.evidence, checked=set(INVARIANTS)),
            is_cut_short=violation is not None and group.now_s < swarm.faults_s,
        )


def _swarm_faults(*patterns: str, share: float = 0.35, count_max: int = 4) -> DrawSchedule:
    return partial(draw_schedule, patterns=patterns, share=share, most=count_max)


def _bench_faults(random: Random, swarm: SwarmConfig) -> Schedule:
    """Three partitions; in half of the runs, torn disks too."""
    faults = [requests(swarm)]
    for index in range(3):
        at_s = round(0.1 + 0.35 * index + random.uniform(0, 0.1), 3)
        partition = draw_fault(random, swarm, "partition")
        faults.append(Entry.at(at_s, partition.fault, round(at_s + random.uniform(0.1, 0.3), 3)))
    if random.random() < 0.5:
        faults += [draw_fault(random, swarm, "torn") for _ in range(2)]
    return Schedule(faults)


def _membership_faults(random: Random, swarm: SwarmConfig) -> Schedule:
    """Request very many changes, since most are rejected, and lose a few disks."""
    draw_background = _swarm_faults(
        *PROCESS, *LEADERSHIP, "partition", "lose", "cut", share=0.5, count_max=6
    )
    faults = [*draw_background(random, swarm).entries]
    for name in MEMBERSHIP:
        if random.random() < 0.6:
            count = random.randint(1, 2 if name == "lose-disk" else 30)
            faults += [draw_fault(random, swarm, name) for _ in range(count)]
    for _ in range(random.choice((0, 12, 30))):
        faults += sequences.unreplicated_change(random, swarm)
    return Schedule(faults)


def _elections_faults(random: Random, swarm: SwarmConfig) -> Schedule:
    """Start elections continually."""
    draw_background = _swarm_faults(
        "partition", "crash", "cut", "isolate-leader", share=0.7, count_max=12
    )
    count = random.choice((10, 40, 120))
    campaigns = [draw_fault(random, swarm, "campaign") for _ in range(count)]
    return Schedule([*draw_background(random, swarm).entries, *campaigns])


def _reads_faults(random: Random, swarm: SwarmConfig) -> Schedule:
    """Draw one way for a leader to keep stale state; several would mask each other."""
    draw_background = _swarm_faults(*NETWORK, *PROCESS, *LEADERSHIP, share=0.3, count_max=3)
    choices = (
        (sequences.transfer_and_isolate, 12),
        (sequences.isolate_slow_leader, 2),
        (sequences.delayed_responses, 3),
        (sequences.crash_loop, 3),
        (sequences.forget_leader, 5),
        (sequences.restart_voters, 3),
        (sequences.stale_timeout_now, 2),
        (sequences.timeout_now_in_lease, 2),
    )
    faults = [requests(swarm)]
    if random.random() < 0.25:
        faults = [*draw_background(random, swarm).entries]
    draw_sequence, repeats = random.choice(choices)
    for _ in range(repeats):
        faults += draw_sequence(random, swarm)
    return Schedule(faults)


def _sequence_faults(random: Random, swarm: SwarmConfig) -> Schedule:
    """Generate several fault sequences, which may overlap."""
    faults = [requests(swarm)]
    for _ in range(random.choice((1, 2, 4))):
        faults += random.choice(_SEQUENCES)(random, swarm)
    return Schedule(faults)


def only(sequence: Callable[[Random, SwarmConfig], list[Entry]], times: int) -> DrawSchedule:
    """Return a generator that repeats one fault sequence, with no other faults."""

    def generate(random: Random, swarm: SwarmConfig) -> Schedule:
        faults = [requests(swarm)]
        for _ in range(times):
            faults += sequence(random, swarm)
        return Schedule(faults)

    return generate


def _figure_8(random: Random) -> SwarmConfig:
    """Leaders that come and go before they have replicated anything (paper, figure 8)."""
    options = draw_options(random)
    options |= {"pre_vote": False, "check_quorum": False}
    options |= {"message_bytes_max": 1, "inflight_messages_max": 1}
    return evolve(
        draw(random, 5), loss=0.05, disk_us=(50, 500), delay_us=(200, 20_000), options=options
    )


def _other_quorums(random: Random) -> SwarmConfig:
    """Five members with a safe flexible or weighted quorum system."""
    text = random.choice(
        ("flexible:4/2", "flexible:5/1", "flexible:3/4", "weighted:3,1,1,1,1", "weighted:2,2,1,1,0")
    )
    config = draw(random, 5)
    return evolve(config, options={**config.options, "quorum": QuorumSystem.parse(text)})


_SEQUENCES: Final = (
    sequences.overwrite_unsynced,
    sequences.overwrite_unsynced,
    sequences.stale_timeout_now,
    sequences.timeout_now_in_lease,
    sequences.isolated_disk_loss,
    sequences.restart_voters,
    sequences.unreplicated_change,
)
_GENERAL_PATTERNS: Final = (*NETWORK, *PROCESS, *LEADERSHIP, *CLOCK)

for _scenario in (
    RaftScenario(
        "raft-3",
        "three members: network, process and clock faults",
        lambda random: draw(random, 3),
        _swarm_faults(*_GENERAL_PATTERNS),
    ),
    RaftScenario(
        "raft-5",
        "five members, or one: network, process and clock faults",
        lambda random: draw(random, random.choice((5, 5, 5, 5, 1))),
        _swarm_faults(*_GENERAL_PATTERNS),
    ),
    RaftScenario(
        "raft-quorums",
        "five members with flexible or weighted quorums: network, process and clock faults",
        _other_quorums,
        _swarm_faults(*_GENERAL_PATTERNS),
    ),
    RaftScenario(
        "raft-storage",
        "disks that tear, rot, misdirect, fill up and fail",
        lambda random: evolve(
            draw(random, random.choice((3, 5))), spare=2, rebuild=random.random() < 0.5
        ),
        _swarm_faults(*STORAGE, *PROCESS, "partition", "cut", "lose", share=0.5),
    ),
    RaftScenario(
        "raft-membership",
        "members come, go, learn, are promoted and replaced",
        draw_membership,
        _membership_faults,
    ),
    RaftScenario(
        "raft-crossing",
        "two leaders each change who votes, and neither knows of the other's change",
        draw_crossing,
        only(sequences.concurrent_changes, 3),
    ),
    RaftScenario(
        "raft-joint",
        "half of a joint configuration is cut off, and reads go on",
        draw_joint,
        only(sequences.joint_partition, 1),
    ),
    RaftScenario(
        "raft-stories",
        "faults that matter only together: late, alone, overwritten, cut off as it crashes",
        draw_sequences,
        _sequence_faults,
    ),
    RaftScenario(
        "raft-elections",
        "leaders that come and go before they have replicated anything",
        _figure_8,
        _elections_faults,
    ),
    RaftScenario(
        "raft-reads",
        "mostly reads, by leases with drifting clocks or by read index",
        draw_reads,
        _reads_faults,
    ),
    RaftScenario(
        "raft-bench",
        "what speed is measured by: 5 members, 3 partitions, 300 requests, torn disks in half",
        draw_bench,
        _bench_faults,
    ),
):
    register(_scenario)
