"""CEL optional values: construction, presence tests and unwrapping."""

from typing import Any

from kube_actors.api.cel.errors import EvaluationError
from kube_actors.api.cel.functions.signatures import table
from kube_actors.api.cel.values import NONE, Duration, Optional, index_key


def _value(optional: Any) -> Any:
    if not optional.present:
        raise EvaluationError("optional.none() dereference")
    return optional.value


def _of_non_zero(value: Any) -> Optional:
    can_be_empty = isinstance(value, str | bytes | list | dict | int | float)
    zero = value is None or value == Duration(0) or (can_be_empty and not value)
    return NONE if zero else Optional(value)


def optional_item(target: Any, index: Any) -> Optional:
    """Implement CEL's ``target[?index]``: return the item as an optional, empty if missing.

    ``target`` is a list, a map, or an optional of either.
    """
    if type(target) is Optional:
        return optional_item(target.value, index) if target.present else NONE
    if isinstance(target, list):
        if isinstance(index, float) and index.is_integer():
            index = int(index)
        there = isinstance(index, int) and not isinstance(index, bool) and 0 <= index < len(target)
        return Optional(target[index]) if there else NONE
    if isinstance(target, dict) and not isinstance(index, list | dict):
        key = index_key(index)
        return Optional(target[key]) if key in target else NONE
    raise EvaluationError("no such overload")


def _unwrapped(optionals: list[Any]) -> list[Any]:
    for each in optionals:
        if type(each) is not Optional:
            raise EvaluationError(f"value {each} is not optional")
    return [each.value for each in optionals if each.present]


OPTIONALS = table(
    ("optional.of(A) -> optional(A)", Optional),
    ("optional.ofNonZeroValue(A) -> optional(A)", _of_non_zero),
    ("optional.none() -> optional(A)", lambda: NONE),
    ("optional.unwrap(list(optional(A))) -> list(A)", _unwrapped),
    ("(list(optional(A))).unwrapOpt() -> list(A)", _unwrapped),
    ("(optional(A)).value() -> A", _value),
    ("(optional(A)).hasValue() -> bool", lambda optional: optional.present),
    ("_[?_](list(A), int) -> optional(A)", optional_item),
    ("_[?_](map(A, B), A) -> optional(B)", optional_item),
    ("_[?_](optional(list(A)), int) -> optional(A)", optional_item),
    ("_[?_](optional(map(A, B)), A) -> optional(B)", optional_item),
    ("_[_](optional(list(A)), int) -> optional(A)", optional_item),
    ("_[_](optional(map(A, B)), A) -> optional(B)", optional_item),
    # The compiler handles these itself, to short-circuit them.
    (
        "(optional(A)).or(optional(A)) -> optional(A)",
        lambda left, right: left if left.present else right,
    ),
    ("(optional(A)).orValue(A) -> A", lambda left, right: left.value if left.present else right),
)
