r"""Messages of etcd's KV and Watch APIs: keys, transactions and watches.

Names and semantics are etcd's (https://etcd.io/docs/v3.5/learning/api/). Keys are bytes; a
``range_end`` of ``b""`` means the single key, ``b"\0"`` means every key from ``key`` on, and
anything else is the exclusive end. Values are ``Blob``: opaque, immutable and shared by reference
within one process.
"""

from enum import StrEnum
from typing import NewType

from kube_actors.actor import ActorError, Blob, message

Revision = NewType("Revision", int)


class SortTarget(StrEnum):
    """The field by which a range is sorted (etcd's RangeRequest.SortTarget)."""

    KEY = "key"
    VERSION = "version"
    CREATE = "create"
    MOD = "mod"
    VALUE = "value"


class SortOrder(StrEnum):
    """The sort order of a range read, as in etcd's RangeRequest.

    With NONE, the limit may be applied before any sorting.
    """

    NONE = "none"
    ASCEND = "ascend"
    DESCEND = "descend"


class CompareTarget(StrEnum):
    """The field of a key that a ``Compare`` tests (etcd's Compare.CompareTarget)."""

    VERSION = "version"
    CREATE = "create"
    MOD = "mod"
    VALUE = "value"
    LEASE = "lease"


class CompareResult(StrEnum):
    """The operator of a ``Compare`` (etcd's Compare.CompareResult)."""

    EQUAL = "="
    GREATER = ">"
    LESS = "<"
    NOT_EQUAL = "!="


class EventType(StrEnum):
    """The type of a watch event (etcd's Event.EventType)."""

    PUT = "put"
    DELETE = "delete"


@message("store.key_value")
class KeyValue:
    """One key at one revision; ``version`` counts puts since creation, 1 at creation."""

    key: bytes
    value: Blob
    create_revision: int
    mod_revision: int
    version: int
    lease: int = 0


@message("store.range")
class Range:
    """Read keys at ``revision`` (0: the newest). Linearizable unless ``serializable``."""

    key: bytes
    range_end: bytes = b""
    revision: int = 0
    limit: int = 0
    sort_order: SortOrder = SortOrder.NONE
    sort_target: SortTarget = SortTarget.KEY
    serializable: bool = False
    keys_only: bool = False
    count_only: bool = False
    min_mod_revision: int = 0
    max_mod_revision: int = 0
    min_create_revision: int = 0
    max_create_revision: int = 0


@message("store.ranged")
class Ranged:
    """Response to ``Range``.

    ``revision`` is the store's at the time of the read. ``count`` ignores the limit, and ``more``
    is set if the limit truncated the result. A member returns a large range in pages, which
    ``StoreClient`` joins: ``next_key`` is the start of the next page, or empty after the last.
    """

    revision: int
    kvs: tuple[KeyValue, ...]
    more: bool
    count: int
    next_key: bytes = b""


@message("store.compare")
class Compare:
    """A transaction's condition, which compares one field of a key (``target``) with an operand.

    The operand is ``value`` if the target is VALUE, and ``number`` for every other target.
    """

    key: bytes
    target: CompareTarget
    result: CompareResult
    number: int = 0
    value: bytes = b""
    range_end: bytes = b""


@message("store.put")
class Put:
    """Write a key. ``ignore_value`` and ``ignore_lease`` keep what an existing key has."""

    key: bytes
    value: Blob
    lease: int = 0
    prev_kv: bool = False
    ignore_value: bool = False
    ignore_lease: bool = False


@message("store.delete_range")
class DeleteRange:
    """Delete the keys of a range. ``prev_kv`` requests their previous key-values."""

    key: bytes
    range_end: bytes = b""
    prev_kv: bool = False


@message("store.put_done")
class PutDone:
    """Response to ``Put``. ``prev_kv`` is the replaced key-value, if requested and present."""

    prev_kv: KeyValue | None = None


@message("store.delete_done")
class DeleteDone:
    """Response to ``DeleteRange``. ``prev_kvs`` are the deleted key-values, if requested."""

    deleted: int
    prev_kvs: tuple[KeyValue, ...] = ()


@message("store.txn")
class Txn:
    """Transaction: run ``success`` if all comparisons hold, else ``failure``, in one revision."""

    compare: tuple[Compare, ...]
    success: "tuple[Range | Put | DeleteRange | Txn, ...]"
    failure: "tuple[Range | Put | DeleteRange | Txn, ...]" = ()


@message("store.txn_done")
class TxnDone:
    """Response to ``Txn``. ``revision`` is the store's revision after the transaction."""

    revision: int
    succeeded: bool
    responses: "tuple[Ranged | PutDone | DeleteDone | TxnDone, ...]"


@message("store.event")
class Event:
    """A watch event. For DELETE, ``kv`` has the key, the deletion's mod_revision and no value."""

    type: EventType
    kv: KeyValue
    prev_kv: KeyValue | None = None


@message("store.watch")
class Watch:
    """Stream events from ``start_revision`` on (0: from now). Opened with ``actor.stream``."""

    key: bytes
    range_end: bytes = b""
    start_revision: int = 0
    prev_kv: bool = False
    progress_notify: bool = False
    no_put: bool = False
    no_delete: bool = False


@message("store.watched")
class Watched:
    """One response on a watch stream: the events of one or more whole revisions, in order.

    Every event up to and including ``revision`` has now been delivered. A response without events
    is a progress notification. Every stream begins with one, which says that the watch is
    established.
    """

    revision: int
    events: tuple[Event, ...] = ()


@message("store.watched_part")
class WatchedPart:
    """Some of the watch events of a revision that is too large for one message.

    More parts may follow. A ``Watched`` message completes the revision.
    """

    events: tuple[Event, ...]


@message("store.current_revision")
class CurrentRevision:
    """Ask for the linearizable store revision (ReadIndex); answered by ``AtRevision``."""


@message("store.at_revision")
class AtRevision:
    """Response to ``CurrentRevision`` (the store's revision) or ``Compact`` (the compacted one)."""

    revision: int


@message("store.compact")
class Compact:
    """Discard history older than ``revision``. The response is ``AtRevision``."""

    revision: int


@message("store.compacted")
class Compacted(ActorError):
    """The requested revision was compacted: it is older than ``compact_revision``. List again."""

    compact_revision: int

    def __str__(self) -> str:
        return f"history before revision {self.compact_revision} is gone: list again"


@message("store.future_revision")
class FutureRevision(ActorError):
    """The requested revision is newer than the store's current revision."""

    revision: int

    def __str__(self) -> str:
        return f"revision {self.revision} has not happened yet"


@message("store.no_quorum")
class NoQuorum(ActorError):
    """No quorum took the request, and nothing was written.

    ``answering`` of ``members`` voters are reachable. If too few is not the reason, ``cause`` is.
    """

    answering: int
    members: int
    cause: str = ""

    def __str__(self) -> str:
        if self.cause:
            return f"the store is read-only: {self.cause}; nothing was written"
        return (
            f"the store is read-only: {self.answering} of {self.members} members answer and a "
            "majority is needed; nothing was written"
        )


@message("store.outcome_unknown")
class OutcomeUnknown(ActorError):
    """The write was proposed, but its result is unknown. It may have been or may yet be applied."""

    text: str


@message("store.invalid_request")
class InvalidRequest(ActorError):
    """The request can never succeed; ``text`` says why. Nothing was written."""

    text: str
