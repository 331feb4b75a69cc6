"""Delta debugging (Zeller and Hildebrandt 2002): the engine of every shrinker.

``remove_chunks`` tries to remove large runs of a failure's parts, and then smaller ones. A shrinker
says what the parts are, and judges each candidate. ``minimize`` is the one for lists of faults: it
also weakens those that remain, and always returns the smallest list that was seen to fail.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence

from attrs import define, frozen


def remove_chunks[T](
    parts: Callable[[], Sequence[T]],
    remove: Callable[[Sequence[T]], bool | None],
    sizes: Iterable[int] | None = None,
    expired: Callable[[], bool] = lambda: False,
) -> bool:
    """Offer chunks of adjacent parts for removal; return True if the last pass removed one.

    Args:
        parts: Lists the parts of the smallest failure so far.
        remove: Tries the failure without a chunk. If it returns True, the parts are listed again,
            and those now in the chunk's place are tried next.
        sizes: The chunk size of each pass; by default half of the parts, halving down to one.
        expired: Ends the search early when it returns True.
    """
    if sizes is None:
        half = max(len(parts()) // 2, 1)
        sizes = (half >> shift for shift in range(half.bit_length()))
    removed = False
    for size in sizes:
        current, start, removed = parts(), 0, False
        while chunk := current[start : start + size]:
            if expired():
                return False
            if remove(chunk):
                current, removed = parts(), True
            else:
                start += size
    return removed


def coarse_sizes[T](parts: Callable[[], Sequence[T]], finest: int) -> Iterator[int]:
    """Yield chunk sizes that halve from all the parts down to ``1 / finest`` of those left."""
    size = count = len(parts())
    while size and size * finest >= count:
        yield size
        count = len(parts())
        size = min((size + 1) // 2, count) if size > 1 else 0


@frozen
class Minimized[T, F]:
    """The smallest ``faults`` that failed, the ``failure`` they caused, and the ``runs`` spent."""

    faults: tuple[T, ...]
    failure: F
    runs: int


def minimize[T, F](
    faults: Sequence[T],
    failure: F,
    reproduce: Callable[[tuple[T, ...]], F | None],
    *,
    weaken: Sequence[Callable[[T], T | None]] = (),
    keep: Callable[[T], bool] = lambda fault: False,
    runs_max: int = 400,
    expired: Callable[[], bool] = lambda: False,
) -> Minimized[T, F]:
    """Find a small subsequence of ``faults`` that still fails.

    Args:
        faults: The faults of a run that failed.
        failure: The failure of that run, such as a ``Violation``.
        reproduce: Runs again with other faults. Returns the failure if the same invariant is
            violated, otherwise None.
        weaken: Each returns a weaker form of a fault (shorter, fewer targets), or None if there
            is none. It is applied repeatedly while the run still fails.
        keep: Selects faults that may be weakened but never removed.
        runs_max: The most calls of ``reproduce``.
        expired: Ends the search early when it returns True.
    """
    search = _Search(tuple(faults), failure, reproduce, runs_max, expired)
    previous_best = None
    while search.best != previous_best and not search.is_exhausted:
        previous_best = search.best
        search.drop(keep)
        search.weaken(weaken)
    return Minimized(search.best, search.failure, search.runs)


@define
class _Search[T, F]:
    best: tuple[T, ...]
    failure: F
    reproduce: Callable[[tuple[T, ...]], F | None]
    runs_max: int
    expired: Callable[[], bool]
    runs: int = 0

    @property
    def is_exhausted(self) -> bool:
        return self.runs >= self.runs_max or self.expired()

    def fails(self, faults: tuple[T, ...]) -> bool:
        """Try a candidate, and keep it if it fails."""
        if self.is_exhausted:
            return False
        self.runs += 1
        failure = self.reproduce(faults)
        if failure is not None:
            self.best = faults
            self.failure = failure
        return failure is not None

    def drop(self, keep: Callable[[T], bool]) -> None:
        """Remove runs of faults: half of them at first, single ones at last."""

        def removable() -> list[int]:
            return [index for index, fault in enumerate(self.best) if not keep(fault)]

        def remove(indexes: Sequence[int]) -> bool:
            removed = set(indexes)
            return self.fails(
                tuple(fault for index, fault in enumerate(self.best) if index not in removed)
            )

        remove_chunks(removable, remove, expired=lambda: self.is_exhausted)

    def weaken(self, weakeners: Sequence[Callable[[T], T | None]]) -> None:
        for index in range(len(self.best)):
            for weakener in weakeners:
                while (weaker := weakener(self.best[index])) is not None:
                    if not self.fails((*self.best[:index], weaker, *self.best[index + 1 :])):
                        break
