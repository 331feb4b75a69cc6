"""Inline cost budget ("piece") shared by all CEL evaluations in one unit of work.

The event loop has other requests to serve, and an expression's cost is known only when it runs. So
code on the loop sets a budget. Work that exceeds it is aborted by ``Lengthy``, which propagates
through all callers, and is redone off the loop. The budget counts cost, not time, so a run is the
same on any machine.
"""

from collections.abc import Callable
from contextvars import ContextVar
from typing import TypeVar

T = TypeVar("T")


class Lengthy(Exception):
    """The inline budget is exceeded. Not a ``CelError``, so that no expression can absorb it."""


PIECE: ContextVar[list[int] | None] = ContextVar("piece", default=None)
"""The remaining inline budget, in a one-item list that all evaluations within it decrement."""


def in_one_piece(work: Callable[[], T], cost_max: int) -> T:
    """Run pure ``work`` with an inline budget. Raises ``Lengthy``, and whatever ``work`` raises."""
    token = PIECE.set([cost_max])
    try:
        return work()
    finally:
        PIECE.reset(token)
