"""The swarm configuration of a store run: sizes, clients and limits, generated from the seed.

Limits are small so that snapshots, compactions and full queues are frequent. Faults are in the
``FaultSchedule``.
"""

from collections.abc import Mapping
from random import Random
from typing import Any

from attrs import evolve, field, frozen

PLACES_MAX = 7


@frozen(kw_only=True)
class SwarmConfig:
    """``members`` found the group, in places 1 and on; ``spare`` places behind them are empty.

    ``users`` write and read, each at a member of its own first, about every ``think_s`` seconds;
    ``holders`` keep leases, ``watchers`` watch. ``pad_bytes``: how much longer than it must be a
    value is at most. ``limits`` are ``MemberConfig``'s.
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
    def places(self) -> tuple[int, ...]:
        """The numbers of all member slots, from 1."""
        return tuple(range(1, self.members + self.spare + 1))

    @property
    def addresses(self) -> tuple[str, ...]:
        """Their addresses: what a schedule aims at."""
        return tuple(f"store/{place}" for place in self.places)


def draw_limits(random: Random) -> dict[str, Any]:
    """Draw limits, each of them as it ships in many runs, so that others go far."""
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
    """Draw a run of any kind."""
    return SwarmConfig(
        members=random.choice((3, 3, 3, 5)),
        faults_s=random.choice((4.0, 8.0)),
        users=random.choice((2, 3, 4)),
        think_s=random.choice((0.05, 0.1, 0.2)),
        pad_bytes=random.choice((0, 0, 300)),
        limits=draw_limits(random),
    )


def draw_crowded(random: Random) -> SwarmConfig:
    """Draw a store that has no room: a quota of a few values, bytes in every limit."""
    weather = evolve(draw(random), members=3, users=4, think_s=0.05, pad_bytes=700)
    room = {
        "quota_bytes": random.choice((12_000, 25_000, 50_000)),
        "request_bytes_max": 4_000,
        "snapshot_log_bytes": random.choice((2_000, 20_000)),
        "keep_log_bytes": random.choice((300, 5_000)),
        "retention_revisions": random.choice((0, 20)),
        "watchers_max": random.choice((8, 10_000)),
    }
    return evolve(weather, limits={**weather.limits, **room})


def draw_membership(random: Random) -> SwarmConfig:
    """Draw a group with spare member slots."""
    return evolve(draw(random), members=3, spare=2, faults_s=10.0, watchers=1)
