"""The targets of a Raft group's faults, and the check of a fault before the run. Pure."""

from itertools import combinations
from random import Random
from typing import Final

from kube_actors import faults
from kube_actors.faults import UnsupportedFault
from kube_actors.selftest.raft.swarm import SwarmConfig
from kube_actors.simulation.protocol import Targets

LEADER: Final = ("leader",)
_AMOUNT_MAX: Final = 10


def stores(*members: int) -> tuple[str, ...]:
    """Return the targets of a fault on these members, as one group."""
    return (",".join(f"store/{member}" for member in members),)


def check_fault(swarm: SwarmConfig, fault: faults.Fault) -> None:
    """Raise UnsupportedFault or UnknownTarget if the group could never have this fault."""
    faults.require_system(fault, "raft-sim")
    amount = getattr(fault, "delay_s", getattr(fault, "rate", 0))
    if amount > _AMOUNT_MAX:
        raise UnsupportedFault(f"the Raft simulation takes 0 to {_AMOUNT_MAX}, not {amount:g}")
    for leader in swarm.ids:  # It is enough that the fault is possible under one of them.
        try:
            _check_targets(fault, swarm, leader)
            break
        except UnsupportedFault:
            if leader == swarm.ids[-1]:
                raise


def _check_targets(fault: faults.Fault, swarm: SwarmConfig, leader: int) -> None:
    """Raise UnsupportedFault if a partition's groups overlap or a network fault has no link.

    Selectors are resolved as if ``leader`` were the leader.
    """
    targets, random = targets_of(swarm), Random(leader)
    if isinstance(fault, faults.Partition):
        groups = [targets.select(text, leader, random) for text in fault.targets]
        for first, second in combinations(groups, 2):
            if shared := sorted({*first} & {*second}):
                raise UnsupportedFault(f"store/{shared[0]} is in two groups")
    links = targets.resolve(faults.Entry(0, fault), leader, random).links
    if isinstance(fault, faults.Partition | faults.LinkFault) and not links:
        raise UnsupportedFault("there is no link between these targets")


def targets_of(swarm: SwarmConfig) -> Targets:
    """Name the members and the spares of a group."""
    return Targets(("store",), swarm.ids, swarm.every_id[swarm.members :])
