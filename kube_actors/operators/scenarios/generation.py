"""The scenarios that follow from a test's steps, its example and the example's CRD. Pure."""

from collections import Counter
from collections.abc import Iterator, Sequence

import orjson
from attrs import evolve, frozen

from kube_actors.api import Kind, Object
from kube_actors.api.definitions import served_kinds
from kube_actors.campaign import suggestion
from kube_actors.operators.judge import Drift
from kube_actors.operators.plan import InvalidTest, OperatorTest, Step, direct_steps
from kube_actors.operators.record.events import State
from kube_actors.operators.scenarios.mutations import Mutation, mutations_of
from kube_actors.operators.stand_ins.script import matches

OWN = "steps"
"""The name of the scenario that the user has written."""
FOREGROUND = "delete:foreground"
"""The name of the scenario in which the object's dependents are deleted before the object."""
MID_RECONCILE = "delete-mid-reconcile"
"""The name of the scenario that deletes the object during its first reconciliation.

Each write of that reconciliation in turn is held until the user has deleted the object.
"""
_NAMED_VALUE_MAX = 24


@frozen
class Scenario:
    """A named sequence of steps.

    Attributes:
        direct: The steps that create the scenario's final objects directly; may be empty.
        mutation: The scenario's change of one field, if any.
        fallback: The scenario to run instead if the final objects cannot be satisfied.
        drift: How the last step damages an object of the operator, if it does.
    """

    name: str
    steps: Sequence[Step]
    direct: Sequence[Step] = ()
    mutation: Mutation | None = None
    fallback: "Scenario | None" = None
    drift: Drift | None = None


def generate(test: OperatorTest, state: State) -> list[Scenario]:
    """Return the scenarios, beginning with the user's scenario.

    ``state`` is a cluster's state after a run, since the operator may install the CRD itself.

    Raises:
        InvalidTest: The example has no custom resource.
    """
    assert test.example is not None
    example = _Example(test, state)
    mutations = list(mutations_of(example.kind, example.obj))
    scenarios = []
    for count in (len(test.steps), *range(1, len(test.steps))):
        steps = test.steps[:count]
        name = f"{OWN}:{count}" if count < len(test.steps) else OWN
        scenarios.append(Scenario(name, steps, direct_steps(steps) or ()))
    scenarios += example.deletions(mutations)
    scenarios += map(example.updated, mutations)
    scenarios += example.creations(mutations)
    return list(_named_uniquely(scenarios))


def _named_uniquely(scenarios: Sequence[Scenario]) -> Iterator[Scenario]:
    seen: Counter[str] = Counter()
    for scenario in scenarios:
        seen[scenario.name] += 1
        count = seen[scenario.name]
        name = scenario.name if count == 1 else f"{scenario.name}#{count}"
        fallback = evolve(scenario.fallback, name=name) if scenario.fallback else None
        yield evolve(scenario, name=name, fallback=fallback)


class _Example:
    """Builds scenarios around the first custom resource in the user's example manifest."""

    def __init__(self, test: OperatorTest, state: State) -> None:
        assert test.example is not None
        self._step = test.example
        self._earlier_steps = test.steps[: test.steps.index(test.example)]
        kinds: dict[tuple[str, str], Kind] = {
            (kind.api_version, kind.kind): kind
            for key, definition in state.items()
            if key.resource == "customresourcedefinitions"
            for kind in served_kinds(orjson.dumps(definition))
        }
        custom = [obj for obj in self._step.applied if (obj["apiVersion"], obj["kind"]) in kinds]
        if not custom or not (custom[0].get("metadata") or {}).get("name"):
            raise InvalidTest(
                "example: the manifest has no custom resource with a name; use --step instead"
            )
        self.obj = custom[0]
        self.kind = kinds[self.obj["apiVersion"], self.obj["kind"]]
        self._name = f"{self.kind.singular}/{self.obj['metadata']['name']}"

    def deletions(self, mutations: Sequence[Mutation]) -> Iterator[Scenario]:
        """Yield the scenarios that delete the example object."""
        metadata = self.obj["metadata"]
        created = self._creation_steps(self.obj)
        target = (self.kind.group_resource, metadata["name"], metadata.get("namespace"))
        deleted = [*created, Step(f"delete {self._name}", deleted=target)]
        yield Scenario("delete", deleted)
        text = f"delete {self._name} --cascade=foreground"
        yield Scenario(FOREGROUND, [*created, Step(text, deleted=target, propagation="Foreground")])
        yield Scenario(MID_RECONCILE, deleted)
        # The whole example is applied again: its other objects may have gone with this one.
        recreate = Step(f"recreate {self._name}", created[-1].applied)
        yield Scenario("recreate", [*deleted, recreate], created)
        change = next((mutation for mutation in mutations if mutation.action == "change"), None)
        if change:
            text = f"recreate {self._name} with {change.field} = {change.value_text}"
            direct = self._creation_steps(change.after)
            yield Scenario("recreate-changed", [*deleted, Step(text, direct[-1].applied)], direct)

    def creations(self, mutations: Sequence[Mutation]) -> Iterator[Scenario]:
        """Yield scenarios that only create the example object, each with one boolean flipped."""
        for mutation in mutations:
            if mutation.action == "change" and type(mutation.value) is bool:
                name = f"create:{mutation.field}={mutation.value_text}"
                steps = self._creation_steps(mutation.after)
                yield Scenario(name, steps, steps, evolve(mutation, action="create"))

    def updated(self, mutation: Mutation) -> Scenario:
        """Return the scenario that creates the example object, and then changes one field."""
        action = mutation.action
        field = mutation.field
        value = mutation.value_text
        plain = not isinstance(mutation.value, dict | list) and len(value) <= _NAMED_VALUE_MAX
        suffix = "=" + value.strip('"') if plain and action in ("add", "change", "toggle") else ""
        name = f"{action}:{field}{suffix}"
        if action in ("rollback", "toggle"):
            return self._rollback(name, mutation, mutation.before)
        created = self._creation_steps(mutation.before)
        if mutation.before is not self.obj:
            start = f"without {field}" if action == "add" else f"with {field} = {value}"
            created[-1] = evolve(
                created[-1], text=f"apply {self._name} {start}", unsatisfiable=True
            )
        text = {
            "remove": f"remove {field}",
            "shrink": f"remove what was added to {field}",
            "repair": f"repair {field}",
        }
        update = Step(text.get(action, f"set {field} to {value}"), [mutation.after])
        settable = mutation.before is self.obj and action != "remove"
        fallback = self._rollback(name, mutation, mutation.after) if settable else None
        return Scenario(
            name, [*created, update], self._creation_steps(mutation.after), mutation, fallback
        )

    def _rollback(self, name: str, mutation: Mutation, broken: Object) -> Scenario:
        created = self._creation_steps(self.obj)
        steps = [
            Step(f"set {mutation.field} to {mutation.value_text}", [broken], unsatisfiable=True),
            Step(f"roll {mutation.field} back", [self.obj]),
        ]
        return Scenario(name, [*created, *steps], created, mutation)

    def _creation_steps(self, obj: Object) -> list[Step]:
        applied = [obj if other is self.obj else other for other in self._step.applied]
        return [*self._earlier_steps, evolve(self._step, applied=applied)]


def select_scenarios(scenarios: Sequence[Scenario], patterns: Sequence[str]) -> list[Scenario]:
    """Return the scenarios whose names match ``patterns``, in which ``*`` is a wildcard.

    Raises InvalidTest if a pattern matches no scenario.
    """
    chosen = set()
    for pattern in patterns:
        names = {scenario.name for scenario in scenarios if matches(pattern, scenario.name)}
        if not names:
            hint = suggestion(pattern, (scenario.name for scenario in scenarios))
            raise InvalidTest(f"there is no scenario {pattern!r} in --list-scenarios{hint}")
        chosen |= names
    return [scenario for scenario in scenarios if scenario.name in chosen]
