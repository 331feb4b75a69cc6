"""CEL list functions: cel-go's list library (version 3), Kubernetes' own, and sets."""

from collections.abc import Callable, Sequence
from functools import cmp_to_key
from itertools import pairwise
from typing import Any

from kube_actors.api.cel.costs import (
    ITEMS,
    NEW_LIST,
    Argument,
    Cost,
    Estimate,
    exactly,
    new_list,
    pairs,
)
from kube_actors.api.cel.errors import EvaluationError
from kube_actors.api.cel.functions.operators import contains, in_range, unsigned
from kube_actors.api.cel.functions.signatures import Row, table
from kube_actors.api.cel.values import NONE, Duration, Optional, Uint, compare, equal

_ORDERED = ("int", "uint", "double", "bool", "duration", "timestamp", "string", "bytes")


def _is_sorted(items: list[Any]) -> bool:
    return all(compare(left, right) <= 0 for left, right in pairwise(items))


def _extreme(name: str, sign: int) -> Callable[[list[Any]], Any]:
    def run(items: list[Any]) -> Any:
        if not items:
            raise EvaluationError(f"{name} called on empty list")
        found = items[0]
        for item in items:
            if compare(item, found) == sign:
                found = item
        return found

    return run


def _index(items: list[Any], wanted: Any) -> int:
    return next((index for index, item in enumerate(items) if equal(item, wanted)), -1)


def _last_index(items: list[Any], wanted: Any) -> int:
    found = _index(items[::-1], wanted)
    return len(items) - 1 - found if found >= 0 else -1


def _sorted(items: list[Any]) -> list[Any]:
    return sorted(items, key=cmp_to_key(compare))


def _distinct(items: list[Any]) -> list[Any]:
    found: list[Any] = []
    for item in items:
        if not contains(item, found):
            found.append(item)
    return found


def _flattened(items: list[Any], depth: int = 1) -> list[Any]:
    if depth < 0:
        raise EvaluationError("level must be non-negative")
    flat = list(items)
    while depth and any(isinstance(item, list) for item in flat):
        flat = [inner for item in flat for inner in (item if isinstance(item, list) else (item,))]
        depth -= 1
    return flat


def _flattening(items: list[Any], depth: int = 1) -> int:
    return 1 + NEW_LIST + len(items) * min(max(depth, 0), 1000)


def _estimate_flattening(arguments: Sequence[Argument]) -> Estimate:
    depth = arguments[1].literal if len(arguments) > 1 else 1
    times = max(0, depth) if isinstance(depth, int) else 2**64 - 1
    size = arguments[0].size
    return Estimate(size.times(exactly(times)).plus(exactly(1 + NEW_LIST)), size)


def _slice(items: list[Any], start: int, end: int) -> list[Any]:
    if start < 0 or end < 0:
        reason = "negative indexes not supported"
    elif start > end:
        reason = "start index must be less than or equal to end index"
    elif end > len(items):
        reason = f"list is length {len(items)}"
    else:
        return items[start:end]
    raise EvaluationError(f"cannot slice({start}, {end}), {reason}")


def _estimate_slicing(arguments: Sequence[Argument]) -> Estimate:
    start, end = arguments[1].literal, arguments[2].literal
    first = max(0, start) if isinstance(start, int) else 0
    last = max(0, end) if isinstance(end, int) else arguments[0].size.most
    size = exactly((last - first) % 2**64)
    return Estimate(size.plus(exactly(1 + NEW_LIST)), size)


def _estimate_range(arguments: Sequence[Argument]) -> Estimate:
    count = arguments[0].literal
    size = exactly(max(0, count) if isinstance(count, int) else 2**64 - 1)
    return Estimate(size.plus(exactly(1 + NEW_LIST)), size)


def _ends(name: str, index: int) -> Row:
    return (
        f"(list(A)).{name}() -> optional(A)",
        lambda items: Optional(items[index]) if items else NONE,
    )


def _total(zero: Any, add: Callable[[Any, Any], Any]) -> Callable[[list[Any]], Any]:
    def run(items: list[Any]) -> Any:
        total = zero
        for item in items:
            total = add(total, item)
        return total

    return run


_RANGE = Cost(lambda count: 1 + NEW_LIST + max(0, count), _estimate_range)
_SLICING = Cost(lambda _, start, end: 1 + NEW_LIST + max(0, end - start), _estimate_slicing)

LISTS = table(
    *((f"(list({kind})).isSorted() -> bool", _is_sorted, ITEMS) for kind in _ORDERED),
    ("(list(int)).sum() -> int", _total(0, lambda a, b: in_range(a + b)), ITEMS),
    ("(list(uint)).sum() -> uint", _total(Uint(0), lambda a, b: unsigned(a + b)), ITEMS),
    ("(list(double)).sum() -> double", _total(0.0, lambda a, b: a + b), ITEMS),
    (
        "(list(duration)).sum() -> duration",
        _total(Duration(0), lambda a, b: Duration(a.nanos + b.nanos)),
        ITEMS,
    ),
    *((f"(list({kind})).min() -> {kind}", _extreme("min", -1), ITEMS) for kind in _ORDERED),
    *((f"(list({kind})).max() -> {kind}", _extreme("max", 1), ITEMS) for kind in _ORDERED),
    ("(list(A)).indexOf(A) -> int", _index, ITEMS),
    ("(list(A)).lastIndexOf(A) -> int", _last_index, ITEMS),
    *(
        (f"(list({kind})).sort() -> list({kind})", _sorted, new_list(2, squared=True, orders=True))
        for kind in _ORDERED
    ),
    ("(list(A)).distinct() -> list(A)", _distinct, new_list(2, squared=True)),
    ("(list(A)).reverse() -> list(A)", lambda items: items[::-1], new_list(1)),
    ("(list(list(A))).flatten() -> list(A)", _flattened, Cost(_flattening, _estimate_flattening)),
    ("(list(dyn)).flatten(int) -> list(dyn)", _flattened, Cost(_flattening, _estimate_flattening)),
    ("(list(A)).slice(int, int) -> list(A)", _slice, _SLICING),
    ("lists.range(int) -> list(int)", lambda count: list(range(count)), _RANGE),
    _ends("first", 0),
    _ends("last", -1),
    (
        "sets.contains(list(A), list(A)) -> bool",
        lambda items, others: all(contains(item, items) for item in others),
        pairs(1),
    ),
    (
        "sets.equivalent(list(A), list(A)) -> bool",
        lambda left, right: (
            all(contains(item, left) for item in right)
            and all(contains(item, right) for item in left)
        ),
        pairs(2),
    ),
    (
        "sets.intersects(list(A), list(A)) -> bool",
        lambda left, right: any(contains(item, left) for item in right),
        pairs(1),
    ),
)
