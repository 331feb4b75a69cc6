"""Wire format of Raft messages between store members.

Most are sent unchanged. An append carries its entries in parts, so that members in one process
share the values. Snapshots are sent in chunks (``snapshot_transfers.py``).
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, cast, get_args

from attrs import field

from kube_actors import raft
from kube_actors._base.frozen import frozen
from kube_actors.actor import Blob, message, register
from kube_actors.raft import ConfigState, Entry, EntryType, SnapshotMetadata
from kube_actors.store.messages import EntryData, parts_of
from kube_actors.store.state import FrozenState, State

register("raft.append_reply", raft.AppendReply)
register("raft.heartbeat", raft.Heartbeat)
register("raft.heartbeat_reply", raft.HeartbeatReply)
register("raft.vote", raft.Vote)
register("raft.vote_reply", raft.VoteReply)
register("raft.pre_vote", raft.PreVote)
register("raft.pre_vote_reply", raft.PreVoteReply)
register("raft.read_index", raft.ReadIndex)
register("raft.read_index_reply", raft.ReadIndexReply)
register("raft.transfer_leader", raft.TransferLeader)
register("raft.timeout_now", raft.TimeoutNow)
register("raft.config_state", ConfigState)
register("raft.snapshot_metadata", SnapshotMetadata)
register("raft.snapshot_chunk", raft.SnapshotChunk)
register("raft.snapshot_chunk_reply", raft.SnapshotChunkReply)

PlainMessage = (
    raft.AppendReply
    | raft.Heartbeat
    | raft.HeartbeatReply
    | raft.Vote
    | raft.VoteReply
    | raft.PreVote
    | raft.PreVoteReply
    | raft.ReadIndex
    | raft.ReadIndexReply
    | raft.TransferLeader
    | raft.TimeoutNow
)

_PLAIN_TYPES = frozenset(get_args(PlainMessage))


@message("raft.entry")
class CarriedEntry:
    """A Raft log entry as it is sent between members.

    For a batch of commands, ``values`` holds the stored values and ``header`` the rest of the
    encoding. A configuration change has only a header. Both are ``Blob`` objects, which members in
    one process share instead of copying.
    """

    index: int
    term: int
    type: EntryType
    header: Blob
    values: tuple[Blob, ...] = ()


@message("raft.append")
class CarriedAppend:
    """Raft's AppendEntries message as it is sent between members.

    Each entry's values are kept separate, so that members in one process can share them.
    """

    source: int
    target: int
    term: int
    previous_index: int
    previous_term: int
    entries: tuple[CarriedEntry, ...]
    commit: int


@frozen
class SnapshotData:
    """A received snapshot, already decoded. Raft treats it as opaque bytes.

    ``state`` is the immutable snapshot. ``ready`` is a mutable ``State`` already built from it,
    which only one member may use.
    """

    state: FrozenState = field(repr=False)
    size: int
    ready: State = field(repr=False)

    def __len__(self) -> int:
        return self.size


def carry(messages: Iterable[raft.Message]) -> Iterator[Any]:
    """Convert Raft messages to the form in which they are sent between members.

    Log entries that go to several members are converted only once. ``InstallSnapshot`` has no wire
    form and is yielded unchanged.
    """
    entries: Sequence[Entry] = ()
    wire_entries: tuple[CarriedEntry, ...] = ()
    for outgoing in messages:
        if type(outgoing) is not raft.Append:
            yield outgoing
            continue
        if outgoing.entries is not entries:
            entries = outgoing.entries
            wire_entries = tuple([_entry_to_wire(entry) for entry in entries])
        yield CarriedAppend(
            outgoing.source,
            outgoing.target,
            outgoing.term,
            outgoing.previous_index,
            outgoing.previous_term,
            wire_entries,
            outgoing.commit,
        )


def _entry_to_wire(entry: Entry) -> CarriedEntry:
    if entry.type is EntryType.CONFIG or not entry.data:
        return CarriedEntry(entry.index, entry.term, entry.type, Blob(entry.data))
    parts = parts_of(entry.data)
    values = cast(tuple[Blob, ...], parts.values)
    return CarriedEntry(entry.index, entry.term, entry.type, Blob(parts.header), values)


def is_raft_message(message: object) -> bool:
    """Check whether a wire message is a Raft message."""
    return type(message) in _WIRE_TYPES


def received(wire_message: object) -> raft.Message | None:
    """Convert a wire message to a Raft message, or return None if it is not one."""
    if isinstance(wire_message, CarriedAppend):
        return raft.Append(
            wire_message.source,
            wire_message.target,
            wire_message.term,
            wire_message.previous_index,
            wire_message.previous_term,
            tuple([_entry_from_wire(entry) for entry in wire_message.entries]),
            wire_message.commit,
        )
    return wire_message if type(wire_message) in _PLAIN_TYPES else None  # type: ignore[return-value]


def _entry_from_wire(entry: CarriedEntry) -> Entry:
    if entry.type is EntryType.CONFIG or not entry.header:
        return Entry(entry.index, entry.term, entry.header, entry.type)
    data = cast(bytes, EntryData(entry.header, entry.values))
    return Entry(entry.index, entry.term, data, entry.type)


_WIRE_TYPES = _PLAIN_TYPES | {CarriedAppend}
