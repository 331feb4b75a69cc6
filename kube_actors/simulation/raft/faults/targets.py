"""The faults that a Raft group supports, and the members and links that a fault selects. Pure."""

from collections.abc import Iterable
from itertools import combinations, permutations
from random import Random
from typing import Final

from kube_actors import faults
from kube_actors.faults import UnsupportedFault
from kube_actors.simulation.raft.network import Link
from kube_actors.simulation.raft.swarm import SwarmConfig

SUPPORTED: Final = (
    *("kill", "crash", "pause", "partition", "loss", "delay"),
    *("disk-slow", "disk-full", "disk-failure", "clock-drift"),
    *(name for name, spec in faults.CATALOGUE.items() if "raft-sim" in spec.targets),
)
"""The catalogue faults of the Raft simulation."""

LEADER: Final = ("leader",)
_SYSTEM: Final = "the Raft simulation"
_AMOUNT_MAX: Final = 10


def stores(*members: int) -> tuple[str, ...]:
    """Return the targets of a fault on these members, as one group."""
    return (",".join(f"store/{member}" for member in members),)


def resolve(
    fault: faults.Fault, swarm: SwarmConfig, leader: int, random: Random
) -> tuple[list[int], list[Link]]:
    """Return the members and the links that a fault hits; ``leader`` is 0 if there is none.

    Raises:
        UnknownTarget: A selector matches nothing.
        UnsupportedFault: The targets have no link, or the groups of a partition overlap.
    """
    if not isinstance(fault, faults.TargetedFault):
        return [], []
    groups = [_select((text,), swarm, leader, random) for text in fault.targets]
    members = list(dict.fromkeys(member for group in groups for member in group))
    if isinstance(fault, faults.Partition):
        if len(groups) == 1:
            groups.append([member for member in swarm.every_id if member not in members])
        for first, second in combinations(groups, 2):
            if shared := sorted({*first} & {*second}):
                raise UnsupportedFault(f"store/{shared[0]} is in two groups")
        return members, _between(groups, "out" if fault.one_way else "both")
    if isinstance(fault, faults.LinkFault):
        peers = _select(fault.peers, swarm, leader, random) or [*swarm.every_id]
        return members, _between([members, peers], fault.direction)
    return members, []


def check_fault(swarm: SwarmConfig, fault: faults.Fault) -> None:
    """Raise UnsupportedFault or UnknownTarget if the group could never have this fault."""
    faults.require_supported(fault, SUPPORTED, _SYSTEM)
    if getattr(fault, "jitter_s", 0.0):
        raise UnsupportedFault(f"{_SYSTEM} does not support jitter_s: use the fault jitter")
    if (amount := getattr(fault, "delay_s", getattr(fault, "rate", 0))) > _AMOUNT_MAX:
        raise UnsupportedFault(f"{_SYSTEM} takes 0 to {_AMOUNT_MAX}, not {amount:g}")
    for leader in swarm.ids:  # It is enough that the fault is possible under one of them.
        try:
            _, links = resolve(fault, swarm, leader, Random(leader))
            break
        except UnsupportedFault:
            if leader == swarm.ids[-1]:
                raise
    if isinstance(fault, faults.Loss) and not {*permutations(swarm.ids, 2)} <= {*links}:
        raise UnsupportedFault(f"{_SYSTEM} drops messages on all links: use store/*")


def _select(texts: Iterable[str], swarm: SwarmConfig, leader: int, random: Random) -> list[int]:
    """Match selectors. Only a name or ``leader`` matches a spare member."""
    numbers = {f"store/{member}": member for member in swarm.every_id}
    names: list[str] = []
    for selector in (selector for text in texts for selector in faults.parse_selectors(text)):
        if selector.text in numbers:
            names.append(selector.text)
            continue
        targets = [
            faults.Target(name, role="leader" if n == leader else "follower" if leader else "")
            for name, n in numbers.items()
            if n in swarm.ids or selector.is_name or selector.role == "leader"
        ]
        names += faults.select(selector.text, targets, random)
    return [numbers[name] for name in dict.fromkeys(names)]


def _between(groups: list[list[int]], direction: faults.Direction) -> list[Link]:
    pairs = [(a, b) for one, other in combinations(groups, 2) for a in one for b in other if a != b]
    if not pairs:
        raise UnsupportedFault("there is no link between these targets")
    back = [(b, a) for a, b in pairs]
    return list(dict.fromkeys({"out": pairs, "in": back, "both": pairs + back}[direction]))
