"""Validation of a Job's ``podFailurePolicy`` and ``successPolicy``.

The rules are ``validatePodFailurePolicy`` and ``validateSuccessPolicy`` in pkg/apis/batch.
"""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree, quote
from kube_actors.api.names import decimal_of
from kube_actors.api.validation.numbers import at_most, each_at, not_negative

_ACTIONS = ("Count", "FailIndex", "FailJob", "Ignore")
_OPERATORS = ("In", "NotIn")
_STATUSES = ("False", "True", "Unknown")
_RULES_MAX = 20
_CODES_MAX = 255
_PATTERNS_MAX = 20
_INDEXES_CHARS_MAX = 64 * 1024


def _chosen(tree: Tree, key: str, path: str, allowed: tuple[str, ...]) -> Causes:
    value = tree.get(key)
    if not value:
        shown = " ".join(quote(each) for each in allowed)
        yield Cause.required(f"{path}.{key}", f"valid values: [{shown}]")
    elif value not in allowed:
        yield Cause.not_supported(f"{path}.{key}", value, allowed)


def failure_policy(spec: Tree, path: str) -> Causes:
    """Validate ``podFailurePolicy``; each rule matches either exit codes or pod conditions."""
    policy, path = spec["podFailurePolicy"], f"{path}.podFailurePolicy"
    yield from at_most(policy, "rules", path, _RULES_MAX)
    inner = (spec.get("template") or {}).get("spec") or {}
    known = [*(inner.get("containers") or ()), *(inner.get("initContainers") or ())]
    containers = {each.get("name") for each in known}
    for rule, here in each_at(policy, "rules", path):
        yield from _failure_rule(spec, rule, here, containers)


def _failure_rule(spec: Tree, rule: Tree, path: str, containers: set[str | None]) -> Causes:
    if rule.get("action") == "FailIndex":
        if spec.get("backoffLimitPerIndex") is None:
            detail = "requires the backoffLimitPerIndex to be set"
            yield Cause.invalid(f"{path}.action", rule["action"], detail)
    else:
        yield from _chosen(rule, "action", path, _ACTIONS)
    codes, patterns = rule.get("onExitCodes"), rule.get("onPodConditions") or ()
    if codes is not None:
        yield from _exit_codes(codes, f"{path}.onExitCodes", containers)
    yield from at_most(rule, "onPodConditions", path, _PATTERNS_MAX)
    for pattern, here in each_at(rule, "onPodConditions", path):
        for fault in names.qualified_name(pattern.get("type") or ""):
            yield Cause.invalid(f"{here}.type", pattern.get("type") or "", fault)
        yield from _chosen(pattern, "status", here, _STATUSES)
    if codes is not None and patterns:
        yield _whole(path, "specifying both OnExitCodes and OnPodConditions is not supported")
    elif codes is None and not patterns:
        yield _whole(path, "specifying one of OnExitCodes and OnPodConditions is required")


def _whole(path: str, detail: str) -> Cause:
    """Return an "Invalid value" error that omits the value."""
    return Cause("FieldValueInvalid", path, f"Invalid value: {detail}")


def _exit_codes(codes: Tree, path: str, containers: set[str | None]) -> Causes:
    yield from _chosen(codes, "operator", path, _OPERATORS)
    name = codes.get("containerName")
    if name is not None and name not in containers:
        detail = "must be one of the container or initContainer names in the pod template"
        yield Cause.invalid(f"{path}.containerName", name, detail)
    values = codes.get("values") or []
    if not values:
        yield Cause.invalid(f"{path}.values", values, "at least one value is required")
    yield from at_most(codes, "values", path, _CODES_MAX)
    for place, code in enumerate(values):
        here = f"{path}.values[{place}]"
        if code == 0 and codes.get("operator") == "In":
            yield Cause.invalid(here, code, "must not be 0 for the In operator")
        if code in values[:place]:
            yield Cause.duplicate(here, code)
    if values != sorted(values):
        yield Cause.invalid(f"{path}.values", values, "must be ordered")


def success_policy(spec: Tree, path: str) -> Causes:
    """Validate ``successPolicy``; each rule needs valid succeeded indexes or a count."""
    if spec.get("completionMode") != "Indexed":
        detail = "requires indexed completion mode"
        yield Cause.invalid(f"{path}.successPolicy", spec["successPolicy"], detail)
        return
    rules, here = spec["successPolicy"].get("rules") or (), f"{path}.successPolicy.rules"
    if not rules:
        detail = "at least one rules must be specified when the successPolicy is specified"
        yield Cause.required(here, detail)
    if len(rules) > _RULES_MAX:
        yield Cause.too_many(here, len(rules), _RULES_MAX)
    for place, rule in enumerate(rules):
        yield from _success_rule(rule, spec.get("completions") or 0, f"{here}[{place}]")


def _success_rule(rule: Tree, completions: int, path: str) -> Causes:
    count, indexes = rule.get("succeededCount"), rule.get("succeededIndexes")
    if count is None and indexes is None:
        detail = "at least one of succeededCount or succeededIndexes must be specified"
        yield Cause.required(path, detail)
    named = None
    if indexes is not None:
        if len(indexes) > _INDEXES_CHARS_MAX:
            yield Cause.too_long(f"{path}.succeededIndexes", _INDEXES_CHARS_MAX)
        named, fault = count_indexes(indexes, completions)
        if fault:
            detail = f"error parsing succeededIndexes: {fault}"
            yield Cause.invalid(f"{path}.succeededIndexes", indexes, detail)
    if count is None:
        return
    yield from not_negative(rule, "succeededCount", path)
    for limit, meaning in (
        (completions, "the number of specified completions"),
        (named, "the number of indexes in the specified succeededIndexes field"),
    ):
        if limit is not None and count > limit:
            detail = f"must be less than or equal to {limit} ({meaning})"
            yield Cause.invalid(f"{path}.succeededCount", count, detail)


def count_indexes(text: str, completions: int) -> tuple[int, str]:
    """Return the number of indexes in a list such as ``1,3-5``, and an error message or "".

    Source: Kubernetes' ``validateIndexesFormat``.
    """
    total, before = 0, -1
    for part in text.split(",") if text else ():
        ends = part.split("-")
        if len(ends) > 2:
            rule = "an index interval can have at most two parts separated by '-'"
            return 0, f'the fragment "{part}" violates the requirement that {rule}'
        for end in ends:
            if decimal_of(end) is None:
                return 0, f'cannot convert string to integer for index: "{end}"'
            if int(end) >= completions:
                return 0, f'too large index: "{end}"'
        first, last = int(ends[0]), int(ends[-1])
        if first <= before:
            return 0, f"non-increasing order, previous: {before}, current: {first}"
        if len(ends) == 2 and first >= last:
            return 0, f"non-increasing order, previous: {first}, current: {last}"
        total, before = total + last - first + 1, last
    return total, ""
