"""Watcher groups: watchers with the same selection share one event buffer.

A change is filtered and buffered once, however many watch: the proxies of all nodes use the same
selection, for example. The cache never waits for a watcher; one that falls too far behind is closed
without affecting the others.
"""

from collections.abc import Sequence
from typing import Protocol

from kube_actors.apiserver.cache.change import (
    BOOKMARK,
    Bookmark,
    Change,
    Form,
)
from kube_actors.apiserver.cache.selection import Selection
from kube_actors.client import WatchEvent

News = tuple[str, Change | Bookmark]
"""An event type and its change or bookmark."""


class Listener(Protocol):
    """The interface that a ``WatcherGroup`` needs from a watcher."""

    def wake(self) -> None:
        """Notify the watcher that new events have arrived after it had read all earlier ones."""

    def end(self) -> None:
        """Close a watcher that has fallen too far behind; it must then leave its group."""


class WatcherGroup:
    """A shared event buffer with one cursor per watcher.

    No watcher lags by more than ``buffer_max`` events or, apart from the last event, ``bytes_max``
    bytes.
    """

    __slots__ = (
        "_buffer_max",
        "_bytes_max",
        "_encoded",
        "_first",
        "_idle",
        "_news",
        "_offsets",
        "_places",
        "bookmarks",
        "selection",
    )

    def __init__(
        self, selection: Selection, *, bookmarks: bool, buffer_max: int, bytes_max: int
    ) -> None:
        self.selection, self.bookmarks = selection, bookmarks
        self._buffer_max, self._bytes_max = buffer_max, bytes_max
        self._news: list[News] = []
        # Cumulative byte offsets: one before each buffered event, and one after the last.
        self._offsets = [0]
        self._first = 0
        self._places: dict[Listener, int] = {}
        self._idle: dict[Listener, None] = {}
        self._encoded: tuple[Sequence[News], str, list[WatchEvent]] | None = None

    def __len__(self) -> int:
        return len(self._places)

    def join(self, listener: Listener) -> None:
        """Add a watcher, starting at the next event."""
        self._places[listener] = self._first + len(self._news)
        self._idle[listener] = None

    def leave(self, listener: Listener) -> list[News]:
        """Remove a watcher and return its unread events."""
        rest = self._news[self._places.pop(listener) - self._first :]
        self._idle.pop(listener, None)
        self._drop_if_all_idle()
        return rest

    def dismiss(self) -> None:
        """End all watchers of the group."""
        for listener in list(self._places):
            listener.end()

    def offer(self, change: Change, woken: dict[Listener, None]) -> None:
        """Buffer a change for the group's watchers if it matches their selectors.

        The watchers that were idle are added to ``woken``, for the caller to wake.
        """
        if (kind := self.selection.kind_of(change)) is not None:
            self._keep((kind, change), woken)

    def offer_bookmark(self, bookmark: Bookmark, woken: dict[Listener, None]) -> None:
        """Buffer a BOOKMARK event if the group's watchers asked for bookmarks.

        The watchers that were idle are added to ``woken``, for the caller to wake.
        """
        if self.bookmarks:
            self._keep((BOOKMARK, bookmark), woken)

    def take(self, listener: Listener, count: int) -> list[News]:
        """Return a watcher's next events; if there are none, it is woken when some arrive."""
        start = self._places[listener] - self._first
        taken = self._news[start : start + count]
        if taken:
            self._places[listener] += len(taken)
            if start + count >= len(self._news):
                self._idle[listener] = None
                self._drop_if_all_idle()
        return taken

    def encode(self, news: Sequence[News], form: Form) -> list[WatchEvent]:
        """Encode buffered changes and bookmarks as watch events in the output format ``form``.

        Do not modify the result, because several watchers often share it.
        """
        if self._encoded is not None and self._encoded[:2] == (news, form.name):
            return self._encoded[2]
        events = [item.event(kind, form) for kind, item in news]
        if self._news and len(self._places) > 1:
            self._encoded = news, form.name, events
        return events

    def _keep(self, news: News, woken: dict[Listener, None]) -> None:
        if self._is_full(0):
            for listener, place in list(self._places.items()):
                if self._is_full(place - self._first):
                    listener.end()
            self._drop(min(self._places.values(), default=self._first) - self._first)
        self._news.append(news)
        self._offsets.append(self._offsets[-1] + news[1].size)
        woken.update(self._idle)
        self._idle.clear()

    def _is_full(self, start: int) -> bool:
        held = self._offsets[-1] - self._offsets[start]
        return len(self._news) - start >= self._buffer_max or held > self._bytes_max

    def _drop_if_all_idle(self) -> None:
        if len(self._idle) == len(self._places):
            self._drop(len(self._news))

    def _drop(self, count: int) -> None:
        del self._news[:count], self._offsets[:count]
        self._first += count
        self._encoded = None
