"""The revisions that a store's members have applied, as a tree that forks where they disagree."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple
from zlib import crc32

from kube_actors.apiserver.objects import split_key
from kube_actors.store.messages import KeyValue


class Change(NamedTuple):
    """One object that a revision has ``created``, ``updated`` or ``deleted``."""

    key: bytes
    verb: str
    checksum: int

    @classmethod
    def of(cls, kv: KeyValue) -> "Change":
        """Describe a version of a key."""
        return cls(kv.key, ("deleted", "created", "updated")[min(kv.version, 2)], crc32(kv.value))

    @property
    def object(self) -> str:
        """The object's name, such as ``pods/default/web``; the key itself outside the API."""
        parts = split_key(self.key)
        return "/".join(filter(None, parts[1:])) if parts else self.key.decode(errors="replace")


class Revision:
    """One revision of one branch, which ``member`` applied first."""

    __slots__ = ("changes", "children", "forks", "member", "number", "parent")

    def __init__(
        self,
        number: int,
        member: int = 0,
        changes: tuple[Change, ...] = (),
        parent: "Revision | None" = None,
    ) -> None:
        self.number, self.member, self.changes, self.parent = number, member, changes, parent
        self.children: list[Revision] = []
        self.forks: tuple[Revision, ...] = parent.forks if parent else ()
        """The revisions up to this one that are not their parent's first child."""
        if parent:
            self.forks += (self,) if parent.children else ()
            parent.children.append(self)

    def child(self, changes: Sequence[Change]) -> "Revision | None":
        """Return the next revision with these changes, if a member has applied it before."""
        return next((child for child in self.children if child.changes == changes), None)

    def conflicts_with(self, other: "Revision") -> bool:
        """Check that neither of two revisions follows from the other."""
        earlier, later = (self, other) if self.number <= other.number else (other, self)
        return earlier.forks != tuple(fork for fork in later.forks if fork.number <= earlier.number)

    def rivals(self) -> Iterator["Revision"]:
        """Yield the other children of this revision's parent, and all that follow from them."""
        pending = (
            [child for child in self.parent.children if child is not self] if self.parent else []
        )
        while pending:
            yield (revision := pending.pop())
            pending += revision.children
