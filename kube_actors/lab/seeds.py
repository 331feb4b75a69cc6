"""Generates the faults of a seed, and shrinks those of a run that failed."""

from random import Random

from kube_actors.faults import Entry, Kill, Partition, Schedule
from kube_actors.lab.loader import Protocol
from kube_actors.lab.node import LabError
from kube_actors.lab.simulator import Outcome, Setup, simulate
from kube_actors.simulation import minimize


def random_schedule(seed: int, setup: Setup) -> Schedule:
    """Return the kills and partitions of a seed."""
    random = Random(f"faults {seed}")
    entries = []
    for _ in range(random.randint(2, 8)):
        targets = (f"node/{random.randint(1, setup.nodes)}",)
        fault = Kill(targets) if random.random() < 0.5 else Partition(targets)
        at_s = round(random.uniform(0, setup.duration_s), 3)
        entries.append(Entry(at_s, fault, random.choice((0.01, 0.1, 0.5, 1.0))))
    return Schedule(entries)


def shrink(
    protocol: Protocol, seed: int, schedule: Schedule, setup: Setup
) -> tuple[Schedule, Outcome]:
    """Find a small part of a schedule that violates the same invariant.

    Returns:
        The smaller schedule and its outcome.

    Raises:
        LabError: The run has no violation, or two runs of it differ.
    """
    first = simulate(protocol, seed, schedule, setup)
    if first != simulate(protocol, seed, schedule, setup):
        raise LabError(
            f"{protocol.node.__name__} is not deterministic: two runs of seed {seed} differ; "
            "use only out.random and timers, and keep no state outside the node"
        )
    if first.violation is None:
        raise LabError(f"seed {seed} has no violation to shrink")
    invariant = first.violation.invariant

    def reproduce(entries: tuple[Entry, ...]) -> Outcome | None:
        outcome = simulate(protocol, seed, Schedule(entries), setup)
        return outcome if outcome.violation and outcome.violation.invariant == invariant else None

    smallest = minimize(schedule.entries, first, reproduce)
    return Schedule(smallest.faults), smallest.failure
