"""Compilation of CEL comprehension macros to loops.

An iteration costs what it does in cel-go's expansion of the macro, which reads and writes an
accumulator. The budget is checked in every iteration, so a loop ends when it is exhausted.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cmp_to_key
from typing import Any

from kube_actors.api.cel.costs import NEW_LIST, new_list
from kube_actors.api.cel.declarations import Read
from kube_actors.api.cel.errors import CostExceeded, EvaluationError, no_such_overload
from kube_actors.api.cel.nodes import Fold
from kube_actors.api.cel.program.logic import truth
from kube_actors.api.cel.program.parts import LIMIT, SPENT, Frame, Part, Run, spend
from kube_actors.api.cel.values import compare, key_of, restored_key

# The cost of an iteration besides its condition, and the extra cost of collecting an item.
_TURNS = {"all": 3, "exists": 4}
_COLLECTING = {"transformMap": 3, "transformMapEntry": 2}
_LIST_COLLECTING = 2 + NEW_LIST
_SORTING = new_list(2, squared=True).actual

Items = Callable[[Frame], Iterable[Any]]


def fold(
    node: Fold,
    range_: Part,
    slots: Sequence[int],
    condition: Part | None,
    transform: Part | None,
) -> Part:
    """Compile a CEL comprehension macro, such as ``all`` or ``map``, to a loop.

    ``range_`` is the compiled list or map to iterate over. ``slots`` are the positions of the loop
    variables in the list of run-time variables.
    """
    items, slot = _items(range_, slots), slots[-1]
    turn = condition.cost if condition else 0
    chosen = truth(condition) if condition else None
    if node.macro in _TURNS:
        assert chosen is not None
        decisive = node.macro == "exists"
        run = _quantified(items, slot, chosen, turn + _TURNS[node.macro], decisive=decisive)
        return Part(run, range_.cost + 1, node.type)
    if node.macro == "exists_one":
        assert chosen is not None
        return Part(_only_one(items, slot, chosen, turn), range_.cost + 2, node.type)
    if node.macro == "filter":
        transform = _item_itself(range_, slot)
    assert transform is not None
    more = _COLLECTING.get(node.macro, _LIST_COLLECTING) + transform.cost
    if transform.constant is not None and more == _LIST_COLLECTING:
        more -= NEW_LIST
    collected = _collected(items, slot, chosen, turn, transform.run, more)
    finish: dict[str, Callable[[Frame], Any]] = {
        "transformMap": lambda frame: _keyed(collected(frame), frame, slots[0]),
        "transformMapEntry": lambda frame: _merged(collected(frame)),
        "sortBy": lambda frame: _sorted(collected(frame), frame, items),
    }
    made = finish.get(node.macro, lambda frame: list(collected(frame)))
    return Part(made, range_.cost + (3 if node.macro == "sortBy" else 1), node.type)


def _items(range_: Part, slots: Sequence[int]) -> Items:
    """Return a function that iterates over the last variable's values and sets the first of two."""
    over = range_.run
    if len(slots) == 1 and range_.type.name == "list":
        return over

    def keys(frame: Frame) -> Iterable[Any]:
        found = over(frame)
        if isinstance(found, list):
            return found
        if isinstance(found, dict):
            return map(restored_key, found)
        raise no_such_overload()

    def pairs(frame: Frame) -> Iterator[Any]:
        found = over(frame)
        if not isinstance(found, list | dict):
            raise no_such_overload()
        entries = enumerate(found) if isinstance(found, list) else found.items()
        for key, value in entries:
            frame[slots[0]] = restored_key(key)
            yield value

    return keys if len(slots) == 1 else pairs


def _quantified(items: Items, slot: int, holds: Run, turn: int, *, decisive: bool) -> Run:
    def run(frame: Frame) -> Any:
        failure: EvaluationError | None = None
        limit = frame[LIMIT]
        found = iter(items(frame))
        for item in found:
            frame[slot] = item
            frame[SPENT] += turn
            if frame[SPENT] > limit:
                raise CostExceeded
            try:
                if holds(frame) is decisive:
                    # The loop condition is charged once more if items remain.
                    frame[SPENT] += 0 if next(found, found) is found else 2 + decisive
                    return decisive
            except EvaluationError as error:
                failure = failure or error
        if failure is not None:
            raise failure
        return not decisive

    return run


def _only_one(items: Items, slot: int, holds: Run, turn: int) -> Run:
    def run(frame: Frame) -> bool:
        count = 0
        for item in items(frame):
            frame[slot] = item
            spend(frame, turn)
            if holds(frame):
                frame[SPENT] += 2
                count += 1
        return count == 1

    return run


def _collected(
    items: Items, slot: int, chosen: Run | None, turn: int, transform: Run, more: int
) -> Items:
    def run(frame: Frame) -> Iterator[Any]:
        for item in items(frame):
            frame[slot] = item
            spend(frame, turn)
            if chosen is None or chosen(frame):
                spend(frame, more)
                yield transform(frame)

    return run


def _item_itself(range_: Part, slot: int) -> Part:
    item = range_.declaration.item if range_.declaration else None
    read: Read | None = item.read if item and range_.type.name == "list" else None
    if read is None:
        return Part(lambda frame: frame[slot], 1)
    return Part(lambda frame: read(frame[slot]), 1)


def _keyed(values: Iterable[Any], frame: Frame, slot: int) -> dict[Any, Any]:
    return {key_of(frame[slot]): value for value in values}


def _merged(entries: Iterable[Any]) -> dict[Any, Any]:
    merged: dict[Any, Any] = {}
    for each in entries:
        for key, value in each.items():
            if key in merged:
                raise EvaluationError(f"insert failed: key {restored_key(key)} already exists")
            merged[key] = value
    return merged


def _sorted(keys: Iterable[Any], frame: Frame, items: Items) -> list[Any]:
    found = list(keys)
    spend(frame, _SORTING(found))
    order = cmp_to_key(compare)
    paired = zip(found, items(frame), strict=True)
    return [item for _, item in sorted(paired, key=lambda pair: order(pair[0]))]
