"""The repetition of a failed run, by which every bug finder confirms a failure."""

from collections.abc import Callable, Iterable
from typing import Generic, TypeVar

from attrs import frozen

R = TypeVar("R")


@frozen
class Repetitions(Generic[R]):
    """The ``runs`` that repeated a failed run, and those among them that failed again."""

    runs: tuple[R, ...]
    failures: tuple[R, ...]

    @property
    def recurrence(self) -> tuple[int, int]:
        """In how many of how many repetitions the failure recurred."""
        return len(self.failures), len(self.runs)


def repeat(
    reruns: Iterable[R], fails: Callable[[R], object], *, counts_all: bool = False
) -> Repetitions[R]:
    """Take runs from a lazy iterable until one ``fails``; with ``counts_all``, to its end."""
    runs: list[R] = []
    failures: list[R] = []
    for run in reruns:
        runs.append(run)
        if fails(run):
            failures.append(run)
            if not counts_all:
                break
    return Repetitions(tuple(runs), tuple(failures))
