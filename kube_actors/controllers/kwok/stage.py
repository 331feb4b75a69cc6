"""Compiled KWOK stages: matching, weight, delay and patch rendering. Pure."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from random import Random
from typing import Any

import gotpl
import jq
import orjson

from kube_actors.api import Object
from kube_actors.api.cel import DYN, Environment, Variable
from kube_actors.api.cel.admission import Expression
from kube_actors.api.manifest import InvalidConfiguration, decode_yaml
from kube_actors.controllers.kwok.spec import Match, Patch, StageSpec, ValueFrom
from kube_actors.controllers.kwok.template_functions import TemplateFunctions
from kube_actors.serialization import StrictConverter, go_duration_s

Query = Callable[[Object], list[Any]]
"""A compiled query: returns its non-null results, or an empty list if the object lacks the path."""

_TYPE = ("kwok.x-k8s.io/v1alpha1", "Stage")
_BOUNDARY = StrictConverter(camel=True)
_ENVIRONMENT = Environment({"self": Variable(DYN)})
_COST_MAX = 1_000_000


def read_stages(objects: Iterable[Object]) -> dict[str, StageSpec]:
    """Parse the Stage objects by name; raises InvalidConfiguration naming the invalid stage.

    Objects of other kinds are ignored, as kwok ignores unknown kinds.
    """
    found, scene = {}, TemplateFunctions(float, Random(0), lambda _: None)
    for obj in objects:
        name = (obj.get("metadata") or {}).get("name", "")
        if obj["kind"] != _TYPE[1]:
            continue
        if (obj["apiVersion"], obj["kind"]) != _TYPE:
            raise InvalidConfiguration(f"{obj['kind']} {name} is not a Stage of {_TYPE[0]}")
        try:
            found[name] = _BOUNDARY.read(StageSpec, obj.get("spec"))
            Stage(name, found[name], scene)
        except (ValueError, gotpl.TemplateError) as error:
            raise InvalidConfiguration(f"stage {name}: {' '.join(str(error).split())}") from None
    return found


class Stage:
    """A KWOK Stage with its expressions and templates compiled.

    The constructor raises ValueError or TemplateError if one of them does not compile.
    """

    def __init__(self, name: str, spec: StageSpec, scene: TemplateFunctions) -> None:
        self.name = name
        self.steps = spec.steps or spec.next.steps()
        self._spec = spec
        self._conditions = [
            *map(_condition, spec.selector.match_expressions if spec.selector else ())
        ]
        self._weight, self._duration, self._jitter = map(
            _query, (spec.weight_from, spec.delay.duration_from, spec.delay.jitter_duration_from)
        )
        self._templates = {
            each: gotpl.Template(each.template.strip(), name=name, functions=scene.functions)
            for step in self.steps
            for each in filter(None, (step.patch, step.apply))
        }

    def matches(self, obj: Object) -> bool:
        """Check whether the selector matches an object."""
        selector, metadata = self._spec.selector, obj["metadata"]
        return (
            selector is not None
            and _has(metadata.get("labels"), selector.match_labels)
            and _has(metadata.get("annotations"), selector.match_annotations)
            and all(holds(obj) for holds in self._conditions)
        )

    def weight(self, obj: Object) -> int:
        """Return the stage's weight in the random choice among matching stages."""
        with suppress(IndexError, OverflowError, TypeError, ValueError):
            return min(max(0, int(self._weight(obj)[0])), 1 << 62)
        return max(0, self._spec.weight)

    def delay_s(self, obj: Object, now_s: float, random: Random) -> float:
        """Return how many seconds to wait before this stage runs on ``obj``, including jitter."""
        delay = self._spec.delay
        least_s = _seconds(self._duration(obj), now_s, delay.duration_milliseconds) or 0.0
        most_s = _seconds(self._jitter(obj), now_s, delay.jitter_duration_milliseconds)
        return least_s if most_s is None else random.uniform(min(least_s, most_s), most_s)

    def written(self, patch: Patch, obj: Object) -> Any:
        """Render a patch's Go template for the object ``obj``, and return the patch body to send.

        Raises TemplateError or StatusError.
        """
        body = decode_yaml(self._templates[patch].render(obj)).value
        if not patch.root or body is None:
            return body
        if patch.type == "json":
            return [{**each, "path": f"/{patch.root}{each['path']}"} for each in body]
        return {patch.root: body}


def choose(stages: Sequence[Stage], obj: Object, random: Random) -> Stage | None:
    """Pick one of the matching stages at random, by weight."""
    matching = [stage for stage in stages if stage.matches(obj)]
    if len(matching) < 2:
        return matching[0] if matching else None
    weights = [stage.weight(obj) for stage in matching]
    return random.choices(matching, weights if any(weights) else None)[0]


def _has(found: Mapping[str, str] | None, wanted: Mapping[str, str]) -> bool:
    return wanted.items() <= (found or {}).items()


def _condition(match: Match) -> Callable[[Object], bool]:
    if match.cel is not None:
        verdict = _cel(match.cel.expression)
        return lambda obj: verdict(obj) == [True]
    requirement = match.jq or match
    query, wanted = _jq(requirement.key), requirement.operator in ("In", "Exists")
    if bool(requirement.values) != requirement.operator.endswith("In"):
        raise ValueError(
            f"{requirement.key}: the values do not fit {requirement.operator}: "
            "In and NotIn take values, other operators do not"
        )

    def counts(value: Any) -> bool:
        return (
            not requirement.values
            or (value if isinstance(value, str) else orjson.dumps(value).decode())
            in requirement.values
        )

    return lambda obj: any(map(counts, query(obj))) == wanted


def _query(source: ValueFrom | None) -> Query:
    if source is None:
        return lambda _: []
    if source.cel is not None:
        return _cel(source.cel.expression)
    return _jq(source.jq.expression if source.jq else source.expression_from)


def _jq(text: str) -> Query:
    program = jq.compile(text)

    def query(obj: Object) -> list[Any]:
        with suppress(ValueError):
            found = program.input_text(orjson.dumps(obj).decode())
            return [each for each in found if each is not None]
        return []

    return query


def _cel(text: str) -> Query:
    expression = Expression.of(text, _ENVIRONMENT, (DYN,))
    if (program := expression.program) is None:
        raise ValueError(expression.error)

    def query(obj: Object) -> list[Any]:
        value, _, error = program.evaluate({"self": obj}, _COST_MAX)
        return [] if error or value is None else [value]

    return query


def _seconds(found: list[Any], now_s: float, otherwise_ms: int | None) -> float | None:
    """Parse a Go duration, or a timestamp as the seconds until then."""
    for text in map(str, found[:1]):
        with suppress(ValueError):
            return go_duration_s(text)
        with suppress(ValueError):
            return datetime.fromisoformat(text).timestamp() - now_s
    return None if otherwise_ms is None else otherwise_ms / 1000
