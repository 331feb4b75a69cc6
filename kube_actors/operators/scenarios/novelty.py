"""Orders scenarios and injection points so that what has not been tried yet comes first. Pure."""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable
from typing import NamedTuple

from attrs import evolve

from kube_actors.faults import Traced
from kube_actors.operators.judge import Drift
from kube_actors.operators.plan import InjectionPoint, Site, Yields, sites_of
from kube_actors.operators.record.events import Change
from kube_actors.operators.record.record import OperatorRecord, is_custom, is_write
from kube_actors.operators.report import changed_fields
from kube_actors.operators.scenarios.generation import Scenario
from kube_actors.operators.scenarios.mutations import Mutation

_EARLY_MAX = 4
"""The scenarios of one family that go ahead of the others; a sample may have dozens."""


class ScenarioQueue:
    """The generated scenarios that have yet to run, the most promising first.

    Scenarios about whole objects come first. Next are scenarios that flip a boolean of the example
    or remove a map, alternating with the first drift scenarios. Every other field is changed once
    before any field is changed again. A field loses priority if changes to its sibling fields had
    no new effect. ``turn`` returns how often earlier searches ran a scenario; among field and drift
    scenarios, a lower count goes before all else.
    """

    def __init__(
        self, scenarios: Iterable[Scenario], turn: Callable[[str], int] = lambda run: 0
    ) -> None:
        self._waiting = list(scenarios)
        self._turn = turn
        self._run_counts: Counter[Hashable] = Counter()
        self._runs_without_novelty: Counter[Hashable] = Counter()
        self._effects: set[tuple[str, str]] = set()
        for scenario in self._waiting:
            if scenario.mutation and turn(scenario.name) > 0:
                self._run_counts.update(_counters(scenario.mutation))

    def __len__(self) -> int:
        return len(self._waiting)

    @property
    def has_early(self) -> bool:
        """True if the queue holds a scenario that has priority over ordinary field changes."""
        return any(self._cost(scenario) < (0, 0) for scenario in self._waiting)

    def pop(self) -> Scenario:
        """Remove and return the most promising scenario."""
        index = min(range(len(self)), key=lambda position: self._cost(self._waiting[position]))
        scenario = self._waiting.pop(index)
        if scenario.mutation:
            self._run_counts.update(_counters(scenario.mutation))
        elif scenario.drift:
            self._run_counts[Drift] += 1
        return scenario

    def observe(self, scenario: Scenario, record: OperatorRecord | None) -> None:
        """Note whether a scenario made the operator change a field that no earlier scenario did."""
        if not scenario.mutation:
            return
        changes = (
            (moment.what for moment in record.moments if moment.step == len(scenario.steps))
            if record
            else ()
        )
        effects = {
            (change.key.resource, path)
            for change in changes
            if isinstance(change, Change) and not is_custom(change.key)
            for path, *_ in changed_fields(change)
        }
        if effects <= self._effects:
            self._runs_without_novelty[scenario.mutation.path[:-1]] += 1
        self._effects |= effects

    def _cost(self, scenario: Scenario) -> tuple[int, float]:
        """Return a scenario's sort key; the scenario with the lowest key runs first.

        The key is how often earlier searches ran the scenario, then a cost that grows with the runs
        that changed the same field. Scenarios about whole objects and bug-prone mutations have
        negative costs.
        """
        if scenario.drift:
            return self._turn(scenario.name), self._run_counts[Drift] / _EARLY_MAX - 1
        if not (mutation := scenario.mutation):
            return -1, -1
        penalty = min(self._runs_without_novelty[mutation.path[:-1]], 8) / 4
        # The first scenario of each action does not wait for the other fields.
        cost = self._run_counts[mutation.path] + penalty if self._run_counts[mutation.action] else 0
        if (family := _early_family(mutation)) and self._run_counts[family] < _EARLY_MAX:
            cost = self._run_counts[family] / _EARLY_MAX - 1
        return self._turn(scenario.name), cost


def _early_family(mutation: Mutation) -> str:
    """Return the category of a field change that often reveals bugs; "" for any other change.

    The categories are flipping a boolean, and removing labels or annotations.
    """
    if type(mutation.value) is bool and mutation.action in ("create", "toggle"):
        return f"{mutation.action} a boolean"  # It turns other code of the operator on or off.
    is_map = str(mutation.path[-1]).lower().endswith(("labels", "annotations"))
    # Operators merge these into existing objects, and a merge does not remove.
    return "empty a map" if is_map and mutation.action in ("remove", "shrink") else ""


def _counters(mutation: Mutation) -> tuple[Hashable, ...]:
    return mutation.path, mutation.action, _early_family(mutation)


class Injection(NamedTuple):
    """A fault to inject into a named scenario.

    Two injections have equal ``likeness`` if the same fault hits the same request, in steps in
    which the operator makes the same kinds of write.
    """

    scenario: str
    point: InjectionPoint
    likeness: Hashable
    site: Site

    @property
    def name(self) -> str:
        """The name by which the cache counts how often this injection was run."""
        return f"{self.scenario} {self.point}"


class InjectionQueue:
    """The injection points that have yet to be tried, across scenarios, the most promising first.

    ``turn`` returns how often earlier searches made a run, or -1 if the run revealed a finding.
    Runs with a lower value go before all others.
    """

    def __init__(self, turn: Callable[[str], int] = lambda run: 0) -> None:
        self.yields = Yields()
        self._turn = turn
        self._waiting: dict[tuple[int, Hashable], list[Injection]] = {}
        self._tried: Counter[Hashable] = Counter()
        self.total = 0

    def __len__(self) -> int:
        return sum(map(len, self._waiting.values()))

    @property
    def new(self) -> int:
        """The number of groups of similar queued injections in which no injection was tried yet.

        A group that revealed a finding in an earlier search counts too.
        """
        return sum(turn < 0 or not self._tried[likeness] for turn, likeness in self._waiting)

    def add(
        self,
        scenario: Scenario,
        record: OperatorRecord,
        points: Iterable[InjectionPoint],
        stable_names: Collection[str] = (),
    ) -> None:
        """Queue the injection points found in a scenario's fault-free run.

        ``stable_names`` are the object names that are equal in every run. A point at the creation
        of such an object is identified by the name.
        """
        writes: dict[int, set[Hashable]] = defaultdict(set)
        created: Counter[tuple[int, str]] = Counter()
        for _, step, event in record.moments:
            if isinstance(event, Traced) and is_write(event):
                writes[step].add((event.verb, event.resource, event.code))
                created[step, event.resource] += 1 if event.code == 201 else 0
        if scenario.mutation and scenario.mutation.action == "create":
            # With more objects of a resource, the nth request may be about another one.
            for (step, resource), count in created.items():
                writes[step].add((resource, count))
        # A step is known by the first word of its text, such as "delete" or "remove".
        actions = ["start", *(step.text.partition(" ")[0] for step in scenario.steps)]
        self.yields.observe(record)
        for site in sites_of(record, list(points)):
            point = site.point
            first = point.step - point.span if point.fault == "time-travel" else point.step
            steps = tuple(
                (actions[index], frozenset(writes[index]))
                for index in range(first, first + point.span + 1)
            )
            likeness = (point.fault, point.verb, point.resource, point.nth, steps)
            if point.verb == "create" and site.name in stable_names:
                point = evolve(point, name=site.name, nth=site.nth_of_name)
            injection = Injection(scenario.name, point, likeness, site)
            turn = self._turn(injection.name)
            if turn > 0:
                self._mark_tried(injection)
            self._waiting.setdefault((turn, likeness), []).append(injection)
            self.total += 1

    def pop(self) -> Injection:
        """Remove and return an injection from the group of similar ones that was tried least.

        Ties go to the injection that is likeliest to find a bug.
        """

        def cost(group: tuple[int, Hashable]) -> tuple[int, int, float, int]:
            turn, likeness = group
            return turn, self._tried[likeness], *self.yields.cost(self._waiting[group][0].site)

        group = min(self._waiting, key=cost)
        injection = self._waiting[group].pop(0)
        if not self._waiting[group]:
            del self._waiting[group]
        self._mark_tried(injection)
        return injection

    def _mark_tried(self, injection: Injection) -> None:
        self._tried[injection.likeness] += 1
        self.yields.take(injection.site)
