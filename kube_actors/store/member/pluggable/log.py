"""The shared log as one member uses it: runs its node, and submits requests to the group."""

from collections.abc import Callable, Sequence
from functools import partial
from itertools import count
from typing import Any, Final, cast

from kube_actors.actor import Actor, Blob
from kube_actors.consensus import LOG_KEY, Effects, LogReader, NodeDriver, Request
from kube_actors.raft import Entry
from kube_actors.store.config import MemberConfig
from kube_actors.store.disk import Disk, Recovered
from kube_actors.store.member.livelock import CHECK_EVERY, LivelockDetector
from kube_actors.store.member.pluggable.group import ProtocolGroup
from kube_actors.store.member.pluggable.peers import ProtocolPeers
from kube_actors.store.member.pluggable.submissions import Submissions, origin_of
from kube_actors.store.member.pluggable.wire import (
    NodeCodec,
    Presence,
    ProtocolMessage,
    Submit,
    Submitted,
    pack_batch,
    unpack_batch,
)
from kube_actors.store.messages import Batch, EntryData, parts_of

_REMEMBERED_MAX: Final = 4096
_IDLE_ROUNDS_MIN: Final = 3000
_ROUNDS_PER_ENTRY: Final = 4
"""A protocol may repair a log one entry at a time, which takes no time on an ideal network."""

PeerMessage = ProtocolMessage | Presence | Submit | Submitted


class ProtocolLog(NodeDriver):
    """One member's node, on the actor's network and the member's disk.

    ``pump`` is called when timers or writes may have given the member something to do. ``read``
    and ``write`` return the ID of their submission.

    Attributes:
        committed: The entries that the node has executed, for the member to take.
        length: The number of entries that the node has executed since it started.
    """

    def __init__(
        self,
        actor: Actor,
        config: MemberConfig,
        group: ProtocolGroup,
        disk: Disk,
        run_id: int,
        pump: Callable[[], None],
    ) -> None:
        protocol = group.protocol
        super().__init__(actor, protocol.node(config.member, config.founders, protocol.options))
        self.committed: list[Entry] = []
        self.length = self._rounds = 0
        self._last_input: object = None
        self.peers = ProtocolPeers(config)
        self.submissions = Submissions(config.member, config.members, run_id, config.election_ticks)
        self._config, self._disk, self._pump = config, disk, pump
        self._reader = LogReader(self.node, group.order)
        self._can_read = group.order == "apply" and "read" in self.node.functions
        self._codec = NodeCodec(protocol.node)
        self._livelock = LivelockDetector(actor, self._progress)
        self._accepted: dict[int, None] = {}
        self._last_sent: tuple[object, ProtocolMessage] | None = None

    def start(self, recovered: Recovered) -> None:
        """Start the node from the records on its disk."""
        first = recovered.snapshot.metadata.index if recovered.snapshot else 0
        self._indexes = count(first + len(recovered.entries) + 1)
        stored = (parts_of(entry.data) for entry in recovered.entries)
        records = tuple(self._codec.unpack(data.header, data.values) for data in stored)
        self.handle(self.node.on_start, records)

    def write(
        self, batch: Batch | None, done: Callable[[int], None], is_wanted: Callable[[], bool]
    ) -> int:
        """Append a batch, or a no-op. ``done`` gets its position, once this node executes it."""
        return self.submissions.add(partial(pack_batch, batch=batch), done, is_wanted)

    def read(self, done: Callable[[int], None], is_wanted: Callable[[], bool]) -> int:
        """Ask for the log's length: by the protocol's own reads if it can, else with a no-op."""
        if self._can_read:
            return self.submissions.add(lambda _: b"", done, is_wanted)
        return self.write(None, done, is_wanted)

    def submit(self) -> None:
        """Make the attempts that are due."""
        for target, request, batch in self.submissions.attempts(self.peers.ticks):
            self._send_to_member(target, Submit(request, Blob(batch)))

    def announce(self) -> None:
        """Tell the other members that this one is running."""
        status = self.node.status()
        term = status.term if isinstance(status.term, int) else 0
        presence = Presence(self.node.id, status.role == "leader", term, self.length)
        for member in self.node.nodes:
            if member != self.node.id:
                self._send_to_member(member, presence)

    def accept(self, message: PeerMessage) -> None:
        """Handle a message from a member, which may be this one."""
        if isinstance(message, ProtocolMessage):
            self.peers.record_contact(message.source)
            content = self._codec.unpack(message.header, message.batches)
            self.handle(self.node.on_message, message.source, content)
        elif isinstance(message, Presence):
            self.peers.record_presence(message)
        elif isinstance(message, Submitted):
            self.submissions.answered(message.request, message.length)
        elif message.request not in self._accepted:  # As in the lab, a node gets no request twice.
            self._accepted[message.request] = None
            if len(self._accepted) > _REMEMBERED_MAX:
                del self._accepted[next(iter(self._accepted))]
            value = self._codec.text(message.batch) if message.batch else None
            request = Request(message.request, "write" if value else "read", value, LOG_KEY)
            self.handle(self.node.on_request, request)

    def call(self, handler: Callable[..., None], out: Effects, *arguments: object) -> None:
        """Call a handler, and collect the entries that it executes."""
        self._last_input = arguments
        self._last_sent = None
        for value in self._reader.run(handler, out, *arguments):
            submission, data = unpack_batch(value)
            self.length += 1
            self.committed.append(Entry(self.length, 1, data))
            self.submissions.executed(submission, self.length)

    def flush(self) -> None:
        """Let the member apply what has been committed. Raises Livelock."""
        self._rounds += 1
        if not self._rounds % CHECK_EVERY:
            self._livelock.check(self._last_input)
        self._pump()

    def send(self, target: int, message: object) -> None:
        """Send one of the node's messages. A broadcast is encoded once."""
        if self._last_sent is None or self._last_sent[0] is not message:
            self._last_sent = message, ProtocolMessage(self.node.id, *self._codec.pack(message))
        self._send_to_member(target, self._last_sent[1])

    def encode_record(self, record: object) -> Entry:
        """Return the next entry of the disk's log, with the batches kept apart."""
        return Entry(next(self._indexes), 1, cast(bytes, EntryData(*self._codec.pack(record))))

    async def save(self, entries: Sequence[Entry]) -> None:
        """Append to the member's disk."""
        await self._disk.save(None, entries)

    def reply(self, request_id: int, value: Any) -> None:
        """Pass a read's result to the member that asked. A write's is ignored there."""
        self._send_to_member(
            origin_of(request_id), Submitted(request_id, value if type(value) is int else 0)
        )

    def reject(self, request_id: int) -> None:
        """Pass a rejection to the member that asked."""
        self._send_to_member(origin_of(request_id), Submitted(request_id, -1))

    def _progress(self) -> tuple[int, int]:
        entries = max(self.peers.length, self.node.status().last_index)
        return self.length, _IDLE_ROUNDS_MIN + _ROUNDS_PER_ENTRY * entries

    def _send_to_member(self, member: int, message: PeerMessage) -> None:
        if member == self.node.id:
            self.accept(message)
        else:
            self.actor.tell(self._config.address(member), message)
