"""Translates a schedule of catalogue faults into the verbs of one simulation. Pure.

A fault keeps its catalogue meaning. If a simulation cannot honour a fault, one of its fields or one
of its selectors, the schedule is rejected with an error that names it.
"""

from collections.abc import Iterator
from itertools import combinations
from random import Random
from typing import Final

from kube_actors import faults
from kube_actors.faults import UnsupportedFault
from kube_actors.simulation.schedule import FAULTS_MAX, Fault, FaultSchedule, FaultSupport

RESTART_S: Final = 0.01
"""Seconds until a crashed member restarts, in a simulation that has no supervisor."""

_Link = tuple[str, str]
_Effect = tuple[str, tuple[str, ...], float]
"""A verb, its targets and its amount."""


def translate_schedule(
    schedule: faults.Schedule, support: FaultSupport, seed: int
) -> FaultSchedule:
    """Return the simulator schedule that injects the faults of ``schedule``.

    Args:
        schedule: Catalogue faults. Those without a duration last until ``support.end_s``.
        support: The faults and targets of the simulation, from the scenario's ``fault_support``.
        seed: Decides samples such as ``2 of store/*`` that state no seed.

    Raises:
        UnsupportedFault: An entry cannot be injected as written. The message quotes it.
    """
    random = Random(f"{seed}/selectors")
    found: list[Fault] = []
    for entry in schedule.entries:
        try:
            for fault in _translate_entry(entry, support, random):
                _reject_overlap(fault, found, support)
                found.append(fault)
            if len(found) > FAULTS_MAX:
                raise UnsupportedFault(f"the schedule affects more than {FAULTS_MAX} targets")
        except (UnsupportedFault, faults.UnknownTarget) as error:
            raise UnsupportedFault(f"{entry}: {error}") from None
    return FaultSchedule.of(found)


def _translate_entry(entry: faults.Entry, support: FaultSupport, random: Random) -> Iterator[Fault]:
    faults.require_supported(entry.fault, support.verbs, support.system)
    if round(entry.at_s + (entry.for_s or 0.0), 9) > support.end_s:
        raise UnsupportedFault(f"the faults of this run must end by {support.end_s:g} s")
    for verb, targets, amount in _effects(entry.fault, support, random):
        rule = support.rules[verb]
        low, high = rule.amount
        if not low <= amount <= high:
            raise UnsupportedFault(f"{support.system} takes {low:g} to {high:g}, not {amount:g}")
        end_s = entry.end_s if entry.fault.spec.lasting else entry.at_s + RESTART_S
        until_s = None if rule.window is False else float(min(end_s, support.end_s))
        names = tuple(name.removeprefix(support.prefix) for name in targets)
        names = (">".join(names),) if rule.of_links else names
        yield Fault(float(entry.at_s), verb, names, until_s, float(amount))


def _effects(fault: faults.Fault, support: FaultSupport, random: Random) -> list[_Effect]:
    verb = support.verbs[fault.name]
    if isinstance(fault, faults.Partition):
        return [(verb, link, 0.0) for link in _cut_links(fault, support.hosts, random)]
    if isinstance(fault, faults.RandomLinkFault):
        return [(verb, link, fault.probability) for link in _links(fault, support.hosts, random)]
    if isinstance(fault, faults.Delay):
        links = _links(fault, support.hosts, random)
        if fault.jitter_s and "link-jitter" not in support.rules:
            raise UnsupportedFault(f"{support.system} does not support jitter_s")
        jitter = [("link-jitter", link, fault.jitter_s) for link in links if fault.jitter_s]
        return [*((verb, link, fault.delay_s) for link in links), *jitter]
    assert isinstance(fault, faults.TargetedFault)
    names = {"disk": support.disks, "clock": support.hosts}.get(fault.spec.group, support.processes)
    amount = 0.0
    if isinstance(fault, faults.DiskSlow):
        amount = fault.delay_s
    elif isinstance(fault, faults.ClockDrift):
        amount = fault.rate
    elif isinstance(fault, faults.Crash):
        # Where the verb's amount is the share of unsynced writes that survive, a crash keeps all.
        amount = support.rules[verb].amount[1]
    return [(verb, (name,), amount) for name in _select(fault.targets, names, random)]


def _select(texts: tuple[str, ...], names: tuple[str, ...], random: Random) -> tuple[str, ...]:
    for selector in (each for text in texts for each in faults.parse_selectors(text)):
        if selector.role:
            raise UnsupportedFault(
                f"a simulation selects targets before it starts, so {selector.text!r} is not "
                f"known yet: choose from {', '.join(names)}"
            )
    return faults.select(texts, [faults.Target(name) for name in names], random)


def _links(fault: faults.LinkFault, hosts: tuple[str, ...], random: Random) -> list[_Link]:
    targets = _select(fault.targets, hosts, random)
    peers = _select(fault.peers, hosts, random) if fault.peers else hosts
    return _between([targets, peers], fault.direction)


def _cut_links(fault: faults.Partition, hosts: tuple[str, ...], random: Random) -> list[_Link]:
    groups = [_select((text,), hosts, random) for text in fault.targets]
    if len(groups) == 1:
        groups.append(tuple(name for name in hosts if name not in groups[0]))
    for first, second in combinations(groups, 2):
        if shared := sorted({*first} & {*second}):
            raise UnsupportedFault(f"{shared[0]} is in two groups")
    return _between(groups, "out" if fault.one_way else "both")


def _between(groups: list[tuple[str, ...]], direction: faults.Direction) -> list[_Link]:
    pairs = [(a, b) for one, other in combinations(groups, 2) for a in one for b in other if a != b]
    if not pairs:
        raise UnsupportedFault("there is no link between these targets")
    back = [(b, a) for a, b in pairs]
    return list(dict.fromkeys({"out": pairs, "in": back, "both": pairs + back}[direction]))


def _reject_overlap(fault: Fault, earlier: list[Fault], support: FaultSupport) -> None:
    """Reject a fault that would replace an active one instead of adding to it."""
    if fault.verb not in support.exclusive:
        return
    for other in earlier:
        is_active = other.until_s is not None and other.until_s > fault.at_s
        if is_active and (other.verb, other.targets) == (fault.verb, fault.targets):
            raise UnsupportedFault(
                f"{support.system} cannot combine it with the fault that begins at "
                f"{other.at_s:g} s on the same target: end that one first"
            )
