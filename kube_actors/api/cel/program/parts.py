"""Compiled CEL subexpressions (``Part``), with lazy conversion of JSON data.

A part is a function of the frame, which holds the cost spent, the cost limit and the variables. A
part's fixed cost is a number that its caller adds once; only data-dependent cost is counted while
it runs.
"""

from collections.abc import Callable
from typing import Any

from attrs import evolve, field, frozen

from kube_actors.api.cel.declarations import Declaration, Read
from kube_actors.api.cel.errors import CostExceeded
from kube_actors.api.cel.types import (
    BOOL,
    BYTES,
    DURATION,
    DYN,
    INT,
    STRING,
    TIMESTAMP,
    UINT,
    Type,
)

Frame = list[Any]
Run = Callable[[Frame], Any]

SPENT, LIMIT, VARIABLES = 0, 1, 2
_SIMPLE = frozenset((BOOL, BYTES, DURATION, INT, STRING, TIMESTAMP, UINT))


class Constant:
    """The value of a constant part."""

    def __init__(self, value: Any) -> None:
        self.value = value


@frozen
class Part:
    """A compiled subexpression. With a ``declaration``, its value is still unconverted JSON."""

    run: Run
    cost: int = 0
    type: Type = DYN
    declaration: Declaration | None = None
    constant: Constant | None = None
    # The variable's slot and the field names, if the part is just a field path.
    path: tuple[int, tuple[str, ...]] | None = field(default=None, kw_only=True)

    def read(self) -> "Part":
        """Return a part that converts this one's JSON to a CEL value."""
        return self._reading(self.declaration.read if self.declaration else None)

    def items_read(self) -> "Part":
        """Like ``read``, for a list or map whose items matter but whose equality rules do not."""
        declaration = self.declaration
        if declaration and declaration.item and declaration.item.read is None:
            return self._reading(None)
        return self.read()

    def _reading(self, read: Read | None) -> "Part":
        if self.declaration is None:
            return self
        if read is None:
            return evolve(self, declaration=None)
        run = self.run

        def run_read(frame: Frame) -> Any:
            value = run(frame)
            return None if value is None else read(value)

        return evolve(self, declaration=None, path=None, run=run_read)

    @property
    def comparable(self) -> bool:
        """True if Python's ``==`` equals CEL's for two values of this type."""
        return self.declaration.same if self.declaration else _comparable(self.type)


def _comparable(type_: Type) -> bool:
    """Allow only flat lists and maps: a tree built by an expression can be arbitrarily large."""
    return type_ in _SIMPLE or (
        type_.name in ("list", "map") and all(each in _SIMPLE for each in type_.parameters)
    )


def constant(value: Any, type_: Type) -> Part:
    """Return the part for a constant value."""
    return Part(lambda _: value, 0, type_, constant=Constant(value))


def entered(part: Part) -> Run:
    """Return a function that charges the fixed cost of a conditional part when it runs."""
    cost, run = part.cost, part.run
    if not cost:
        return run

    def counted(frame: Frame) -> Any:
        frame[SPENT] += cost
        return run(frame)

    return counted


def spend(frame: Frame, cost: int) -> None:
    """Charge ``cost`` in advance. Raises CostExceeded if it exceeds the limit."""
    frame[SPENT] += cost
    if frame[SPENT] > frame[LIMIT]:
        raise CostExceeded
