"""Converts schedule files of JSON lines, which earlier releases wrote, to faults of the catalogue.

Such a file has one JSON object per line, whose ``verb`` names a fault of one simulation. Most verbs
are the names of that simulation's patterns, which build their faults.
"""

from collections.abc import Collection, Iterator, Mapping
from itertools import permutations
from typing import Final, NamedTuple

from attrs import frozen

from kube_actors import faults
from kube_actors.faults import ENTRIES_MAX, Entry, Schedule
from kube_actors.selftest.cluster import ClusterScenario
from kube_actors.selftest.cluster import faults as cluster
from kube_actors.selftest.harness.patterns import Pattern
from kube_actors.selftest.raft import faults as raft
from kube_actors.selftest.raft.scenarios import RaftScenario
from kube_actors.selftest.raft.swarm import SwarmConfig
from kube_actors.selftest.scenario import Scenario
from kube_actors.selftest.schedule import ScheduleError
from kube_actors.selftest.store import StoreScenario
from kube_actors.selftest.store import faults as store
from kube_actors.serialization import Malformed, StrictConverter, parse_json

_FORMAT: Final = 1
_CONVERTER: Final = StrictConverter(omit_defaults=True, units=True)


@frozen
class _Verb:
    """One line. ``amount`` is a probability, a number of seconds or a count, as the verb says."""

    at_s: float
    verb: str
    targets: tuple[str, ...] = ()
    until_s: float | None = None
    amount: float = 0.0


class Rule(NamedTuple):
    """What a verb takes.

    Attributes:
        targets: The least and the greatest number of targets.
        lasts: Whether ``until_s`` is required (True), forbidden (False) or optional (None).
        amount: The least and the greatest amount.
        of_links: Whether its targets are links, such as ``1>2``, instead of members.
    """

    targets: tuple[int, int]
    lasts: bool | None
    amount: tuple[float, float] = (0, 0)
    of_links: bool = False


def _by_verb(rules: Mapping[str, Rule]) -> dict[str, Rule]:
    return {verb: rule for verbs, rule in rules.items() for verb in verbs.split()}


_NONE, _ONE, _TWO, _MANY = (0, 0), (1, 1), (2, 2), (1, 8)
_SHARED: Final = {
    "partition cut": Rule(_TWO, True),
    "delay": Rule(_TWO, True, (0, 10)),
    "drop duplicate reorder corrupt": Rule(_TWO, True, (0, 1)),
    "isolate kill pause disk-full disk-fail disk-rot disk-misdirected disk-lost": Rule(_ONE, True),
    "disk-slow": Rule(_ONE, True, (0, 10)),
    "crash dead": Rule(_ONE, False),
}
STORE_RULES: Final = _by_verb(
    {
        **_SHARED,
        "lossy-clients": Rule(_NONE, True, (0, 1)),
        "power-cut": Rule(_NONE, True),
        "disk-swapped": Rule(_TWO, True),
        "compact": Rule(_NONE, False, (0, 1e6)),
        "move-leader defragment save add add-learner promote remove": Rule(_ONE, False),
    }
)
CLUSTER_RULES: Final = _by_verb(
    {
        **_SHARED,
        "clock-ahead clock-behind": Rule(_ONE, True, (0, 3600)),
        "clock-drift": Rule(_ONE, True, (0.5, 2)),
    }
)
RAFT_RULES: Final = _by_verb(
    {
        "partition cut-inward cut-outward": Rule(_MANY, None),
        "isolate-leader mute-leader": Rule(_NONE, None),
        "clog-leader reorder": Rule(_NONE, None, (0, 10)),
        "lose lose-snapshots": Rule(_NONE, None, (0, 1)),
        "cut hold": Rule(_ONE, None, of_links=True),
        "clog": Rule(_ONE, None, (0, 10), of_links=True),
        "slow-link": Rule(_ONE, False, (0, 0.03), of_links=True),
        "deaf": Rule(_ONE, False, of_links=True),
        "replay": Rule(_ONE, False, (0, 64)),
        "full": Rule(_ONE, None, (0, 1000)),
        "crash crash-writing torn": Rule(_ONE, None, (0, 1)),
        "pause io-error no-space fsync-failure clock-back": Rule(_ONE, None),
        "rot misdirected": Rule(_ONE, False, (0, 1)),
        "slow-disk drift": Rule(_ONE, None, (0, 10)),
        "clock-step": Rule(_ONE, False, (0, 1000)),
        "rot-on-write rot-on-read transfer campaign forget unreachable": Rule(_ONE, False),
        "add add-learner promote demote remove lose-disk dead": Rule(_ONE, False),
        "joint": Rule(_MANY, False, (0, 2)),
        "leave-joint dead-leader": Rule(_NONE, False),
        "slow-network": Rule(_NONE, False, (0, 0.03)),
        "operations": Rule(_NONE, False, (0, 100_000)),
    }
)


def parse_lines(text: str, scenario: Scenario, seed: int) -> Schedule:
    """Read one fault per line, skipping empty and ``#`` lines. Raises ScheduleError."""
    entries: list[Entry] = []
    verbs: dict[int, _Verb] = {}
    for number, line in enumerate(text.split("\n"), 1):
        if line.strip() and not line.lstrip().startswith("#"):
            if len(entries) + len(verbs) == ENTRIES_MAX:
                raise ScheduleError(number, f"more than {ENTRIES_MAX} faults")
            try:
                fault = _read_line(line)
            except ValueError as error:
                raise ScheduleError(number, str(error)) from None
            if isinstance(fault, _Verb):
                verbs[number] = fault
            elif fault:
                entries.append(fault)
    return Schedule([*_convert(verbs, scenario, seed), *entries] if verbs else entries)


def _read_line(text: str) -> _Verb | Entry | None:
    """Return the fault of a line, or None for the line that states the format version."""
    # Integers are times and amounts too. One too large for a float becomes infinity.
    fields = parse_json(text, parse_int=float)
    if isinstance(fields, dict):
        for version in map(fields.get, ("schedule", "format", "version")):
            if isinstance(version, float) and version > _FORMAT:
                problem = f"schedule format version {version:g}; this release reads up to {_FORMAT}"
                raise Malformed("", f"{problem}: upgrade kube_actors")
        if fields == {"schedule": _FORMAT}:
            return None
        if "fault" in fields:
            return Entry.from_data(parse_json(text))
    fault = _CONVERTER.read(_Verb, fields)
    if not fault.verb:
        raise ValueError("verb: expected a word, got none")
    for name in ("at_s", "until_s", "amount"):
        if (getattr(fault, name) or 0.0) < 0:
            raise ValueError(f"{name} must not be negative, it is {getattr(fault, name):g}")
    if fault.until_s is not None and fault.until_s < fault.at_s:
        raise ValueError(f"until_s ({fault.until_s:g}) is before at_s ({fault.at_s:g})")
    return fault


def _convert(verbs: Mapping[int, _Verb], scenario: Scenario, seed: int) -> tuple[Entry, ...]:
    """Convert verbs, which are given by their line numbers."""
    if isinstance(scenario, RaftScenario):
        swarm = scenario.prepare(seed)[0]
        end_s = swarm.faults_s
        links = (f"{source}>{target}" for source, target in permutations(swarm.every_id, 2))
        checked = _checked(verbs, RAFT_RULES, [*map(str, swarm.every_id), *links], end_s)
        entries = [entry for each in checked if (entry := _raft_entry(each, swarm))]
    elif isinstance(scenario, StoreScenario):
        config = scenario.prepare(seed)[0]
        end_s = config.faults_s
        checked = _checked(verbs, STORE_RULES, config.addresses, end_s)
        entries = [_entry(each, store.PATTERNS, config.addresses) for each in checked]
    elif isinstance(scenario, ClusterScenario):
        shape = scenario.plan.shape
        end_s = shape.faults_s
        checked = _checked(verbs, CLUSTER_RULES, shape.targets, end_s)
        entries = [_entry(each, cluster.PATTERNS, shape.machines) for each in checked]
        entries = cluster.one_drift_at_a_time(entries)
    else:
        raise ScheduleError(min(verbs), f"the scenario {scenario.name} takes no verbs")
    return Schedule(entries).until(end_s).entries


def _checked(
    verbs: Mapping[int, _Verb], rules: Mapping[str, Rule], targets: Collection[str], end_s: float
) -> Iterator[_Verb]:
    for line, fault in sorted(verbs.items(), key=lambda pair: pair[1].at_s):
        if fault.verb not in rules:
            problem = f"there is no such verb here, there are {', '.join(sorted(rules))}"
        elif fault.at_s > end_s:
            problem = f"at_s is {fault.at_s}, the faults end at {end_s}"
        else:
            problem = _problem(fault, rules[fault.verb], targets)
        if problem:
            raise ScheduleError(line, f"{fault.verb}: {problem}")
        yield fault


def _problem(fault: _Verb, rule: Rule, targets: Collection[str]) -> str:
    """Return why a verb breaks its rule, or "" if it does not."""
    for target in fault.targets:
        if target not in targets:
            return f"there is no {target!r}, there are {', '.join(sorted(targets))}"
        if rule.of_links is not (">" in target):
            target_kind = "links, such as 1>2" if rule.of_links else "members, not links"
            return f"its targets are {target_kind}: {target!r} is none"
    targets_min, targets_max = rule.targets
    if not targets_min <= len(fault.targets) <= targets_max:
        return f"it takes {targets_min} to {targets_max} targets, not {len(fault.targets)}"
    if fault.until_s is None and rule.lasts is True:
        return "it needs until_s"
    if fault.until_s is not None and rule.lasts is False:
        return "it is over at once and takes no until_s"
    low, high = rule.amount
    if not low <= fault.amount <= high:
        return f"the amount must be from {low:g} to {high:g}, not {fault.amount:g}"
    return ""


def _entry(old: _Verb, patterns: Mapping[str, Pattern], machines: Collection[str]) -> Entry:
    """Convert a verb of the store or the cluster. Only ``machines`` can be destroyed."""
    if old.verb == "dead":
        kind = faults.Destroy if old.targets[0] in machines else faults.Kill
        return Entry.at(old.at_s, kind(old.targets))
    return Entry.at(old.at_s, patterns[old.verb].build(old.targets, old.amount), old.until_s)


def _raft_entry(old: _Verb, swarm: SwarmConfig) -> Entry | None:
    """Convert a verb of a Raft group; return None if it has no effect."""
    members = [int(end) for target in old.targets for end in target.split(">")]
    if old.verb == "operations":
        return Entry.at(old.at_s, faults.Operations(int(old.amount)))
    if old.verb in ("dead", "dead-leader"):
        targets = raft.stores(*members) if members else raft.LEADER
        return Entry.at(swarm.faults_s, faults.Destroy(targets))
    if old.verb == "slow-network":
        return Entry.at(old.at_s, faults.ResidualLatency(old.amount))
    if old.verb in ("deaf", "slow-link"):
        source, target = map(raft.stores, members)
        cut = faults.ResidualCut(source, peers=target, direction="out")
        delay = faults.ResidualDelay(source, old.amount, peers=target, direction="out")
        return Entry.at(old.at_s, cut if old.verb == "deaf" else delay)
    if old.verb in ("replay", "clock-step") and old.amount < 1:
        return None
    fault = raft.PATTERNS[old.verb].fault(members, old.amount, swarm)
    return Entry.at(old.at_s, fault, old.until_s) if fault else None
