"""Invariants and their violations, shared by simulations, operator tests and live clusters.

This module imports nothing else of the package, so every layer can report a ``Violation``.
"""

import re
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from kube_actors._base.frozen import frozen

__all__ = ["Invariant", "InvariantViolation", "Livelock", "Violation", "Violations"]


def without_values(text: str) -> str:
    """Return the plain words of a violation's first line, which other runs of its bug share."""
    line = re.sub(r"""\[.*\]|\{.*\}|\(.*\)|(?<!\w)(['"]).*?\1""", " ", text.partition("\n")[0])
    words = (word.strip(".,:;") for word in line.split())
    return " ".join(each for each in words if each.isalpha() and each != "None")


@frozen
class Invariant:
    """A property that must hold: its name, and one sentence that states it."""

    name: str
    description: str = ""


@frozen
class Violation:
    """One failure of an invariant.

    Attributes:
        invariant: The name of the invariant.
        text: How it was violated.
        time_s: Seconds since the run began, on the run's own clock.
        step: The number of events of the run so far; 0 if the target does not count them.
        object: The object, member or actor that violated it; empty if there is no single one.
        faults: The faults that were active at that time, one description each.
    """

    invariant: str
    text: str
    time_s: float = 0.0
    step: int = 0
    object: str = ""
    faults: tuple[str, ...] = ()

    def __str__(self) -> str:
        where = f" by {self.object}" if self.object else ""
        return (
            f"{self.invariant}: violated at {self.time_s:.3f} s{where}: {self.text}\n"
            f"active faults: {'; '.join(self.faults) or 'none'}"
        )


class InvariantViolation(AssertionError):
    """Raised by a checker that ends the run at the first violation, which is ``violation``."""

    def __init__(self, violation: Violation) -> None:
        super().__init__(str(violation))
        self.violation = violation

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.violation,)


class Livelock(RuntimeError):
    """A simulated run keeps executing without virtual time passing."""


class Violations:
    """Collects the violations of one run, for checkers that do not raise.

    ``first`` keeps the first violation of each invariant, in the order found. Later ones are
    usually its consequences, so they are only counted, in ``counts``.

    Args:
        invariants: The invariants that may be reported, or their descriptions by name.
        moment: Returns the run's current step and time.
        faults: Returns the descriptions of the active faults.
        on_first: Called with the first violation of each invariant.
    """

    def __init__(
        self,
        invariants: Iterable[Invariant] | Mapping[str, str],
        moment: Callable[[], tuple[int, float]] = lambda: (0, 0.0),
        faults: Callable[[], Iterable[str]] = tuple,
        on_first: Callable[[Violation], None] = lambda violation: None,
    ) -> None:
        if isinstance(invariants, Mapping):
            invariants = map(Invariant, invariants.keys(), invariants.values(), strict=False)
        self.invariants = {each.name: each for each in invariants}
        self.first: dict[str, Violation] = {}
        self.counts: dict[str, int] = {}
        self._moment = moment
        self._faults = faults
        self._on_first = on_first

    def report(self, invariant: str, text: str, *, object: str = "") -> None:
        """Record a violation with the current time and the active faults.

        Raises:
            ValueError: The run has no invariant of that name.
        """
        if invariant not in self.invariants:
            known = ", ".join(self.invariants)
            raise ValueError(f"unknown invariant {invariant!r}; the invariants are {known}")
        self.counts[invariant] = self.counts.get(invariant, 0) + 1
        if invariant not in self.first:
            step, time_s = self._moment()
            violation = Violation(invariant, text, time_s, step, object, tuple(self._faults()))
            self.first[invariant] = violation
            self._on_first(violation)
