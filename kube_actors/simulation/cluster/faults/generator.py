"""The fault generator (nemesis) of the cluster simulation. Pure.

Swarm testing (Groce et al. 2012) picks a subset of the patterns and a rate for each seed, as
constant faults hide bugs. Disks keep what was synced, and at the end only a minority of the masters
and fewer than half of the nodes are down.
"""

from collections.abc import Collection, Iterable
from random import Random
from typing import Final

from attrs import evolve, frozen

from kube_actors import faults as kinds
from kube_actors.simulation.harness import (
    DISK_PATTERNS,
    NETWORK_PATTERNS,
    PERMANENT_PATTERNS,
    PROCESS_PATTERNS,
    Pattern,
)
from kube_actors.simulation.schedule import CatalogueFault, FaultSchedule, at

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

_LINKS = ("partition", "cut", "delay", "drop", "duplicate", "reorder", "corrupt")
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
    """

    masters: int = 3
    nodes: int = 5
    faults_s: float = 30.0
    majority_losses: int = 0
    verbs: tuple[str, ...] = tuple(PATTERNS)

    @property
    def machines(self) -> tuple[str, ...]:
        """The machines that can lose power: the masters, then the nodes."""
        masters = (f"master/{n}" for n in range(1, self.masters + 1))
        return (*masters, *(f"node/node-{n}" for n in range(1, self.nodes + 1)))

    @property
    def actors(self) -> tuple[str, ...]:
        """The addresses of the actors that faults may target: the masters', then the nodes'."""
        parts = ("store", "apiserver", "controllers", "scheduler")
        masters = (f"{part}/{n}" for n in range(1, self.masters + 1) for part in parts)
        nodes = (
            f"{part}/node-{n}" for n in range(1, self.nodes + 1) for part in ("kubelet", "proxy")
        )
        return (*masters, *nodes)

    @property
    def disks(self) -> tuple[str, ...]:
        """The disks of the store's members, one a master."""
        return tuple(f"store/{n}" for n in range(1, self.masters + 1))

    @property
    def targets(self) -> Collection[str]:
        """The machines and actors that a schedule may name. A disk has its member's name."""
        return (*self.machines, *self.actors)


def draw_schedule(seed: int, shape: Shape) -> FaultSchedule:
    """Generate the schedule of a seed, from a random subset of the patterns."""
    draw = Random(f"{seed}/weather")
    known = [name for name in shape.verbs if name != "dead" and draw.random() < 0.35]
    if not known:
        known = [draw.choice([name for name in shape.verbs if name != "dead"])]
    lasting_s = draw.choice((1.0, 3.0, 8.0))
    # Limit the number of concurrent faults, or the cluster never makes progress.
    gap_s = max(0.5, lasting_s / draw.choice((0.5, 1.0, 2.0)))
    masters_only = draw.random() < 0.5
    faults: list[CatalogueFault] = []
    at_s = draw.uniform(0, gap_s)
    while at_s < shape.faults_s:
        name = draw.choice(known)
        until_s = round(min(at_s + draw.expovariate(1 / lasting_s), shape.faults_s), 3)
        targets = _targets(draw, name, shape, masters_only)
        amount = _amount(draw, name)
        begin_s = round(at_s, 3)
        end_s = max(until_s, begin_s) if PATTERNS[name].lasting else None
        faults.append(at(begin_s, PATTERNS[name].build(targets, amount), end_s))
        at_s += draw.uniform(0, 2 * gap_s)
    faults.extend(_majority_losses(draw, shape))
    if "dead" in shape.verbs:
        faults.extend(_residual(draw, shape))
    return FaultSchedule.of(one_drift_at_a_time(faults)).until(shape.faults_s)


def one_drift_at_a_time(faults: Iterable[CatalogueFault]) -> list[CatalogueFault]:
    """End each drift when the clock's next begins: their product could exceed what leases allow."""
    found = list(faults)
    latest: dict[tuple[str, ...], int] = {}
    for index, scheduled in enumerate(found):
        if isinstance(drift := scheduled.fault, kinds.ClockDrift):
            earlier = latest.get(drift.targets)
            if earlier is not None and found[earlier].entry.end_s > scheduled.at_s:
                found[earlier] = evolve(found[earlier], until_s=scheduled.at_s)
            latest[drift.targets] = index
    return found


def _majority_losses(draw: Random, shape: Shape) -> list[CatalogueFault]:
    found = []
    for turn in range(shape.majority_losses):
        share_s = shape.faults_s / shape.majority_losses
        at_s = round(turn * share_s + draw.uniform(0, share_s / 4), 3)
        until_s = round(at_s + draw.uniform(share_s / 2, share_s * 0.7), 3)
        for number in draw.sample(range(1, shape.masters + 1), shape.masters // 2 + 1):
            # One goes a little after the other.
            begin_s = round(at_s + draw.uniform(0, 1), 3)
            found.append(at(begin_s, kinds.Kill(f"master/{number}"), until_s))
    return found


def _residual(draw: Random, shape: Shape) -> list[CatalogueFault]:
    """Generate the permanent faults, which affect a minority of the masters and of the nodes."""
    found = []
    if draw.random() < 0.3:
        number = draw.randint(1, shape.masters)
        found.append(f"master/{number}")
    if shape.nodes > 2 and draw.random() < 0.3:
        found.append(f"node/node-{draw.randint(1, shape.nodes)}")
    return [at(round(draw.uniform(0, shape.faults_s), 3), kinds.Destroy(name)) for name in found]


def _targets(draw: Random, name: str, shape: Shape, masters_only: bool) -> tuple[str, ...]:
    if name.startswith("disk-"):
        return (draw.choice(shape.disks),)
    actors = shape.actors[: 4 * shape.masters] if masters_only else shape.actors
    machines = shape.machines[: shape.masters] if masters_only else shape.machines
    if name in ("crash", "pause"):
        return (draw.choice(actors),)
    if name.startswith("clock-"):
        return (draw.choice(machines),)
    if name == "kill":
        return (draw.choice((*machines, *actors)),)
    if name in _LINKS:
        # Machines more often than actors: links between machines are what breaks.
        ends = machines if draw.random() < 0.7 else actors
        first, second = draw.sample(ends, 2)
        return (first, second)
    return (draw.choice(machines if draw.random() < 0.7 else actors),)


def _amount(draw: Random, name: str) -> float:
    span = {**_AMOUNTS, **_OTHER_AMOUNTS, **_CLOCK_AMOUNTS}.get(name)
    return round(draw.uniform(*span), 3) if span else 0.0
