"""One watch on one resource: a bounded buffer between the cache and a door.

The cache offers changes without waiting. A watcher that lets its buffer fill up loses only
itself: it is closed after what it holds, and its client watches again from where it was.
"""

from collections.abc import Callable, Sequence

import anyio
import orjson

from kube_actors.actor import Blob
from kube_actors.api import StatusError
from kube_actors.apiserver.cache.change import (
    ADDED,
    BOOKMARK,
    DELETED,
    ERROR,
    MODIFIED,
    Bookmark,
    Change,
    Form,
)
from kube_actors.apiserver.cache.entry import Entry
from kube_actors.apiserver.cache.selection import Selection
from kube_actors.client import WatchEvent

_BATCH_MAX = 256
_BATCH_BYTES_MAX = 256 * 1024
"""Of the initial events, which nobody shares: a slow reader keeps one batch of them."""


def _nobody() -> None: ...


class Watcher:
    """Read it with ``next_batch`` until that is empty: then it has ended, if it is ``closed``.

    Nobody waits here. Its door sets ``wake``, which is called when there is more or the end, in the
    midst of a change: it must be quick, wait for nothing and change nothing in the cache.
    """

    def __init__(
        self,
        selection: Selection,
        form: Form,
        *,
        bookmarks: bool,
        buffer_max: int,
        bytes_max: int,
        leave: "Callable[[Watcher], None]",
    ) -> None:
        self.selection = selection
        self.form = form
        self.bookmarks = bookmarks
        self.closed = False
        self.wake: Callable[[], None] = _nobody
        self._all = selection.everything
        self._present: list[Entry] = []
        self._initial: Sequence[tuple[str, Change | Bookmark]] = ()
        self._buffer: list[tuple[str, Change | Bookmark]] = []
        self._buffer_max = buffer_max
        self._held = 0
        self._bytes_max = bytes_max
        self._leave = leave

    def begin(self, present: list[Entry], initial: Sequence[tuple[str, Change | Bookmark]]) -> None:
        """Set what is to be read before any change that is offered later.

        ``present`` are objects that may be meant: they are looked into, and encoded, when they are
        read, so that one that reads slowly keeps no encoded object but its own batch.
        """
        self._present = present[::-1]
        self._initial = initial

    def offer(self, plainly: tuple[str, Change]) -> bool:
        """Take a change, given with its ``kind``, if it concerns this watcher; say whether."""
        if self.closed:
            return False
        # What all who select nothing are given is one object: a thousand would wake the collector.
        if self._all:
            return self._push(plainly)
        kind = self.kind_of(plainly[1])
        return kind is not None and self._push((kind, plainly[1]))

    def kind_of(self, change: Change) -> str | None:
        """Return what a change at a place it covers is to it, None if it is nothing."""
        before, after = change.before, change.after
        if self._all:
            return change.kind
        was = before is not None and self.selection.matches(before)
        if after is not None and self.selection.matches(after):
            return MODIFIED if was else ADDED
        return DELETED if was else None

    def offer_bookmark(self, bookmark: Bookmark) -> bool:
        """Take a bookmark if this watch asked for them; returns whether it did."""
        return self.bookmarks and not self.closed and self._push((BOOKMARK, bookmark))

    def _push(self, item: tuple[str, Change | Bookmark]) -> bool:
        if len(self._buffer) >= self._buffer_max or self._held > self._bytes_max:
            self.end()
            return True
        self._held += item[1].size
        self._buffer.append(item)
        return True

    def end(self) -> None:
        """Let the reader have what is buffered, then end the watch."""
        if not self.closed:
            self.closed = True
            self._leave(self)
            wake, self.wake = self.wake, _nobody
            wake()

    async def next_batch(self) -> list[WatchEvent]:
        """Return the next events in order, [] when there are none now."""
        while self._present:
            # Whoever sends them waits for nobody while its reader is quick.
            await anyio.lowlevel.checkpoint()
            batch = await self._events(self._next_present())
            if batch:
                return batch
        if self._initial:
            some, self._initial = self._initial[:_BATCH_MAX], self._initial[_BATCH_MAX:]
            return await self._events(some)
        buffer = self._buffer
        if not buffer:
            return []
        taken = buffer[:_BATCH_MAX]
        del buffer[:_BATCH_MAX]
        self._held = sum([item.size for _, item in buffer]) if buffer else 0
        return await self._events(taken)

    def _next_present(self) -> list[tuple[str, Change | Bookmark]]:
        """Look into the next objects that are there; none of them may be meant."""
        batch: list[tuple[str, Change | Bookmark]] = []
        size = 0
        for _ in range(min(_BATCH_MAX, len(self._present))):
            entry = self._present.pop()
            if self._all or self.selection.matches(entry):
                change = Change(entry.revision, None, entry)
                batch.append((ADDED, change))
                size += change.size
                if size >= _BATCH_BYTES_MAX:
                    break
        return batch

    async def _events(self, items: Sequence[tuple[str, Change | Bookmark]]) -> list[WatchEvent]:
        """Encode them, after what has to be waited for; if that cannot be had, the watch is told
        so and ends.
        """
        if items and self.form.prepare is not None:
            shown = (item.shown(kind) for kind, item in items if isinstance(item, Change))
            try:
                await self.form.prepare(entry.value for entry in shown)
            except StatusError as error:
                self._present, self._initial, self._buffer = [], (), []
                self.end()
                return [_error(error)]
        return [item.event(kind, self.form) for kind, item in items]


class Refusal:
    """A watch that cannot be: one ERROR event says why, then it has ended."""

    def __init__(self, error: StatusError) -> None:
        self.closed = True
        self.wake: Callable[[], None] = _nobody
        self._events = [_error(error)]

    async def next_batch(self) -> list[WatchEvent]:
        """Return the error, then []."""
        events, self._events = self._events, []
        return events

    def end(self) -> None:
        """Do nothing: it has ended."""


def _error(error: StatusError) -> WatchEvent:
    return WatchEvent(ERROR, Blob(orjson.dumps(error.status())), 0)
