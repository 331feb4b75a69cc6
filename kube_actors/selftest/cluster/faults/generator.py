"""The fault generator (nemesis) of the cluster simulation. Pure.

Swarm testing (Groce et al. 2012) picks a subset of the patterns and a rate for each seed, as
constant faults hide bugs. Disks keep what was synced, and at the end only a minority of the masters
and fewer than half of the nodes are down.
"""

from collections.abc import Collection, Iterable
from random import Random
from typing import Final

from attrs import frozen

from kube_actors import faults as kinds
from kube_actors.faults import Entry, Schedule
from kube_actors.selftest.harness.commands import draw_commands
from kube_actors.selftest.harness.patterns import (
    DISK_PATTERNS,
    NETWORK_PATTERNS,
    PERMANENT_PATTERNS,
    PROCESS_PATTERNS,
    Pattern,
)

PATTERNS: Final = {
    **PROCESS_PATTERNS,
    **NETWORK_PATTERNS,
    "isolate": Pattern.of(kinds.Isolate),
    **DISK_PATTERNS,
    "clock-ahead": Pattern(kinds.ClockReset),
    "clock-behind": Pattern(lambda names, amount: kinds.ClockReset(names, -amount)),
    "clock-drift": Pattern(lambda names, rate: kinds.ClockDrift(names, rate, keep_offset=True)),
    **PERMANENT_PATTERNS,
}
"""Every pattern. Disks are named ``store/N``, machines ``master/N`` and ``node/node-N``."""

_LINK_PATTERNS = ("partition", "cut", "delay", "drop", "duplicate", "reorder", "corrupt")
_AMOUNTS = {"delay": (0.01, 1.5), "drop": (0.05, 0.5), "duplicate": (0.05, 0.5)}
_OTHER_AMOUNTS = {"reorder": (0.05, 0.5), "corrupt": (0.02, 0.3), "disk-slow": (0.02, 1.0)}
_CLOCK_AMOUNTS = {
    "clock-behind": (1.0, 20.0),
    "clock-ahead": (1.0, 20.0),
    "clock-drift": (0.8, 1.25),
}
"""A lease of 3 s that is renewed within 2 s allows clocks to differ by half, as Kubernetes' do."""


@frozen
class Shape:
    """The cluster size, duration and patterns (``verbs``) for which a schedule is generated.

    ``majority_losses`` is how often a majority of the masters is powered off for a while.
    ``administered`` adds the commands of an impatient administrator.
    """

    masters: int = 3
    nodes: int = 5
    faults_s: float = 30.0
    majority_losses: int = 0
    verbs: tuple[str, ...] = tuple(PATTERNS)
    administered: bool = False

    @property
    def machines(self) -> tuple[str, ...]:
        """The machines that can lose power: the masters, then the nodes."""
        masters = (f"master/{number}" for number in range(1, self.masters + 1))
        return (*masters, *(f"node/node-{number}" for number in range(1, self.nodes + 1)))

    @property
    def actors(self) -> tuple[str, ...]:
        """The addresses of the actors that faults may target: the masters', then the nodes'."""
        components = ("store", "apiserver", "controllers", "scheduler")
        masters = (
            f"{component}/{number}"
            for number in range(1, self.masters + 1)
            for component in components
        )
        nodes = (
            f"{component}/node-{number}"
            for number in range(1, self.nodes + 1)
            for component in ("kubelet", "proxy")
        )
        return (*masters, *nodes)

    @property
    def disks(self) -> tuple[str, ...]:
        """The disks of the store's members, one per master."""
        return tuple(f"store/{number}" for number in range(1, self.masters + 1))

    @property
    def targets(self) -> Collection[str]:
        """The machines and actors that a schedule may name. A disk has its member's name."""
        return (*self.machines, *self.actors)


def draw_schedule(seed: int, shape: Shape) -> Schedule:
    """Generate the schedule of a seed, from a random subset of the patterns."""
    random = Random(f"{seed}/weather")
    enabled_patterns = [name for name in shape.verbs if name != "dead" and random.random() < 0.35]
    if not enabled_patterns:
        enabled_patterns = [random.choice([name for name in shape.verbs if name != "dead"])]
    mean_duration_s = random.choice((1.0, 3.0, 8.0))
    # Limit the number of concurrent faults, or the cluster never makes progress.
    gap_s = max(0.5, mean_duration_s / random.choice((0.5, 1.0, 2.0)))
    masters_only = random.random() < 0.5
    faults: list[Entry] = []
    at_s = random.uniform(0, gap_s)
    while at_s < shape.faults_s:
        name = random.choice(enabled_patterns)
        until_s = round(min(at_s + random.expovariate(1 / mean_duration_s), shape.faults_s), 3)
        targets = _choose_targets(random, name, shape, masters_only)
        amount = _choose_amount(random, name)
        begin_s = round(at_s, 3)
        end_s = max(until_s, begin_s) if PATTERNS[name].lasting else None
        faults.append(Entry.at(begin_s, PATTERNS[name].build(targets, amount), end_s))
        at_s += random.uniform(0, 2 * gap_s)
    faults.extend(_majority_losses(random, shape))
    if "dead" in shape.verbs:
        faults.extend(_permanent_faults(random, shape))
    if shape.administered:
        faults += draw_commands(
            random, shape.masters, shape.masters, shape.faults_s, shape.faults_s
        )
    return Schedule(one_drift_at_a_time(faults)).until(shape.faults_s)


def one_drift_at_a_time(faults: Iterable[Entry]) -> list[Entry]:
    """End each clock drift when the next drift of the same clock begins.

    The rates of overlapping drifts multiply, and could exceed what leases tolerate.
    """
    trimmed = list(faults)
    latest_index: dict[tuple[str, ...], int] = {}
    for index, scheduled in enumerate(trimmed):
        drift = scheduled.fault
        if isinstance(drift, kinds.ClockDrift):
            earlier = latest_index.get(drift.targets)
            if earlier is not None and trimmed[earlier].end_s > scheduled.at_s:
                trimmed[earlier] = trimmed[earlier].ending(scheduled.at_s)
            latest_index[drift.targets] = index
    return trimmed


def _majority_losses(random: Random, shape: Shape) -> list[Entry]:
    """Generate outages that each kill a bare majority of the masters and restart them together.

    The fault phase is divided into equal periods, with one outage in each.
    """
    faults = []
    for outage in range(shape.majority_losses):
        period_s = shape.faults_s / shape.majority_losses
        at_s = round(outage * period_s + random.uniform(0, period_s / 4), 3)
        until_s = round(at_s + random.uniform(period_s / 2, period_s * 0.7), 3)
        for number in random.sample(range(1, shape.masters + 1), shape.masters // 2 + 1):
            # Stagger the kills.
            begin_s = round(at_s + random.uniform(0, 1), 3)
            faults.append(Entry.at(begin_s, kinds.Kill(f"master/{number}"), until_s))
    return faults


def _permanent_faults(random: Random, shape: Shape) -> list[Entry]:
    """Generate the permanent faults, which affect a minority of the masters and of the nodes."""
    machines = []
    if random.random() < 0.3:
        number = random.randint(1, shape.masters)
        machines.append(f"master/{number}")
    if shape.nodes > 2 and random.random() < 0.3:
        machines.append(f"node/node-{random.randint(1, shape.nodes)}")
    return [
        Entry.at(round(random.uniform(0, shape.faults_s), 3), kinds.Destroy(name))
        for name in machines
    ]


def _choose_targets(random: Random, name: str, shape: Shape, masters_only: bool) -> tuple[str, ...]:
    """Draw the targets of pattern ``name``: two ends of a link, or one disk, actor or machine."""
    if name.startswith("disk-"):
        return (random.choice(shape.disks),)
    actors_per_master = 4
    actors = shape.actors[: actors_per_master * shape.masters] if masters_only else shape.actors
    machines = shape.machines[: shape.masters] if masters_only else shape.machines
    if name in ("crash", "pause"):
        return (random.choice(actors),)
    if name.startswith("clock-"):
        return (random.choice(machines),)
    if name == "kill":
        return (random.choice((*machines, *actors)),)
    if name in _LINK_PATTERNS:
        # Machines more often than actors: links between machines are what breaks.
        endpoints = machines if random.random() < 0.7 else actors
        first, second = random.sample(endpoints, 2)
        return (first, second)
    return (random.choice(machines if random.random() < 0.7 else actors),)


def _choose_amount(random: Random, name: str) -> float:
    bounds = {**_AMOUNTS, **_OTHER_AMOUNTS, **_CLOCK_AMOUNTS}.get(name)
    return round(random.uniform(*bounds), 3) if bounds else 0.0
