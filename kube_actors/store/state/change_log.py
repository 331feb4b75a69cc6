"""Per-revision change log, oldest first: read by watches and trimmed by compaction. Pure.

It refers to the keyspace's versions and never copies them. History is long and most revisions
change one key, so a single change is stored without a tuple.
"""

from collections.abc import Iterator, Sequence

from kube_actors.store.messages import KeyValue


class ChangeLog:
    """The key versions that each revision wrote, which watches read as their events.

    ``first`` is the oldest revision that is still kept.
    """

    def __init__(self, first: int) -> None:
        self.first = first
        self._revisions: list[KeyValue | tuple[KeyValue, ...]] = []

    def __len__(self) -> int:
        return len(self._revisions)

    def add(self, changes: Sequence[KeyValue]) -> None:
        """Append the changes of the next revision; there must be at least one."""
        self._revisions.append(changes[0] if len(changes) == 1 else tuple(changes))

    def at(self, revision: int) -> tuple[KeyValue, ...]:
        """Return the changes of one revision; empty if it was trimmed or is in the future."""
        index = revision - self.first
        if not 0 <= index < len(self._revisions):
            return ()
        return _as_tuple(self._revisions[index])

    def size(self, revision: int) -> int:
        """Count the changes of one revision, cheaply: this is called several times per write."""
        index = revision - self.first
        if not 0 <= index < len(self._revisions):
            return 0
        changes = self._revisions[index]
        return len(changes) if type(changes) is tuple else 1

    def after(self, revision: int, limit: int) -> list[KeyValue] | None:
        """Return all changes made after a revision, or None if there are more than ``limit``.

        The revision must be at least ``self.first - 1``.
        """
        index = revision + 1 - self.first
        versions: list[KeyValue] = []
        for changes in self._revisions[index : index + limit + 1]:
            versions += _as_tuple(changes)
            if len(versions) > limit:
                return None
        return versions

    def forget(self, revisions: int) -> None:
        """Drop the changes of the oldest revisions; ``revisions`` is how many revisions to drop."""
        del self._revisions[:revisions]
        self.first += revisions

    def parts(self, limit: int) -> Iterator[list[tuple[KeyValue, ...]]]:
        """Yield the changes of all revisions, ``limit`` revisions at a time."""
        for index in range(0, len(self._revisions), limit):
            yield [_as_tuple(changes) for changes in self._revisions[index : index + limit]]


def _as_tuple(changes: KeyValue | tuple[KeyValue, ...]) -> tuple[KeyValue, ...]:
    return changes if isinstance(changes, tuple) else (changes,)
