"""The released ``translate_schedule``, for scenarios that take only verbs. No built-in one does.

A fault keeps its catalogue meaning. If the simulation cannot honour a fault, one of its fields or
one of its selectors, the schedule is rejected with an error that names it.
"""

from collections.abc import Iterator, Mapping
from itertools import combinations, permutations
from random import Random
from typing import Final

from attrs import evolve, frozen

from kube_actors import faults
from kube_actors._compat.schedules import Fault, VerbRule
from kube_actors.faults import UnsupportedFault

FAULTS_MAX: Final = 10_000
RESTART_S: Final = 0.01
"""Seconds until a crashed member restarts, in a simulation that has no supervisor."""

_AT_LEADER: Final[dict[faults.Fault, str]] = {
    faults.Partition(("leader",)): "isolate-leader",
    faults.Partition(("leader",), one_way=True): "mute-leader",
    faults.Delay(("leader",), 0.0, direction="in"): "clog-leader",
}
"""The faults whose target is found only when they begin, and their verbs."""

_Link = tuple[str, str]
_Effect = tuple[str, tuple[str, ...], float]
"""A verb, its targets and its amount."""


@frozen
class FaultSupport:
    """How ``translate_schedule`` turns catalogue faults into the verbs of one run.

    Attributes:
        system: The simulation's name in error messages.
        verbs: The verb that injects each supported catalogue fault.
        rules: The rule of each verb.
        end_s: The time at which all faults are healed.
        hosts: The targets.
        exclusive: The verbs of which only one can be active on a target.
        prefix: The start of a target's name that the verbs leave out.
        spares: The members that may be added; globs do not match them.
    """

    system: str
    verbs: Mapping[str, str]
    rules: Mapping[str, VerbRule]
    end_s: float
    hosts: tuple[str, ...]
    exclusive: tuple[str, ...] = ()
    prefix: str = ""
    spares: tuple[str, ...] = ()


def translate_schedule(
    schedule: faults.Schedule, support: FaultSupport, seed: int
) -> faults.Schedule:
    """Return the simulator schedule that injects the faults of ``schedule``.

    Args:
        schedule: Catalogue faults. Those without a duration last until ``support.end_s``.
        support: The faults and targets of the simulation.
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
    return faults.Schedule(fault.entry for fault in found)


def _translate_entry(entry: faults.Entry, support: FaultSupport, random: Random) -> Iterator[Fault]:
    faults.require_supported(entry.fault, support.verbs, support.system)
    if round(entry.at_s + (entry.for_s or 0.0), 9) > support.end_s:
        raise UnsupportedFault(f"the faults of this run must end by {support.end_s:g} s")
    for verb, targets, amount in _effects(entry.fault, support, random):
        rule = support.rules[verb]
        low, high = rule.amount
        if len(targets) > 2 and len(targets) > rule.targets[1]:
            raise UnsupportedFault(f"{support.system} takes up to {rule.targets[1]} targets")
        if not low <= amount <= high:
            raise UnsupportedFault(f"{support.system} takes {low:g} to {high:g}, not {amount:g}")
        end_s = entry.end_s if entry.fault.spec.lasting else entry.at_s + RESTART_S
        if isinstance(entry.fault, faults.Destroy):
            end_s = support.end_s
        until_s = None if rule.window is False else float(min(end_s, support.end_s))
        names = tuple(name.removeprefix(support.prefix) for name in targets)
        names = (">".join(names),) if rule.of_links else names
        yield Fault(float(entry.at_s), verb, names, until_s, float(amount))


def _effects(fault: faults.Fault, support: FaultSupport, random: Random) -> list[_Effect]:
    verb = support.verbs[fault.name]
    numbers = (each.name for each in fault.spec.fields if each.type in ("number", "integer"))
    amount = next((getattr(fault, name) for name in numbers), 0.0)
    if getattr(fault, "jitter_s", 0.0):
        raise UnsupportedFault(f"{support.system} does not support jitter_s")
    if at_leader := _AT_LEADER.get(
        evolve(fault, delay_s=0.0) if isinstance(fault, faults.Delay) else fault
    ):
        return [(at_leader, (), amount)]
    if isinstance(fault, faults.Partition):
        return [(verb, link, 0.0) for link in _cut_links(fault, support, random)]
    if isinstance(fault, faults.Loss):
        if not {*permutations(support.hosts, 2)} <= {*_links(fault, support, random)}:
            raise UnsupportedFault(f"{support.system} drops messages on all links: use store/*")
        return [(verb, (), amount)]
    if isinstance(fault, faults.LinkFault):
        return [(verb, link, amount) for link in _links(fault, support, random)]
    if not isinstance(fault, faults.TargetedFault):
        return [(verb, (), amount)]
    names = _select(fault.targets, support, random)
    verbs = [verb]
    match fault:
        case faults.JointChange():
            return [(verb, names, amount)]
        case faults.Crash():
            amount = 1.0  # The share of unsynced writes that survive.
        case faults.MisdirectedWrite():
            amount = 0.5  # Where in the log the write lands.
        case faults.CrashInWrite(torn=True):
            verbs = ["torn"]
        case faults.AddMember(learner=True):
            verbs = ["add-learner"]
        case faults.Destroy():
            verbs = ["crash", verb]  # The verb takes effect only when the other faults end.
    return [(each, (name,), amount) for name in names for each in verbs]


def _select(texts: tuple[str, ...], support: FaultSupport, random: Random) -> tuple[str, ...]:
    found: dict[str, None] = {}
    for selector in (each for text in texts for each in faults.parse_selectors(text)):
        if selector.role:
            raise UnsupportedFault(
                f"{support.system} selects targets before it starts, so {selector.text!r} is not "
                f"known yet: choose from {', '.join(support.hosts)}"
            )
        names = (*support.hosts, *(support.spares if selector.is_name else ()))
        targets = [faults.Target(name) for name in names]
        found.update(dict.fromkeys(faults.select(selector.text, targets, random)))
    return tuple(found)


def _links(fault: faults.LinkFault, support: FaultSupport, random: Random) -> list[_Link]:
    targets = _select(fault.targets, support, random)
    peers = _select(fault.peers, support, random) or (*support.hosts, *support.spares)
    return _between([targets, peers], fault.direction)


def _cut_links(fault: faults.Partition, support: FaultSupport, random: Random) -> list[_Link]:
    groups = [_select((text,), support, random) for text in fault.targets]
    if len(groups) == 1:
        groups.append(tuple(n for n in (*support.hosts, *support.spares) if n not in groups[0]))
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
