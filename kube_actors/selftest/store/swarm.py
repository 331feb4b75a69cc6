"""The swarm configuration of a store run: sizes, clients and limits, generated from the seed.

Limits are small so that snapshots, compactions and full queues are frequent. Faults are in the
``Schedule``.
"""

from collections.abc import Mapping
from random import Random
from typing import Any

from attrs import evolve, field, frozen

from kube_actors.selftest.harness.administrator import COMMAND_S

_LONG_SHARE = 0.04
"""The share of runs whose outages outlast a command's time limit. They cost several others."""


@frozen(kw_only=True)
class SwarmConfig:
    """The sizes, clients and limits of one run.

    The ``members`` initial members are in slots 1 and up, followed by ``spare`` empty slots.
    ``users`` clients write and read about every ``think_s`` seconds, ``holders`` keep leases and
    ``watchers`` watch. A value has up to ``pad_bytes`` of padding. ``limits`` are arguments of
    ``MemberConfig``.
    """

    members: int = 3
    spare: int = 0
    faults_s: float = 8.0
    users: int = 3
    holders: int = 1
    watchers: int = 2
    think_s: float = 0.1
    pad_bytes: int = 0
    limits: Mapping[str, Any] = field(factory=dict)

    @property
    def slots(self) -> tuple[int, ...]:
        """The numbers of all member slots, from 1."""
        return tuple(range(1, self.members + self.spare + 1))

    @property
    def addresses(self) -> tuple[str, ...]:
        """The addresses of all slots, which are the targets of a schedule."""
        return tuple(f"store/{slot}" for slot in self.slots)


def draw_limits(random: Random) -> dict[str, Any]:
    """Generate limits. Each keeps its default in many runs, so that it does not mask others."""
    choices: dict[str, tuple[Any, ...]] = {
        "snapshot_entries": (8, 30, 100, 10_000),
        "snapshot_log_bytes": (2_000, 64 << 20, 64 << 20),
        "keep_entries": (0, 3, 30, 1_000),
        "keep_log_bytes": (300, 16 << 20, 16 << 20),
        "snapshot_chunk_bytes": (200, 4_000, 256 << 10),
        "lease_checkpoint_s": (0.5, 2.0, 300.0),
        "commit_notice_s": (0.0, 0.003, 0.02),
        "batch_requests_max": (1, 4, 512),
        "batch_bytes_max": (200, 1 << 20),
        "pending_max": (1, 4096, 4096),
        "promote_lag_max": (5, 1000),
        "corrupt_check_ticks": (20, 100, 12_000),
        "progress_ticks": (5, 100),
        "request_timeout_ticks": (30, 100),
        "retention_revisions": (0, 0, 0, 40),
        "heartbeat_ticks": (1, 2),
    }
    return {name: random.choice(values) for name, values in choices.items()}


def draw(random: Random) -> SwarmConfig:
    """Generate a general configuration."""
    return SwarmConfig(
        members=random.choice((3, 3, 3, 5)),
        faults_s=random.choice((4.0, 8.0)),
        users=random.choice((2, 3, 4)),
        think_s=random.choice((0.05, 0.1, 0.2)),
        pad_bytes=random.choice((0, 0, 300)),
        limits=draw_limits(random),
    )


def draw_crowded(random: Random) -> SwarmConfig:
    """Generate a store with a quota of a few values and small byte limits."""
    swarm = evolve(draw(random), members=3, users=4, think_s=0.05, pad_bytes=700)
    size_limits = {
        "quota_bytes": random.choice((12_000, 25_000, 50_000)),
        "request_bytes_max": 4_000,
        "snapshot_log_bytes": random.choice((2_000, 20_000)),
        "keep_log_bytes": random.choice((300, 5_000)),
        "retention_revisions": random.choice((0, 20)),
        "watchers_max": random.choice((8, 10_000)),
    }
    return evolve(swarm, limits={**swarm.limits, **size_limits})


def draw_administered(random: Random) -> SwarmConfig:
    """Draw a group with spare member slots and a light workload."""
    members = random.choice((3, 3, 5))
    swarm = evolve(draw(random), members=members, spare=2, users=2, watchers=1, think_s=0.2)
    if random.random() < _LONG_SHARE:
        return evolve(swarm, members=3, spare=0, faults_s=COMMAND_S + 10, think_s=3.0, holders=0)
    return swarm


def draw_membership(random: Random) -> SwarmConfig:
    """Draw a group with spare member slots."""
    return evolve(draw(random), members=3, spare=2, faults_s=10.0, watchers=1)
