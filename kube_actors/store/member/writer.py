"""The WAL writer task: persists Raft's Readys in order, with group commit, and takes snapshots.

This enforces "sync before you vote". Votes and append acknowledgements are in a Ready's
``messages_after_persist``. They are sent only after ``Disk.save`` has returned for that Ready and
all earlier ones, that is, after the ``fdatasync`` in ``disk/wal.py``. If a save fails,
nothing is sent and the member exits.

Readys that arrive during a save are saved together in the next one. Their committed entries are
already durable and are applied at once, so a busy disk does not delay responses. They wait only
behind a snapshot that is being installed.

Group commit waits a few loop iterations after an entry of four or more requests. Clients that wait
for their responses then share one sync instead of alternating. This helps most on a slow disk, and
costs a little on a fast disk.
"""

from collections.abc import Sequence
from typing import Protocol

import anyio

from kube_actors import raft
from kube_actors.actor.loop import run_in_thread_or_inline, running_library
from kube_actors.raft import Entry, HardState, Message, Ready
from kube_actors.store.allocator import trim_heap
from kube_actors.store.disk import Disk, DiskError, Recovered, SavesAtOnce, StateSnapshot
from kube_actors.store.group import Peers, Replica
from kube_actors.store.member.apply_loop import Applier
from kube_actors.store.member.raft_wire import SnapshotData

GARBAGE_BYTES_MAX = 8 << 20
"""How far the snapshot or log may exceed twice the state's size before a new snapshot is taken."""
SNAPSHOT_INTERVAL_S = 600.0
"""After this long, a snapshot is due as soon as the log is larger than the state.

A quiet store would otherwise take hours to reach the other limits, and grow all that time.
"""
LARGE_BATCH, LINGER_ITERATIONS = 4, 12
"""After an entry of at least ``LARGE_BATCH`` requests, delay the next by this many iterations.

Otherwise clients that wait for responses split into alternating groups, and each group pays for a
Raft round and three syncs. On an idle loop the delay is microseconds.
"""


class WriterCallbacks(Protocol):
    """The callbacks through which the WAL writer reports back to its member."""

    def send(self, messages: Sequence[Message]) -> None:
        """Send Raft messages whose data is now durable."""

    def restored(self) -> None:
        """React to a snapshot that was just installed."""

    def pump(self) -> None:
        """Process any new output of Raft, after the writer has told Raft what is now durable."""

    def fail(self, error: DiskError) -> None:
        """Stop the member because its disk cannot be trusted."""


class Writer:
    """Writes Raft's output (``Ready`` batches) to disk, then sends the messages that need it."""

    def __init__(
        self,
        replica: Replica,
        peers: Peers,
        applier: Applier,
        disk: Disk,
        recovered: Recovered,
        callbacks: WriterCallbacks,
    ) -> None:
        self._replica = replica
        self._peers = peers
        self._applier = applier
        self._disk = disk
        self._callbacks = callbacks
        self._inline_disk = disk if isinstance(disk, SavesAtOnce) else None
        self._flush = replica.actor.flush
        self.freeze = applier.freeze
        self._waiting: list[tuple[Ready, bool]] = []
        self._writing = self._lingering = False
        self.proposed = 0
        """How many requests this member has put into the entry that is saved next."""
        self._began_tick = 0
        self._wakeup = running_library().parking()
        self._hard_state: HardState | None = None
        self._installing = False
        self._saving_snapshot = False
        self._snapshot_lock = anyio.Lock()
        """One snapshot at a time: an older one of this member must not come after the leader's."""
        snapshot = recovered.snapshot
        self._snapshot_index = snapshot.metadata.index if snapshot else 0
        self._snapshot_bytes = replica.applied.state.keyspace.size_bytes
        self._now = replica.actor.clock.monotonic
        self._snapshot_due_s = self._now() + SNAPSHOT_INTERVAL_S

    @property
    def busy(self) -> bool:
        """True if any Ready is not yet durable."""
        return self._writing or bool(self._waiting)

    @property
    def is_free(self) -> bool:
        """True if the leader may propose the next batch of writes now.

        That is the case when no disk write is in progress and the writer is not pausing to collect
        more requests for the batch.
        """
        return not (self._lingering or self.busy)

    def is_stalled(self, ticks: int) -> bool:
        """Check whether the current disk write has taken at least ``ticks``."""
        return self._writing and self._peers.ticks - self._began_tick >= ticks

    def accept(self, ready: Ready) -> None:
        """Process one batch of Raft's output: apply its committed entries and write its new state.

        While a snapshot is being installed, applying is deferred.

        ``ready.messages_after_persist`` are sent once the write is durable, or at once if neither
        this batch nor an earlier one needs a sync.
        """
        replica = self._replica
        callbacks = self._callbacks
        if ready.snapshot is not None:
            self._installing = True
        apply_later = self._installing
        if ready.hard_state is not None:
            self._hard_state = ready.hard_state
        may_save_inline = ready.must_sync and not (self.busy or apply_later)
        # A follower saves first, because the leader waits for its acknowledgement. A leader applies
        # first, because its clients wait for their responses.
        is_leader, is_saved = replica.raft.is_leader, False
        if may_save_inline and not is_leader:
            is_saved = self._try_save_inline(ready)
        if ready.committed_entries and not apply_later:
            self._applier.apply(ready.committed_entries)
        if may_save_inline and is_leader:
            is_saved = self._try_save_inline(ready)
        if is_saved:
            replica.raft.advance(ready)
        elif ready.must_sync or self.busy or apply_later:
            if not self.busy:
                self._wakeup.wake()
            self._waiting.append((ready, apply_later))
        else:
            if ready.messages_after_persist:
                callbacks.send(ready.messages_after_persist)
            replica.raft.advance(ready)

    def _try_save_inline(self, ready: Ready) -> bool:
        """Try to save synchronously: on a fast disk that is cheaper than two task switches."""
        disk = self._inline_disk
        callbacks = self._callbacks
        if disk is None:
            return False
        # Flush first, so that the followers write in parallel with this disk.
        self._flush()
        try:
            saved = disk.save_at_once(self._hard_state, ready.entries)
        except DiskError as error:
            callbacks.fail(error)
            return False
        if saved:
            self._hard_state = None
            if ready.messages_after_persist:
                callbacks.send(ready.messages_after_persist)
                self._flush()
        return saved

    async def run(self) -> None:
        """Persist queued Readys until the member stops."""
        while True:
            while not self._waiting:
                await self._wakeup.wait()
            batch, self._waiting = self._waiting, []
            self._writing = True
            self._began_tick = self._peers.ticks
            hard_state, self._hard_state = self._hard_state, None
            await self._save([ready for ready, _ in batch], hard_state)
            self._writing = False
            for ready, apply_later in batch:
                if apply_later:
                    if ready.snapshot is not None:
                        data = received_data(ready.snapshot)
                        self._applier.restore(received_state(ready.snapshot), data.ready)
                        # Otherwise it would stay in memory until the next snapshot.
                        del data
                        self._callbacks.restored()
                    self._applier.apply(ready.committed_entries)
                if ready.messages_after_persist:
                    self._callbacks.send(ready.messages_after_persist)
            self._installing = any(deferred for _, deferred in self._waiting)
            # Acknowledging the last Ready acknowledges the whole batch.
            self._replica.raft.advance(batch[-1][0])
            self._lingering = self.proposed >= LARGE_BATCH
            self.proposed = 0
            self._callbacks.pump()
            if self._lingering:
                await self._linger()

    async def _linger(self) -> None:
        """Yield to the event loop a few times, so that more requests join the next entry."""
        for _ in range(LINGER_ITERATIONS):
            if self._waiting:
                break
            await anyio.lowlevel.checkpoint()
        self._lingering = False
        self._callbacks.pump()

    async def _save(self, readies: list[Ready], hard_state: HardState | None) -> None:
        """Make Readys durable together, in their order; return when they are. Raises DiskError."""
        entries: list[Entry] = []
        must_sync = False
        for ready in readies:
            must_sync = must_sync or ready.must_sync
            if ready.snapshot is not None:
                entries.clear()
                await self._persist_snapshot(received_state(ready.snapshot))
            if ready.entries:
                if entries and ready.entries[0].index <= entries[-1].index:
                    del entries[max(0, ready.entries[0].index - entries[0].index) :]
                entries.extend(ready.entries)
        if must_sync:
            await self._disk.save(hard_state, entries)
        elif self._hard_state is None:
            # A commit index alone is not worth a sync; it goes with the next one.
            self._hard_state = hard_state

    # -- snapshots of this member's own state

    def snapshot_if_due(self) -> None:
        """Start saving a snapshot if the log has grown enough or the data has shrunk enough."""
        replica = self._replica
        config = self._replica.config
        applied = replica.applied.index
        if self._saving_snapshot or self._installing or applied <= self._snapshot_index:
            return
        log_bytes = self._disk.size_bytes
        state_bytes = replica.applied.state.keyspace.size_bytes
        if (
            applied - self._snapshot_index >= config.snapshot_entries
            or log_bytes >= config.snapshot_log_bytes
            # The log and the snapshot still hold data that has been compacted since.
            or max(log_bytes, self._snapshot_bytes) > 2 * state_bytes + GARBAGE_BYTES_MAX
            or (log_bytes > state_bytes and self._now() >= self._snapshot_due_s)
        ):
            if not replica.knows_group:
                return
            self._saving_snapshot = True
            replica.spawn(self._save_snapshot)

    async def save_snapshot_now(self) -> None:
        """Take a snapshot and truncate the log, unless a snapshot is already being written."""
        replica = self._replica
        if not self._saving_snapshot and not self._installing and replica.knows_group:
            self._saving_snapshot = True
            await self._save_snapshot()

    async def _save_snapshot(self) -> None:
        """Save a snapshot of the applied state, compact Raft's log, and release freed memory.

        Gives up if a snapshot from the leader is being installed. Clears ``_saving_snapshot``,
        which the caller has set.
        """
        replica = self._replica
        snapshot = await self.freeze()
        if self._installing:
            self._saving_snapshot = False
            return
        metadata = snapshot.metadata
        node = replica.raft
        old_bytes = max(self._disk.size_bytes, self._snapshot_bytes)
        await self._persist_snapshot(snapshot)
        del snapshot
        self._saving_snapshot = False
        if node.first_index <= metadata.index <= node.applied_index:
            node.compact(
                raft.Snapshot(metadata), keep_entries=self._entries_to_keep(metadata.index)
            )
        if old_bytes > GARBAGE_BYTES_MAX:
            await run_in_thread_or_inline(trim_heap)

    async def _persist_snapshot(self, snapshot: StateSnapshot) -> None:
        async with self._snapshot_lock:
            if snapshot.metadata.index > self._snapshot_index:
                size = self._replica.applied.state.keyspace.size_bytes
                await self._disk.save_snapshot(snapshot)
                self._snapshot_index = snapshot.metadata.index
                self._snapshot_bytes = size
                self._snapshot_due_s = self._now() + SNAPSHOT_INTERVAL_S

    def _entries_to_keep(self, index: int) -> int:
        """Count the entries up to ``index`` to keep for lagging followers, within the limits."""
        config = self._replica.config
        log = self._replica.raft.log
        count = size = 0
        for position in range(index - log.offset - 1, -1, -1):
            size += len(log.entries[position].data)
            if count >= config.keep_entries or size > config.keep_log_bytes:
                break
            count += 1
        return count


def received_state(snapshot: raft.Snapshot) -> StateSnapshot:
    """Convert a snapshot received from another member to the form that a disk stores."""
    return StateSnapshot(snapshot.metadata, received_data(snapshot).state)


def received_data(snapshot: raft.Snapshot) -> SnapshotData:
    """Return the already decoded data of a snapshot received from another member."""
    data: object = snapshot.data
    assert isinstance(data, SnapshotData), "snapshots come decoded"
    return data
