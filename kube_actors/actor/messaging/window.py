"""What the two ends of a stream know of its items, and what must be said again. Pure.

Items have places, from 1. The reader allows places up to a limit and says up to which it has all;
the writer keeps what may be lost until then, so never more than one window. Source: go-back-N with
a receiver that keeps what comes early, as in RFC 9293, section 3.8.
"""

from itertools import islice
from typing import Generic, TypeVar

T = TypeVar("T")

AGAIN_S = 0.05
AGAIN_S_MAX = 0.5
"""After how long an end asks again over a link that loses; twice as long each time, up to this."""
KEPT_MAX = 1024
KEPT_BYTES_MAX = 32 << 20
"""What a writer keeps, whatever its reader allows: a loss further back breaks the stream.

The last item is kept however large it is.
"""
AGAIN_FREE = 8
"""Items that are sent again to a reader who asks although nothing has moved since it last did."""


class Outflow(Generic[T]):
    """The writer's end; the reader's first ``credit`` is the window for good."""

    __slots__ = ("_kept_bytes", "_kept_max", "_moved", "_window", "kept", "limit", "sent")

    def __init__(self, credit: int) -> None:
        self._window = self.limit = credit
        self._kept_max = min(credit, KEPT_MAX)
        self.sent = self._moved = self._kept_bytes = 0
        self.kept: dict[int, tuple[T, int]] = {}

    def add(self, item: T, size_bytes: int) -> int:
        """Return the place of one more; the caller has seen that it is within ``limit``.

        One that cannot be lost is given no size, and is not kept.
        """
        self.sent += 1
        if size_bytes:
            kept = self.kept
            self._kept_bytes += size_bytes
            # An honest reader has what lies a window back; another may allow all and confirm none.
            while kept and (len(kept) >= self._kept_max or self._kept_bytes > KEPT_BYTES_MAX):
                self._kept_bytes -= kept.pop(next(iter(kept)))[1]
            kept[self.sent] = item, size_bytes
        return self.sent

    def allow(self, limit: int) -> bool:
        """Hear a limit, which is one window beyond what was read; say whether it is news."""
        if limit <= self.limit:
            return False
        self.limit = limit
        if self.kept:
            self._forget(limit - self._window)
        return True

    def confirm(self, received: int) -> list[tuple[int, T]]:
        """Forget all up to a place; return the first of the others, with their places.

        To ask costs a reader nothing. So beyond ``AGAIN_FREE`` it gets two for each item that was
        sent, and for each that was forgotten, since it last asked (slow start, RFC 5681).
        """
        self._forget(received)
        before, self._moved = self._moved, 2 * self.sent - len(self.kept)
        again = islice(self.kept.items(), AGAIN_FREE + 2 * (self._moved - before))
        return [(place, item) for place, (item, _) in again]

    def _forget(self, received: int) -> None:
        self.kept = {place: each for place, each in self.kept.items() if place > received}
        self._kept_bytes = sum(size_bytes for _, size_bytes in self.kept.values())


class Inflow(Generic[T]):
    """The reader's end: ``items`` are in order and unread, ``last`` is known at the end."""

    __slots__ = ("_early", "_read", "_window", "is_due", "items", "last", "limit", "received")

    def __init__(self, credit: int) -> None:
        self._window = self.limit = credit
        self._early: dict[int, T] = {}
        self.items: list[T] = []
        self.received = self._read = 0
        self.is_due = False
        self.last: int | None = None

    @property
    def is_whole(self) -> bool:
        """Whether all has come, or more than the writer says that it has sent."""
        return self.last is not None and self.last <= self.received

    def accept(self, place: int, item: T) -> bool:
        """Put an item where it belongs, unless it is beyond the limit; say if more can be read."""
        if not self.received < place <= self.limit:
            return False
        if place > self.received + 1:
            self._early[place] = item
            return False
        self.received = place
        self.items.append(item)
        while self._early and self.received + 1 in self._early:
            self.received += 1
            self.items.append(self._early.pop(self.received))
        return True

    def take(self) -> T:
        """Read the next; when half a window has been read since ``move``, that ``is_due``."""
        self._read += 1
        self.is_due = (self.limit - self._read) * 2 <= self._window
        return self.items.pop(0)

    def move(self) -> int:
        """Return the limit that is one window beyond what was read."""
        self.limit, self.is_due = self._read + self._window, False
        return self.limit
