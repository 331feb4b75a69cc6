"""The patterns from which the faults of a Raft group are drawn, and the schedule generator.

It uses swarm testing: a run enables a few patterns and uses them often, because faults that are all
enabled hide each other.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from random import Random
from typing import Final

from attrs import evolve, frozen

from kube_actors import faults as kinds
from kube_actors.faults import Entry, Schedule
from kube_actors.selftest.raft.faults.targets import LEADER, stores
from kube_actors.selftest.raft.swarm import SwarmConfig

ISOLATE_LEADER: Final = kinds.Partition(LEADER)
MUTE_LEADER: Final = kinds.Partition(LEADER, one_way=True)

Build = Callable[[tuple[str, ...], float], kinds.Fault]
"""Makes a fault from its groups of targets and an amount."""


def _member(random: Random, swarm: SwarmConfig) -> list[int]:
    return [random.choice(swarm.every_id)]


def _link(random: Random, swarm: SwarmConfig) -> list[int]:
    return random.sample(swarm.every_id, 2) if len(swarm.every_id) > 1 else []


def _side(random: Random, swarm: SwarmConfig) -> list[int]:
    ids = swarm.every_id
    return sorted(random.sample(ids, random.randint(1, max(1, len(ids) - 1))))


def _spare(random: Random, swarm: SwarmConfig) -> list[int]:
    return [random.choice(swarm.every_id[swarm.members :] or swarm.ids)]


def _several(random: Random, swarm: SwarmConfig) -> list[int]:
    ids = swarm.every_id
    return sorted(random.sample(ids, random.randint(1, min(3, len(ids)))))


@frozen
class Pattern:
    """The targets, duration (seconds; None: instant) and amounts with which a fault is drawn."""

    build: Build
    at: Callable[[Random, SwarmConfig], list[int]] | None
    duration_s: tuple[float, float] | None = None
    amounts: tuple[float, ...] = (0.0,)
    inward: bool = False

    def fault(
        self, members: Sequence[int], amount: float, swarm: SwarmConfig
    ) -> kinds.Fault | None:
        """Return the fault on these members, or None if the group has no link for it."""
        groups = stores(*members)
        if self.at is _link:
            groups = (*stores(*members[:1]), *stores(*members[1:]))
        elif self.inward:
            others = [member for member in swarm.every_id if member not in members]
            groups = (*stores(*others), *groups)
        if self.at and not all(groups):
            return None
        fault = self.build(groups, amount)
        return None if len(swarm.every_id) == 1 and fault.spec.group == "network" else fault


def _without_amount(kind: Callable[[tuple[str, ...]], kinds.Fault]) -> Build:
    return lambda groups, _: kind(groups)


def _with_count(kind: Callable[[tuple[str, ...], int], kinds.Fault]) -> Build:
    return lambda groups, amount: kind(groups, int(amount))


def _on_link(build: Build) -> Build:
    def one_way(endpoints: tuple[str, ...], amount: float) -> kinds.Fault:
        fault = build(endpoints[:1], amount)
        assert isinstance(fault, kinds.LinkFault)
        return evolve(fault, peers=endpoints[1:], direction="out")

    return one_way


def _kill_or_power_loss(groups: tuple[str, ...], kept_share: float) -> kinds.Fault:
    return kinds.PowerLoss(groups, kept_share) if kept_share else kinds.Kill(groups)


_CUT: Final = _without_amount(partial(kinds.Partition, one_way=True))

NETWORK: Final = {
    "partition": Pattern(_without_amount(kinds.Partition), _side, (0.1, 1.0)),
    "cut-inward": Pattern(_CUT, _side, (0.1, 0.8), inward=True),
    "cut-outward": Pattern(_CUT, _side, (0.1, 0.8)),
    "isolate-leader": Pattern(lambda *_: ISOLATE_LEADER, None, (0.1, 0.5)),
    "mute-leader": Pattern(lambda *_: MUTE_LEADER, None, (0.1, 0.5)),
    "clog-leader": Pattern(
        lambda _, delay_s: kinds.Delay(LEADER, delay_s, direction="in"),
        None,
        (0.1, 0.8),
        (0.03, 0.09, 0.3),
    ),
    "cut": Pattern(_CUT, _link, (0.1, 1.0)),
    "hold": Pattern(_on_link(_without_amount(kinds.Hold)), _link, (0.05, 0.6)),
    "clog": Pattern(_on_link(kinds.Delay), _link, (0.1, 0.8), (0.02, 0.1, 0.4)),
    "lose": Pattern(
        lambda _, probability: kinds.Loss("store/*", probability), None, (0.1, 0.6), (0.2, 0.5)
    ),
    "reorder": Pattern(lambda _, delay_s: kinds.Jitter(delay_s), None, (0.1, 0.8), (0.05, 0.3)),
    "replay": Pattern(_with_count(kinds.Redeliver), _member, None, (1, 5, 30)),
    "full": Pattern(_with_count(kinds.InboxLimit), _member, (0.1, 0.5), (0, 1, 3)),
    "lose-snapshots": Pattern(
        lambda _, probability: kinds.SnapshotLoss(probability), None, (0.3, 2.0), (0.5, 1.0)
    ),
}
PROCESS: Final = {
    "crash": Pattern(_kill_or_power_loss, _member, (0.01, 0.8), (0, 0.5, 1.0)),
    "crash-writing": Pattern(kinds.CrashInWrite, _member, (0.05, 0.5), (0.3, 0.6, 1.0)),
    "pause": Pattern(_without_amount(kinds.Pause), _member, (0.05, 0.6)),
}
STORAGE: Final = {
    "torn": Pattern(partial(kinds.CrashInWrite, torn=True), _member, (0.01, 0.5), (0, 0.5)),
    "rot": Pattern(kinds.CorruptLog, _member, None, (0.0, 0.5, 1.0)),
    "rot-on-write": Pattern(_without_amount(kinds.CorruptWrite), _member),
    "rot-on-read": Pattern(_without_amount(kinds.CorruptRead), _member),
    "misdirected": Pattern(kinds.MisdirectedWrite, _member, None, (0.3, 0.9)),
    "slow-disk": Pattern(kinds.DiskSlow, _member, (0.1, 0.8), (0.02, 0.2)),
    "io-error": Pattern(_without_amount(kinds.DiskFailure), _member, (0.05, 0.4)),
    "no-space": Pattern(_without_amount(kinds.DiskFull), _member, (0.05, 0.4)),
    "fsync-failure": Pattern(_without_amount(kinds.FsyncFailure), _member, (0.05, 0.4)),
}
CLOCK: Final = {
    "clock-step": Pattern(_with_count(kinds.ClockJump), _member, None, (3, 10, 30)),
    "clock-back": Pattern(_without_amount(kinds.ClockStop), _member, (0.05, 0.4)),
    "drift": Pattern(
        lambda targets, rate: kinds.ClockDrift(targets, max(rate, 0.1)),
        _member,
        (0.2, 1.5),
        (0.5, 0.8, 1.25, 2.0),
    ),
}
LEADERSHIP: Final = {
    "transfer": Pattern(_without_amount(kinds.TransferLeader), _member),
    "campaign": Pattern(_without_amount(kinds.StartElection), _member),
    "forget": Pattern(_without_amount(kinds.ForgetLeader), _member),
    "unreachable": Pattern(_without_amount(kinds.ReportUnreachable), _member),
}
MEMBERSHIP: Final = {
    "add": Pattern(_without_amount(kinds.AddMember), _spare),
    "add-learner": Pattern(_without_amount(partial(kinds.AddMember, learner=True)), _spare),
    "promote": Pattern(_without_amount(kinds.PromoteMember), _member),
    "demote": Pattern(_without_amount(kinds.DemoteMember), _member),
    "remove": Pattern(_without_amount(kinds.RemoveMember), _member),
    "joint": Pattern(_with_count(kinds.JointChange), _several, None, (0, 1, 2)),
    "leave-joint": Pattern(lambda *_: kinds.LeaveJoint(), None),
    "lose-disk": Pattern(_without_amount(kinds.ReplaceMember), _member),
}
PATTERNS: Final[Mapping[str, Pattern]] = {
    **NETWORK,
    **PROCESS,
    **STORAGE,
    **CLOCK,
    **LEADERSHIP,
    **MEMBERSHIP,
}


def requests(swarm: SwarmConfig) -> Entry:
    """Return the entry that states the number of client requests."""
    return Entry.at(0.0, kinds.Operations(swarm.operations))


def draw_schedule(
    random: Random,
    swarm: SwarmConfig,
    patterns: Sequence[str],
    *,
    share: float = 0.35,
    most: int = 4,
) -> Schedule:
    """Generate a run's faults from a random subset of ``patterns``."""
    faults = [requests(swarm)]
    for name in patterns:
        if random.random() < share:
            count = random.randint(1, most)
            faults += filter(None, [_try_draw_fault(random, swarm, name) for _ in range(count)])
    faults += _permanent_faults(random, swarm)
    return Schedule(faults)


def draw_fault(random: Random, swarm: SwarmConfig, name: str) -> Entry:
    """Draw one fault of a pattern, for a group that has several members."""
    fault = _try_draw_fault(random, swarm, name)
    assert fault is not None
    return fault


def _try_draw_fault(random: Random, swarm: SwarmConfig, name: str) -> Entry | None:
    """Draw a fault of pattern ``name``; return None if the group has no link for it."""
    pattern = PATTERNS[name]
    at_s = round(random.uniform(0.05, swarm.faults_s * 0.95), 3)
    until_s = None
    if pattern.duration_s is not None:
        until_s = round(min(at_s + random.uniform(*pattern.duration_s), swarm.faults_s), 3)
    members = pattern.at(random, swarm) if pattern.at else []
    fault = pattern.fault(members, random.choice(pattern.amounts), swarm)
    return Entry.at(at_s, fault, until_s) if fault else None


def _permanent_faults(random: Random, swarm: SwarmConfig) -> list[Entry]:
    """Draw the faults that are never healed: a dead minority, a cut link, or added latency."""
    at_s = swarm.faults_s
    faults: list[Entry] = []
    if not swarm.quorum.is_majority:
        return faults  # Other quorums may need the members of any minority.
    if swarm.members > 2 and random.random() < 0.3:
        faults.append(Entry.at(at_s, kinds.Destroy(LEADER)))
    elif swarm.members > 2 and random.random() < 0.5:
        count = random.randint(1, (swarm.members - 1) // 2)
        dead = random.sample(swarm.ids, count)
        faults += [Entry.at(at_s, kinds.Destroy(stores(member))) for member in dead]
        if random.random() < 0.3:
            # A transfer to the dead member must not block the leader forever.
            before_s = round(at_s - 0.2, 3)
            faults.append(Entry.at(before_s, kinds.Kill(stores(dead[0])), at_s))
            faults.append(
                Entry.at(
                    round(at_s - random.uniform(0.01, 0.1), 3),
                    kinds.TransferLeader(stores(dead[0])),
                )
            )
    elif swarm.members > 2 and swarm.quiet and random.random() < 0.3:
        source, target = map(stores, _link(random, swarm))
        faults.append(Entry.at(at_s, kinds.ResidualCut(source, peers=target, direction="out")))
    # One entry at a time over a slow network is correct, but exceeds the liveness timeout.
    options = swarm.options
    pipelined = (
        options.get("inflight_messages_max", 8) > 1
        and options.get("inflight_bytes_max", 1 << 20) > 1000
    )
    if random.random() < 0.15 and pipelined:
        faults.append(Entry.at(at_s, kinds.ResidualLatency(random.choice((0.02, 0.03)))))
    elif swarm.members > 1 and random.random() < 0.3:
        source, target = map(stores, _link(random, swarm))
        faults.append(
            Entry.at(at_s, kinds.ResidualDelay(source, 0.01, peers=target, direction="out"))
        )
    return faults
