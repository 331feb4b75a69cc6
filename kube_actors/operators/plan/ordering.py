"""Estimates which injection point is the likeliest to reveal a new bug. Pure.

A kind of injection, such as a crash after a create, starts with the rate of findings (the yield)
that was measured on known bugs. The estimate falls with each run that shows nothing, and rises with
each run that gives a finding, or makes the operator send a new request or log a new line.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from functools import cache
from itertools import pairwise
from typing import Literal, NamedTuple

from kube_actors.faults import EVENTS, Traced
from kube_actors.operators.plan.injection_points import InjectionPoint
from kube_actors.operators.record.events import Change, Key
from kube_actors.operators.record.logs import template_of
from kube_actors.operators.record.record import NOISE, OperatorRecord, is_successful_write, key_of

_MEASURED: Mapping[str, Mapping[str, tuple[int, int]]] = {
    "api-cut-watch": {"watch": (2, 23)},
    "api-delay": {"create": (2, 17), "delete": (0, 1), "update": (0, 13)},
    "api-expire-watch": {"watch": (3, 35)},
    "api-hold-event": {"watch": (2, 50)},
    "api-lose-answer": {"create": (3, 13), "delete": (1, 3), "update": (0, 13)},
    "api-status:429": {"create": (0, 13), "delete": (1, 3), "update": (0, 13)},
    "api-status:500": {"create": (1, 17), "delete": (1, 3), "get": (0, 13), "update": (1, 14)},
    "conflict": {"update": (2, 14)},
    "crash-after": {"create": (2, 13), "delete": (1, 3), "update": (0, 13)},
    "crash-before": {"create": (0, 9), "delete": (1, 3), "update": (1, 9)},
    "kill:master": {"": (2, 21)},
    "kill:operator": {"": (1, 32)},
    "time-travel": {"": (1, 32)},
}
"""The failed runs and all runs, by fault and verb, in ``benchmarks.simulation.operator_yield``."""
_POOLED_RUNS = 10
"""The weight, in runs, of a fault's overall failure rate in its estimated rate for one verb.

The overall rate is mixed in because each verb has few measured runs.
"""
_VERBS = {"patch": "update", "POST": "create", "PUT": "update", "PATCH": "update", "GET": "get"}
"""Maps a verb to the verb that it counts as. Capitals are HTTP calls to mocked servers."""
_UPDATES = ("update", "patch", "PUT", "PATCH")
_YIELD_MIN = 0.03
_PRIOR_RUNS = 4
"""A fault's failure rate in the benchmark weighs as much as this many runs of the operator."""
_PATTERN_WEIGHT = 4.0
"""The factor on the priority of an injection point that fits a known pattern of bugs."""
_NOVELTY = 0.1
"""The reward for a run that shows new behaviour of the operator; a finding earns 1."""
Faults = tuple[InjectionPoint, ...]


class PlannedRun(NamedTuple):
    """A planned run: its seed, its faults, and the command-line options that replay it.

    ``is_repetition`` says that such a run has failed before. ``origin`` says how the faults were
    chosen: by the user, as one of the injection points tried in turn, or randomly from the seed.
    """

    seed: int
    faults: Faults
    replay: str
    is_repetition: bool = False
    origin: Literal["user", "point", "seed"] = "user"


class Site(NamedTuple):
    """An injection point, and the name of the object that it hits in the fault-free run.

    The flags mark known bug patterns. With ``spans_recreation``, the operator is down, or reads
    from a stale API server, across the deletion and recreation of an object. The operator may then
    confuse the old and the new object, as in Sieve's stale-state bugs. With ``repeats_deletion``,
    the stale server takes the operator back to the step in which it deleted that object. With
    ``splits_creations``, the operator crashes between creating two objects with related names. Its
    code may check only whether the first object exists.

    ``later_updates`` counts the later updates of the same object, each of which may repair what the
    fault at this one has left undone.
    """

    point: InjectionPoint
    name: str
    spans_recreation: bool = False
    repeats_deletion: bool = False
    splits_creations: bool = False
    nth_of_name: int = 1
    later_updates: int = 0


def sites_of(record: OperatorRecord, points: list[InjectionPoint]) -> list[Site]:
    """Find the object that each injection point hits in the fault-free run ``record``."""
    names = defaultdict(list)
    later_updates = _later_updates(record, max((point.step for point in points), default=0))
    deleted: dict[Key, int] = {}
    recreations: dict[int, set[Key]] = defaultdict(set)
    for _, step, event in record.moments:
        if isinstance(event, Traced) and (not event.event or event.event in EVENTS):
            names[step, event.verb, event.resource].append(event.name)
        elif isinstance(event, Change) and event.after is None:
            deleted[event.key] = step
        elif isinstance(event, Change) and deleted.pop(event.key, step) == step - 1:
            recreations[step].add(event.key)
    writes = [
        (step, line)
        for _, step, line in record.moments
        if isinstance(line, Traced) and is_successful_write(line)
    ]
    recreated_after_own_delete = {
        step + 1
        for step, line in writes
        if line.verb == "delete" and key_of(line) in recreations.get(step + 1, ())
    }
    paired_creations = {
        (step, line.verb, line.resource, line.name)
        for (step, line), (following_step, following) in pairwise(writes)
        if line.verb == following.verb == "create"
        and line.name in following.name
        and line.name != following.name
        and (step, line.resource) == (following_step, following.resource)
    }

    def site(point: InjectionPoint) -> Site:
        """Look up the object that an injection point hits, and the known bug patterns it fits."""
        hit_names = names[point.step, point.verb, point.resource]
        name = hit_names[point.nth - 1] if 0 < point.nth <= len(hit_names) else ""
        last_step = point.step if point.fault == "time-travel" else point.step + point.span
        request = point.step, point.verb, point.resource, name
        return Site(
            point,
            name,
            spans_recreation=bool(point.span and not point.verb and last_step in recreations),
            repeats_deletion=(point.fault, point.span) == ("time-travel", 1)
            and last_step in recreated_after_own_delete,
            splits_creations=point.fault == "crash-after" and request in paired_creations,
            nth_of_name=hit_names[: point.nth].count(name),
            # A crash after a write leaves that write done, and the later ones undone.
            later_updates=0
            if point.fault == "crash-after"
            else later_updates.get((point.step, point.verb, point.resource, point.nth), 0),
        )

    return list(map(site, points))


def _later_updates(record: OperatorRecord, last_step: int) -> dict[tuple[int, str, str, int], int]:
    """Count for each update, by step, verb, resource and number, the later ones of its object."""
    numbers: Counter[tuple[int, str, str]] = Counter()
    updates = defaultdict(list)
    for _, step, line in record.moments:
        if step <= last_step and isinstance(line, Traced) and line.verb in _UPDATES:
            request = step, line.verb, line.resource
            numbers[request] += 1
            updates[key_of(line)].append((*request, numbers[request]))
    return {each: later for same in updates.values() for later, each in enumerate(reversed(same))}


def kind_of(point: InjectionPoint) -> tuple[str, str]:
    """Return an injection point's (fault, verb) pair, by which the chance of a bug is estimated."""
    return point.fault, _VERBS.get(point.verb, point.verb)


class Yields:
    """The estimates, during one search, of how likely each kind of fault is to reveal a bug."""

    def __init__(self) -> None:
        self._tried: Counter[Hashable] = Counter()
        self._rewards: dict[Hashable, float] = defaultdict(float)
        self._seen: set[Hashable] = set()

    def estimate(self, site: Site) -> float:
        """Score how likely a fault at ``site`` is to find a bug; only the scores' order matters."""
        fault, kind, request, target = _groups(site)
        prior = _measured_yield(*kind_of(site.point))
        rate = (prior * _PRIOR_RUNS + self._rewards[kind]) / (_PRIOR_RUNS + self._tried[kind])
        repetition = 1 + self._tried[request] / 4 + self._tried[target]
        # Every fault gets an early turn, and little goes wrong before the user's first step.
        weight = 1.0
        if not self._tried[fault]:
            weight *= 2
        if site.point.step == 0:
            weight *= 0.2
        patterns = sum([site.spans_recreation, site.splits_creations])
        if site.repeats_deletion:
            patterns += 2
        return rate * weight * _PATTERN_WEIGHT**patterns / repetition

    def cost(self, site: Site) -> tuple[float, int]:
        """Return a sort key: the best estimate first, and of an object's updates the last one."""
        return -self.estimate(site), site.later_updates

    def take(self, site: Site) -> None:
        """Count an injection point as tried, whether by this search or by an earlier search."""
        self._tried.update(_groups(site))

    def observe(
        self, record: OperatorRecord, point: InjectionPoint | None = None, found: int = 0
    ) -> None:
        """Update the estimates from a run whose fault at ``point`` gave ``found`` new findings."""
        new = set(_behaviour(record)) - self._seen
        self._seen |= new
        if point and (found or new):
            self._rewards[kind_of(point)] += 1 if found else _NOVELTY


@cache
def _measured_yield(fault: str, verb: str) -> float:
    verbs = _MEASURED.get(fault, {"": (0, 1)})
    overall = sum(failed for failed, _ in verbs.values()) / sum(runs for _, runs in verbs.values())
    failed, runs = verbs.get(verb, (0, 0))
    rate = max(_YIELD_MIN, (failed + overall * _POOLED_RUNS) / (runs + _POOLED_RUNS))
    # On public operators, this alone found three of five bugs.
    return 2 * rate if (fault, verb) == ("crash-after", "create") else rate


def _groups(site: Site) -> tuple[Hashable, ...]:
    """Return a key for each group of similar injection points that ``site`` is in, widest first."""
    point = site.point
    kind = kind_of(site.point)
    target = site.name if point.resource else point.step
    return point.fault, kind, (*kind, point.resource), (*kind, point.resource, target, point.span)


def _behaviour(record: OperatorRecord) -> Iterator[Hashable]:
    for line in record.lines:
        # The higher codes are those of injected errors.
        if 0 < line.code < 429 and line.resource not in NOISE:
            yield line.verb, line.resource, line.code
    yield from (template_of(line.text) for line in record.output)


def name_of(plan: PlannedRun) -> str:
    """Name a run by its seed and faults, which are stable, unlike injection point numbers."""
    return " ".join(map(str, (plan.seed, *plan.faults)))


class PlanQueue:
    """The pending runs: single faults, the likeliest to find a bug first, then random faults.

    ``turn`` returns how often earlier searches made a run, or -1 if the run revealed a finding.
    Runs with a lower value go before all others.
    """

    def __init__(
        self, plans: Sequence[PlannedRun], fault_free: OperatorRecord, turn: Callable[[str], int]
    ) -> None:
        self._yields = Yields()
        self._yields.observe(fault_free)
        explored = [plan for plan in plans if plan.origin == "point"]
        sites = sites_of(fault_free, [plan.faults[0] for plan in explored])
        self._sites = dict(zip(explored, sites, strict=True))
        self._turns = {plan: turn(name_of(plan)) for plan in plans}
        self._waiting = sorted(plans, key=self._turns.__getitem__)
        for plan, site in self._sites.items():
            if self._turns[plan] > 0:
                self._yields.take(site)

    @property
    def adapts(self) -> bool:
        """True if the results of finished runs can change the order of the pending runs."""
        return bool(self._sites)

    def pop(self) -> PlannedRun:
        """Remove and return the most promising run."""
        plan = self._waiting[0]
        if plan in self._sites:
            explored = [candidate for candidate in self._waiting if candidate in self._sites]
            plan = min(explored, key=self._cost)
            self._yields.take(self._sites[plan])
        self._waiting.remove(plan)
        return plan

    def observe(self, plan: PlannedRun, record: OperatorRecord, found: int) -> None:
        """Reprioritize the pending runs after a run that gave ``found`` new findings."""
        if plan in self._sites:
            self._yields.observe(record, plan.faults[0], found)

    def _cost(self, plan: PlannedRun) -> tuple[int, float, int]:
        return self._turns[plan], *self._yields.cost(self._sites[plan])
