"""The swarm configuration of a Raft run: sizes, speeds and options, generated from the seed.

It stays the same throughout a run and while a failure is shrunk. Faults are in the
``Schedule``.
"""

from collections.abc import Mapping
from random import Random
from typing import Any

from attrs import evolve, field, frozen

from kube_actors.raft import MAJORITY, QuorumSystem, ReadOnly
from kube_actors.selftest.raft.registers import ALL_SESSIONS

TICK_US = 10_000
FAULTS_S = 3.0


@frozen(kw_only=True)
class SwarmConfig:
    """The randomized parameters of one Raft run (swarm testing): sizes, delays and options.

    Attributes:
        spare: The number of extra members, with empty disks, that are not in the group at first.
        loss: The probability that a message is lost.
        duplicate: The probability that a message is duplicated.
        aligned: Whether all clocks tick at the same moments.
        ready_max: How many writes a member may have in flight.
        atomic_frames: Whether a Ready reaches the disk as a whole, as in the store, or in parts.
        chunk_bytes: The size of snapshot chunks; with 0, a snapshot is one message.
        timeout_us: How many microseconds a client waits for a response. It retries after a quarter
            of that.
        wander: The probability that a client sends a request to a random member.
        sessions: Whether duplicate requests are detected by the sessions of ``kube_actors.raft``.
        sessions_max: How many sessions are remembered.
        segment_frames: The number of records per log file; see ``WriteAheadLog``.
        rebuild: Whether a member whose disk is lost is replaced by a spare one.
        keeps_time: Whether a paused member first catches up on its missed ticks when it resumes,
            as lease reads require.
        slow: The member whose clock is as slow as ``drift`` allows, while all others are as fast.
    """

    members: int
    spare: int = 0
    loss: float = 0.0
    duplicate: float = 0.0
    delay_us: tuple[int, int] = (500, 3_000)
    disk_us: tuple[int, int] = (100, 1_000)
    drift: float = 0.0
    aligned: bool = False
    ready_max: int = 1
    atomic_frames: bool = True
    snapshot_every: int = 1_000_000
    chunk_bytes: int = 0
    inbox_max: int = 4096
    clients: int = 5
    operations: int = 200
    think_us: int = 20_000
    timeout_us: int = 600_000
    keys: int = 4
    wander: float = 0.2
    sessions: bool = False
    sessions_max: int = ALL_SESSIONS
    segment_frames: int = 0
    read_share: float = 0.3
    cas_share: float = 0.2
    faults_s: float = FAULTS_S
    rebuild: bool = False
    keeps_time: bool = False
    slow: int = 0
    options: Mapping[str, Any] = field(factory=dict)

    @property
    def ids(self) -> tuple[int, ...]:
        """The IDs of the initial members, from 1."""
        return tuple(range(1, self.members + 1))

    @property
    def every_id(self) -> tuple[int, ...]:
        """The IDs of the initial members, then those of the spares."""
        return tuple(range(1, self.members + self.spare + 1))

    @property
    def election_ticks(self) -> int:
        """The least ticks without a leader before an election; 10 unless ``options`` say else."""
        return int(self.options.get("election_ticks", 10))

    @property
    def quorum(self) -> QuorumSystem:
        """The quorum system; a majority unless ``options`` say else."""
        system: QuorumSystem = self.options.get("quorum", MAJORITY)
        return system

    @property
    def quiet(self) -> bool:
        """True if a partitioned member cannot disrupt the others indefinitely."""
        return bool(self.options.get("pre_vote", True) and self.options.get("check_quorum", True))


def draw_options(random: Random, *, quiet: bool = False) -> dict[str, Any]:
    """Draw the options of Raft; ``quiet`` keeps pre-vote and check-quorum on."""
    options: dict[str, Any] = {
        "pre_vote": quiet or random.random() < 0.7,
        "check_quorum": quiet or random.random() < 0.7,
        "heartbeat_ticks": random.choice((1, 2, 3)),
    }
    if random.random() < 0.5:
        options["message_bytes_max"] = random.choice((1, 60, 200))
        options["inflight_messages_max"] = random.choice((1, 2, 8))
        options["inflight_bytes_max"] = random.choice((1, 200, 64 << 20))
        options["promote_lag_max"] = random.choice((1, 1000))
        options["snapshot_resend_ticks"] = random.choice((0, 15))
        options["committed_bytes_max"] = random.choice((1, 100))
        options["uncommitted_bytes_max"] = random.choice((200, 2000))
    if random.random() < 0.2:
        options["forward_proposals"] = False
    return options


def draw(random: Random, members: int) -> SwarmConfig:
    """Generate a general configuration. Each hazard is often absent, lest it mask the others."""
    clients = random.choice((2, 5, 10))
    operations = random.choice((50, 150, 250))
    # Requests last for a third of the time of faults, or for most of it.
    think_us = int(random.choice((0.6, 1.6)) * FAULTS_S * 1e6 * clients / operations)
    return SwarmConfig(
        members=members,
        loss=random.choice((0.0, 0.0, 0.02, 0.1)),
        duplicate=random.choice((0.0, 0.05)),
        delay_us=(200, random.choice((500, 5_000, 30_000))),
        disk_us=(50, random.choice((200, 5_000, 30_000))),
        drift=random.choice((0.0, 0.05, 0.3)),
        aligned=random.random() < 0.35,
        ready_max=random.choice((1, 2, 8)),
        atomic_frames=random.random() < 0.5,
        snapshot_every=random.choice((1, 5, 30, 1_000_000)),
        inbox_max=random.choice((4096, 4096, 32)),
        clients=clients,
        operations=operations,
        think_us=think_us,
        keys=random.choice((1, 3, 10)),
        read_share=random.choice((0.1, 0.4)),
        cas_share=random.choice((0.0, 0.3)),
        options=draw_options(random),
        chunk_bytes=random.choice((0, 16, 100)),
        segment_frames=random.choice((0, 1, 4)),
        sessions=random.random() < 0.4,
        sessions_max=random.choice((2, 4, ALL_SESSIONS)),
    )


def draw_membership(random: Random) -> SwarmConfig:
    """Draw a run in which members come and go."""
    swarm = draw(random, random.choice((1, 2, 3, 3, 4, 5)))
    # Without these, removed members that never learn of it would disrupt the others forever.
    options = draw_options(random, quiet=True)
    return evolve(swarm, spare=3, rebuild=True, options=options)


def draw_reads(random: Random) -> SwarmConfig:
    """Generate a read-heavy configuration, usually with lease reads and tolerable clock drift."""
    options = draw_options(random)
    swarm = evolve(
        draw(random, random.choice((3, 3, 5))),
        read_share=random.choice((0.4, 0.7)),
        # Enough requests that one is sent every few milliseconds until the faults stop.
        think_us=50_000,
        timeout_us=120_000,
        clients=10,
        operations=random.choice((400, 600)),
        faults_s=2.0,
        wander=0.5,
        delay_us=(200, random.choice((500, 2_000, 10_000))),
        disk_us=(50, random.choice((200, 1_000, 5_000))),
    )
    if random.random() < 0.25:
        return evolve(swarm, options=options)
    # Within an election timeout of so many ticks, drift makes two clocks differ by less than this.
    ticks, drift, lease_drift = random.choice(
        ((10, 0.04, 1), (10, 0.1, 3), (20, 0.2, 6), (20, 0.2, 6))
    )
    options |= {"check_quorum": True, "read_only": ReadOnly.LEASE, "lease_drift": lease_drift}
    options["election_ticks"] = ticks
    swarm = evolve(swarm, drift=drift, aligned=False, keeps_time=True, options=options)
    return evolve(swarm, slow=random.choice((0, *swarm.ids)))


def draw_joint(random: Random) -> SwarmConfig:
    """Generate a configuration for joint consensus: three members, two spares and many reads.

    Without lease reads, check-quorum is off in half of the runs. The leader then never steps down,
    so only its reads and commits can reveal a wrong quorum.
    """
    swarm = evolve(draw_reads(random), members=3, spare=2, wander=0.6)
    if swarm.options.get("read_only") is ReadOnly.LEASE:
        return evolve(swarm, slow=random.choice((1, 2, 3)))
    check_quorum = random.random() < 0.5
    return evolve(swarm, options={**swarm.options, "pre_vote": True, "check_quorum": check_quorum})


def draw_sequences(random: Random) -> SwarmConfig:
    """Generate a group with spares and many writes in flight, as most fault sequences need."""
    return evolve(
        draw(random, random.choice((3, 5, 5))),
        spare=2,
        rebuild=True,
        ready_max=random.choice((8, 64)),
        wander=0.6,
        delay_us=(200, random.choice((500, 3_000))),
        disk_us=(50, random.choice((200, 2_000))),
        options=draw_options(random, quiet=True),
    )


def draw_crossing(random: Random) -> SwarmConfig:
    """Generate four members on a slow network, so that membership changes can overlap."""
    return SwarmConfig(
        members=4,
        delay_us=(10_000, random.choice((20_000, 30_000))),
        disk_us=(50, 500),
        operations=10,
        think_us=100_000,
        options={"pre_vote": random.random() < 0.7},
    )


def draw_bench(random: Random) -> SwarmConfig:
    """The benchmark's run: five members, 2 % loss and duplication, 300 operations."""
    return SwarmConfig(
        members=5,
        loss=0.02,
        duplicate=0.02,
        delay_us=(500, 5_000),
        disk_us=(1_000, 8_000),
        clients=30,
        operations=300,
        think_us=10_000,
        keys=5,
        faults_s=1.2,
        options={"heartbeat_ticks": 3},
    )
