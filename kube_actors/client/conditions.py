"""Parses and evaluates the conditions of waits and checks. No I/O."""

import re
from collections.abc import Callable
from contextlib import suppress
from decimal import Decimal
from functools import partial
from typing import Any

from kube_actors._base.callbacks import plain_result
from kube_actors._base.frozen import frozen
from kube_actors._base.near_miss import did_you_mean
from kube_actors.api import JsonPath, JsonPathError, MissingElement, Object, parse_jsonpath

Predicate = Callable[[Object | None], bool]
_JSONPATH = re.compile(
    # Quotes around the expression are accepted, as they stand in a shell's command line.
    r"""jsonpath=(?P<quote>['"]?)
    (?:\{(?P<braced>[^{}]+)\}|(?P<bare>(?:\[[^\]{}]*\]|[^\[{}='"])+))
    (?P=quote)(?:=(?!=)(?P<value>.*))?""",
    re.VERBOSE | re.DOTALL,
)
_CONDITION_TYPE = re.compile(r"([a-z0-9.-]+/)?[A-Za-z0-9][A-Za-z0-9_.-]*")
_FORMS = (
    "say what to wait for: 'Available', 'Running', 'condition=Ready=False', 'create', 'delete', "
    "'jsonpath={.status.podIP}' or 'object.spec.replicas > 1'"
)
_CEL = re.compile(
    r"(?!jsonpath=|condition=)(.*(?<![\w./-])object\s*[.\[)](?![a-z.]+/)|(true|false)$)", re.DOTALL
)
_ABSENT = "there is no such object"
_STATES = {"Completed": "Succeeded", "Complete": "Succeeded", "Ready": "Available"}
"""States that one kind has, and their names in another."""


@frozen
class Condition:
    """A parsed condition.

    Attributes:
        text: The condition as it was written.
        holds: Takes the object, or None if it does not exist. It raises ValueError if a JSONPath
            does not fit the object, so that waiting longer would not help.
        explain: Says why an object fails, if there is more to say than that it does.
        state: The type of status condition, or the phase, that it names.
        function: The name of the user's function.
    """

    text: str
    holds: Predicate
    explain: Callable[[Object], str] | None = None
    state: str = ""
    function: str = ""

    @property
    def name(self) -> str:
        """The condition's text, or the name of its function."""
        return self.function or self.text

    def reason(self, obj: Object | None) -> str:
        """Return why an object does not meet the condition; "" if it does."""
        if obj is None:
            return "" if self.holds(None) else _ABSENT
        if self.explain:
            return self.explain(obj)
        return "" if self.holds(obj) else f"{self.text} does not hold: {summary(obj)}"

    def hint(self, obj: Object | None) -> str:
        """Return "; did you mean …?" if the object lacks this state, but has a similar one."""
        if obj is None or not self.state or _find_condition(obj, self.state):
            return ""
        status = obj.get("status") or {}
        known = [str(each.get("type")) for each in _conditions(obj)] + [str(status.get("phase"))]
        if obj.get("kind") == "Job":
            known += ("Complete", "Failed")
        twins = (*_STATES.items(), *(pair[::-1] for pair in _STATES.items()))
        same = [other for name, other in twins if name == self.state.title() and other in known]
        return f"; did you mean {same[0]!r}?" if same else did_you_mean(self.state, known)


def _conditions(obj: Object) -> list[dict[str, Any]]:
    found = (obj.get("status") or {}).get("conditions") or ()
    return [each for each in found if isinstance(each, dict)]


def _find_condition(obj: Object, type_: str) -> dict[str, Any] | None:
    wanted = type_.lower()
    return next((e for e in _conditions(obj) if str(e.get("type", "")).lower() == wanted), None)


def _is_in_state(state: str, obj: Object | None) -> bool:
    """Check for a true condition of this type or, if the object has none, for this phase."""
    if obj is None or _find_condition(obj, state):
        return _has_condition(obj, state, "True")
    return str((obj.get("status") or {}).get("phase", "")).lower() == state.lower()


def _has_condition(obj: Object | None, type_: str, status: str) -> bool:
    """Check whether a condition has this status for the object's current generation."""
    if obj is None:
        return False
    found = _find_condition(obj, type_)
    if found is None:
        return False
    generation = (obj.get("metadata") or {}).get("generation", 0)
    observed = found.get("observedGeneration")
    if observed is None:
        observed = (obj.get("status") or {}).get("observedGeneration")
    if isinstance(observed, int) and observed < generation:
        return False
    return str(found.get("status", "")).lower() == status.lower()


def _spellings(value: Any) -> tuple[str, ...]:
    """Write a scalar as Go's ``%v`` does; a large float also without an exponent."""
    if value is None:
        return ("<nil>",)
    if isinstance(value, bool):
        return (str(value).lower(),)
    if isinstance(value, float) and abs(value) >= 1e6:
        digits = len(Decimal(repr(value)).normalize().as_tuple().digits)
        return (f"{value:.{digits - 1}e}", repr(value))
    return (str(value).strip(),)


def _path_holds(text: str, path: JsonPath, value: str | None, obj: Object | None) -> bool:
    try:
        found = [] if obj is None else path.find(obj)
    except MissingElement:
        # kubectl gives up here, but lists in a status grow while one waits.
        return False
    except JsonPathError as error:
        raise ValueError(f"cannot check {text!r}: {error}") from None
    if len(found) > 1:
        raise ValueError(
            f"cannot check {text!r}: it matches more than one value ({len(found)}); "
            "narrow it with an index or a filter"
        )
    if not found or value is None:
        return bool(found)
    if isinstance(found[0], dict | list):
        raise ValueError(
            f"cannot check {text!r}: it leads to a nested object or list; "
            "name a field in it, or leave out the value"
        )
    return value.strip() in _spellings(found[0])


def _parse_jsonpath_condition(text: str) -> Predicate:
    found = _JSONPATH.fullmatch(text)
    if found is None:
        raise ValueError("write jsonpath={.path} or jsonpath={.path}=value, with one expression")
    expression, value = found["braced"] or found["bare"], found["value"]
    if value is not None and not (value := value.strip("'\"")):
        raise ValueError("a value must follow the equals sign")
    if not expression.strip(" $@."):
        raise ValueError("the expression selects no field")
    # kubectl's relaxed syntax: the braces and the first dot are optional.
    path = parse_jsonpath(expression if expression[0] in ".$@[" else f".{expression}")
    return partial(_path_holds, text, path, value)


def _parse_status_condition(text: str) -> Condition:
    type_, equals, status = text.removeprefix("condition=").partition("=")
    if not type_.strip() or (equals and not status.strip()) or "=" in status:
        raise ValueError(_FORMS)
    if not text.startswith("condition="):
        # Without the prefix any typing error would read as the type of a condition.
        usual = status.lower() in ("", "true", "false", "unknown")
        custom = type_[0].isupper() and status.isalnum()
        is_keyword = type_.lower() in ("condition", "jsonpath", "create", "delete")
        if is_keyword or not _CONDITION_TYPE.fullmatch(type_) or not (usual or custom):
            raise ValueError(_FORMS)
    if text == type_:
        return Condition(text, partial(_is_in_state, type_), state=type_)
    return Condition(text, lambda obj: _has_condition(obj, type_, status or "True"), state=type_)


def _explained(text: str, explain: Callable[[Object], str], function: str = "") -> Condition:
    def holds(obj: Object | None) -> bool:
        return obj is not None and not explain(obj)

    return Condition(text, holds, explain, function=function)


def _parse_expression(text: str) -> Condition:
    from kube_actors.api.cel import DYN, CelError, Environment, Variable

    try:
        program = Environment({"object": Variable(DYN)}).compile(text)
    except CelError as error:
        raise ValueError(f"invalid CEL expression {text!r}: {error}") from None

    def explain(obj: Object) -> str:
        outcome = program.evaluate({"object": obj})
        problem = f"fails: {outcome.error}" if outcome.error else "is not true"
        return "" if outcome.value is True else f"{text} {problem}"

    return _explained(text, explain)


def _wrap_function(function: Callable[[Object], object]) -> Condition:
    name = getattr(function, "__name__", "the condition")

    def explain(obj: Object) -> str:
        try:
            result = plain_result("a condition", function(obj))
        except LookupError as error:
            return f"{name} raises {error!r}"
        # None is not a pass: ``obj["status"].get("readyReplicas")`` returns it.
        return "" if result else f"{name} returns {result!r}"

    return _explained("the predicate", explain, name)


def parse_condition(condition: str | Callable[[Object], object] | Condition) -> Condition:
    """Parse what ``kubectl wait --for`` takes, a phase or CEL, or wrap a function of the object.

    Args:
        condition: ``create``, ``delete``, ``condition=Ready``, ``condition=Ready=False`` (the
            prefix is optional), ``jsonpath={.status.podIP}``, ``jsonpath={.status.phase}=Running``,
            ``Running``, a CEL expression over ``object``, or a function that is called with the
            object whenever it exists. A field that it misses counts as false.

    Raises:
        ValueError: the string does not parse.
        TypeError: it is neither a string nor a plain function.
    """
    if isinstance(condition, Condition):
        return condition
    if not isinstance(condition, str):
        if not callable(condition):
            raise TypeError(f"a condition must be a string such as 'Available', not {condition!r}")
        return _wrap_function(condition)
    if condition.lower() == "delete":
        return Condition("delete", lambda obj: obj is None)
    if condition.lower() == "create":
        return Condition("create", lambda obj: obj is not None)
    if _CEL.match(condition):
        return _parse_expression(condition)
    try:
        if condition.startswith("jsonpath="):
            return Condition(condition, _parse_jsonpath_condition(condition))
        return _parse_status_condition(condition)
    except ValueError as error:
        with suppress(ValueError):  # An expression need not mention the object.
            return _parse_expression(condition)
        raise ValueError(f"invalid condition {condition!r}: {error}") from None


def pod_selector_of(obj: Object) -> str | None:
    """Return the label selector of a workload's or Service's pods, or None if it has none."""
    selector = (obj.get("spec") or {}).get("selector")
    if not isinstance(selector, dict):
        return None
    labels = selector.get("matchLabels") if "matchLabels" in selector else selector
    if not labels or not all(isinstance(value, str) for value in labels.values()):
        return None
    return ",".join(f"{key}={value}" for key, value in labels.items())


def pod_unready_reason(pod: Object) -> str:
    """Return why a pod is not Ready, from its container or scheduling status; "" if it is Ready."""
    status = pod.get("status") or {}
    ready = _find_condition(pod, "Ready") or {}
    if ready.get("status") == "True" or status.get("phase") == "Succeeded":
        return ""
    containers = [
        *(status.get("initContainerStatuses") or ()),
        *(status.get("containerStatuses") or ()),
    ]
    for each in containers:
        state = each.get("state") or {}
        for kind in ("waiting", "terminated"):
            found = state.get(kind) or {}
            if found.get("reason") not in (None, "Completed", "PodInitializing"):
                suffix = f": {found['message']}" if found.get("message") else ""
                ended = (each.get("lastState") or {}).get("terminated") or found
                code = f" (exit code {ended['exitCode']})" if "exitCode" in ended else ""
                return f"container {each['name']} {kind}: {found['reason']}{code}{suffix}"
    scheduled = _find_condition(pod, "PodScheduled") or {}
    if scheduled.get("status") == "False":
        return str(scheduled.get("message") or scheduled.get("reason"))
    return str(ready.get("message") or status.get("message") or status.get("phase", "Pending"))


def summary(obj: Object | None) -> str:
    """Summarize an object's phase and conditions for a timeout message."""
    if obj is None:
        return "it does not exist"
    status = obj.get("status") or {}
    parts = [f"phase {status['phase']}"] if "phase" in status else []
    for each in _conditions(obj):
        text = f"{each.get('type')}={each.get('status')}"
        explanation = each.get("message") or each.get("reason")
        # Most are good when they hold; ``Failed`` and ``ReplicaFailure`` are not.
        is_bad = each.get("status") != "True" or "Fail" in str(each.get("type"))
        parts.append(f"{text} ({explanation})" if explanation and is_bad else text)
    observed = status.get("observedGeneration")
    generation = (obj.get("metadata") or {}).get("generation")
    if isinstance(observed, int) and observed < (generation or 0):
        parts.append(f"as of generation {observed} of {generation}")
    return ", ".join(parts) or "its status is empty"
