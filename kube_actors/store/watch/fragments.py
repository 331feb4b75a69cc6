"""Watch fragmentation: splits a session's event batches into items of bounded size."""

from collections.abc import Sequence

from kube_actors.store.messages import Event, SessionItem, SessionKind, SharedItem
from kube_actors.store.watch.feeds import size_of_event


def split(events: tuple[Event, ...], bytes_max: int) -> list[tuple[Event, ...]]:
    """Split watch events into groups of at most ``bytes_max`` bytes.

    An event that is larger than that forms a group of its own.
    """
    parts: list[tuple[Event, ...]] = []
    part: list[Event] = []
    size = 0
    for event in events:
        event_bytes = size_of_event(event)
        if part and size + event_bytes > bytes_max:
            parts.append(tuple(part))
            part = []
            size = 0
        part.append(event)
        size += event_bytes
    parts.append(tuple(part))
    return parts


def items_of(
    watch_ids: Sequence[int],
    revision: int,
    parts: Sequence[tuple[Event, ...]],
    *,
    more: bool = False,
) -> list[SessionItem | SharedItem]:
    """Build the messages that deliver events to several watches on a shared stream.

    There is one message for each group of events in ``parts``. All but the last are marked as
    fragments, and the last is too if ``more`` is true.
    """
    items: list[SessionItem | SharedItem] = []
    last = len(parts) - 1
    for index, events in enumerate(parts):
        kind = SessionKind.EVENTS if events else SessionKind.PROGRESS
        item = SessionItem(watch_ids[0], kind, revision, events, fragment=more or index < last)
        items.append(item if len(watch_ids) == 1 else SharedItem(tuple(watch_ids), item))
    return items
