"""Iterative deepening: chooses ever wider bounds (crashes, timeouts, …) for exhaustive search."""

import math
from collections.abc import Collection, Iterator
from typing import Final

from attrs import evolve

from kube_actors.consensus import Node
from kube_actors.lab.exhaustive.space import Bounds

_COUNTS: Final = ("timeouts", "requests", "crashes", "losses", "duplicates")
_FAULTS: Final = {
    "crashes": {"process", "crash", "kill"},
    "losses": {"network", "loss"},
    "duplicates": {"network", "duplicate"},
    "ordered": {"network", "reorder"},
}
_FIRST_STATES: Final = 2_000
_GROWTH: Final = 6
_FAILOVER_TIMEOUTS: Final = 2
"""A change of leader takes the candidate's timeout, and with pre-vote also a voter's."""

STALE_READ: Final = Bounds(timeouts=0, requests=2, ordered=True, clients=1)
"""The smallest bounds that hold a write and a later read at another node."""


def excluded_bounds(node: type[Node]) -> set[str]:
    """Return the fields of ``Bounds`` for the faults that a protocol assumes never happen."""
    return {name for name, faults in _FAULTS.items() if faults & {*node.excluded_faults}}


def walk_bounds(first: Bounds, fixed: Collection[str]) -> Bounds:
    """Return generous limits on timeouts, requests and faults, for use in random walks.

    The limits that ``fixed`` names are copied from ``first``.
    """
    wide = Bounds(
        timeouts=40,
        requests=24,
        crashes=16,
        losses=20,
        duplicates=4,
        terms=first.terms,
        functions=first.functions,
    )
    return evolve(wide, **{name: getattr(first, name) for name in fixed})


def covers(wide: Bounds, narrow: Bounds) -> bool:
    """Check whether the bounds ``wide`` allow every run that the bounds ``narrow`` allow."""
    return (
        all(getattr(wide, name) >= getattr(narrow, name) for name in _COUNTS)
        and (narrow.ordered or not wide.ordered)
        and (wide.slow_disks or not narrow.slow_disks)
        and (wide.clients or math.inf) >= (narrow.clients or math.inf)
    )


class Deepening:
    """Chooses the next ``Bounds`` to search, by widening those that were searched completely.

    Each limit, such as the number of crashes, is a direction in which the bounds can grow by one
    step. The cheapest direction is tried first. Each attempt has a budget of states. An attempt
    that exceeds its budget is repeated later with a larger budget, so that a direction in which the
    states explode does not starve the others.

    Most bugs need a change of leader, which takes more timeouts and is never the cheapest
    direction. So attempts with more timeouts get priority, as long as they have cost
    no more than all others together.

    Args:
        first: The bounds to begin with.
        fixed: The names of the fields of ``Bounds`` that are never widened.
    """

    def __init__(self, first: Bounds, fixed: Collection[str]) -> None:
        self._fixed = fixed
        self._budgets = {first: _FIRST_STATES}
        self._parent_states = {first: 0}
        self._abandoned: list[Bounds] = []
        self._failovers: list[Bounds] = []
        self._failover_credit = 0

    def next(self) -> tuple[Bounds, int | None] | None:
        """Return the next bounds to search, and the number of states that the search may visit.

        That number is None (unlimited) if no other bounds are ready to be searched.
        """
        unfinished = [*self._budgets, *self._abandoned]
        minimal = [
            bounds
            for bounds in self._budgets
            if not any(other is not bounds and covers(bounds, other) for other in unfinished)
        ]
        if not minimal:
            return None
        due = [each for each in minimal if each in self._failovers and self._failover_credit >= 0]
        bounds = min(due or minimal, key=self._cost)
        return bounds, self._budgets[bounds] if len(minimal) > 1 else None

    def postpone(self, bounds: Bounds) -> None:
        """Record that the search of some bounds hit its limit on states, to retry it later."""
        self._charge(bounds, self._budgets[bounds])
        self._budgets[bounds] *= _GROWTH

    def abandon(self, bounds: Bounds) -> None:
        """Stop trying these bounds, and all wider bounds."""
        del self._budgets[bounds]
        self._abandoned.append(bounds)

    def complete(self, bounds: Bounds, states: int, *, served: bool) -> None:
        """Record that ``bounds`` were searched completely, and queue wider bounds.

        ``served`` says that every kind of request got a reply. While it is False, only the number
        of timeouts is raised.
        """
        del self._budgets[bounds]
        self._charge(bounds, states)
        if served and not self._failovers:
            extras = range(1, _FAILOVER_TIMEOUTS + 1)
            self._failovers = [evolve(bounds, timeouts=bounds.timeouts + extra) for extra in extras]
        has_grown = states != self._parent_states[bounds]
        for name, wider in _widenings(bounds):
            # A crash that changes nothing may still lose an unfinished write.
            if not (has_grown or name == "slow_disks"):
                continue
            is_allowed = name not in self._fixed and (served or name == "timeouts")
            if is_allowed and wider not in self._parent_states:
                self._parent_states[wider] = states
                self._budgets[wider] = max(_FIRST_STATES, _GROWTH * states)

    def _charge(self, bounds: Bounds, states: int) -> None:
        self._failover_credit += -states if bounds in self._failovers else states

    def _cost(self, bounds: Bounds) -> int:
        """Estimate the cost of searching ``bounds``.

        The cost is the number of states that the search may visit, doubled for each timeout,
        request or fault that the bounds allow.
        """
        events = sum(int(getattr(bounds, name)) for name in _COUNTS)
        return self._budgets[bounds] << events


def _widenings(bounds: Bounds) -> Iterator[tuple[str, Bounds]]:
    for name in _COUNTS:
        yield name, evolve(bounds, **{name: getattr(bounds, name) + 1})
    if bounds.crashes:  # Without one, a late sync is no more than a late message.
        yield "slow_disks", evolve(bounds, slow_disks=True)
    yield "ordered", evolve(bounds, ordered=False)
    yield "clients", evolve(bounds, clients=None)
