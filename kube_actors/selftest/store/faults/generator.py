"""The faults and maintenance operations of a store, and the schedule generator.

Pure. Swarm testing (Groce et al. 2012) picks a subset of the patterns and a rate for each seed.
"""

from collections.abc import Sequence
from random import Random
from typing import Final

from kube_actors import faults as kinds
from kube_actors.faults import Entry, Schedule
from kube_actors.selftest.harness.patterns import (
    DISK_PATTERNS,
    NETWORK_PATTERNS,
    PERMANENT_PATTERNS,
    PROCESS_PATTERNS,
    Pattern,
)
from kube_actors.selftest.store.faults.injection import CLIENTS
from kube_actors.selftest.store.swarm import SwarmConfig

NETWORK: Final = {
    **NETWORK_PATTERNS,
    "lossy-clients": Pattern(lambda _, amount: kinds.Loss((CLIENTS,), amount), 0),
}
PROCESS: Final = {**PROCESS_PATTERNS, "power-cut": Pattern.of(lambda _: kinds.Kill("store/*"), 0)}
DISKS: Final = {**DISK_PATTERNS, "disk-swapped": Pattern.of(kinds.DiskSwap, 2)}
OPERATIONS: Final = {
    "compact": Pattern(lambda _, amount: kinds.Compact(int(amount)), 0, lasting=False),
    "move-leader": Pattern.of(kinds.TransferLeader, lasting=False),
    "defragment": Pattern.of(kinds.Defragment, lasting=False),
    "save": Pattern.of(kinds.SaveSnapshot, lasting=False),
}
MEMBERSHIP: Final = {
    "add": Pattern.of(kinds.AddMember, lasting=False),
    "add-learner": Pattern.of(lambda slots: kinds.AddMember(slots, learner=True), lasting=False),
    "promote": Pattern.of(kinds.PromoteMember, lasting=False),
    "remove": Pattern.of(kinds.RemoveMember, lasting=False),
}
PATTERNS: Final = {**NETWORK, **PROCESS, **DISKS, **OPERATIONS, **MEMBERSHIP, **PERMANENT_PATTERNS}
"""Every pattern; a target is a member slot, such as ``store/1``."""

_AMOUNTS: Final = {
    "delay": (0.001, 0.8),
    "drop": (0.05, 0.5),
    "duplicate": (0.05, 0.5),
    "reorder": (0.05, 0.5),
    "corrupt": (0.02, 0.3),
    "lossy-clients": (0.02, 0.2),
    "disk-slow": (0.005, 0.5),
}


def draw_schedule(
    random: Random,
    swarm: SwarmConfig,
    patterns: Sequence[str],
    *,
    share: float = 0.4,
    turns: int = 1,
) -> Schedule:
    """Generate a schedule from a random subset of the patterns; ``turns`` multiplies the rate."""
    enabled_patterns = [name for name in patterns if random.random() < share] or [
        random.choice(patterns)
    ]
    mean_duration_s = random.choice((0.3, 1.0, 3.0))
    gap_s = max(0.15, mean_duration_s / random.choice((0.5, 1.0, 2.0))) / turns
    faults = []
    at_s = random.uniform(0, gap_s)
    while at_s < swarm.faults_s:
        faults.append(
            draw_fault(random, swarm, random.choice(enabled_patterns), at_s, mean_duration_s)
        )
        at_s += random.uniform(0, 2 * gap_s)
    if random.random() < 0.15:
        at_s = random.uniform(0, swarm.faults_s)
        faults.append(draw_fault(random, swarm, "dead", at_s, 0.0))
    return Schedule(faults)


def draw_fault(
    random: Random, swarm: SwarmConfig, name: str, at_s: float, lasting_s: float
) -> Entry:
    """Draw one fault of a pattern that begins at a time."""
    pattern = PATTERNS[name]
    slots = swarm.addresses if name in MEMBERSHIP else swarm.addresses[: swarm.members]
    targets = tuple(random.sample(slots, pattern.targets))
    at_s = round(at_s, 3)
    until_s = None
    if pattern.lasting:
        until_s = round(min(at_s + random.expovariate(1 / lasting_s), swarm.faults_s), 3)
        until_s = max(until_s, at_s)
    amount = 0.0
    if name == "compact":
        amount = float(random.choice((0, 3, 20)))
    elif name in _AMOUNTS:
        amount = round(random.uniform(*_AMOUNTS[name]), 3)
    return Entry.at(at_s, pattern.build(targets, amount), until_s)
