"""The apply loop: applies committed entries to the state, responds to clients and feeds watches.

Applying an entry is deterministic across members. Member-specific work follows it: the member that
accepted a request responds, the leader updates lease deadlines, and each notifies its own watchers.

Work that exceeds one event loop step (deleting very many keys, catching up on the log, taking a
snapshot) continues in a task, and later work waits in one queue. Raft and reads of committed data
continue meanwhile.
"""

from collections import deque
from collections.abc import Callable, Sequence
from typing import Any

import anyio
from attrs import field

from kube_actors._base.frozen import define, frozen
from kube_actors.actor import ActorError, Delivery
from kube_actors.raft import Entry, EntryType
from kube_actors.store.auth import AuthQuery, respond_to_query
from kube_actors.store.config import MemberConfig
from kube_actors.store.disk import StateSnapshot
from kube_actors.store.gc_pause import gc_disabled
from kube_actors.store.member.leases.lessor import Lessor
from kube_actors.store.member.proposals import Proposals
from kube_actors.store.messages import (
    Alarms,
    AtRevision,
    Batch,
    Command,
    CurrentRevision,
    IssueToken,
    LeaseKeepAlive,
    Leases,
    LeaseTimeToLive,
    ListAlarms,
    ListLeases,
    ListMembers,
    OutcomeUnknown,
    Range,
    decode_batch,
)
from kube_actors.store.state import (
    Applied,
    Keyspace,
    State,
    Steps,
    read_page,
    run_cooperatively,
    run_step,
)
from kube_actors.store.watch.watches import Watches

ReadRequest = (
    Range
    | CurrentRevision
    | LeaseKeepAlive
    | LeaseTimeToLive
    | ListMembers
    | ListLeases
    | ListAlarms
    | AuthQuery
    | IssueToken
)
"""Requests that are served from the local state once it is known to be recent enough."""

MANY_ENTRIES = 16
"""Queue length from which the garbage collector is paused while applying; pausing has a cost."""


@frozen(eq=False)
class _Read:
    delivery: Delivery
    request: ReadRequest


@define(eq=False)
class _SnapshotRequest:
    snapshot: StateSnapshot | None = None
    done: anyio.Event = field(factory=anyio.Event)


class Applier:
    """Applies committed entries to the state in order, and serves the requests that wait for them.

    Args:
        applied: The state, with the index and term of the last applied entry.
        freezing: Takes a snapshot of the state.
        config_applied: Called for each configuration entry.
        spawn: Starts a task owned by the member.
        now_s: The event loop's clock.
        pump: Lets the member resume work that waited for a long apply.
    """

    def __init__(
        self,
        config: MemberConfig,
        applied: Applied,
        freezing: Callable[[], Steps[StateSnapshot]],
        proposals: Proposals,
        config_applied: Callable[[Entry], None],
        spawn: Callable[..., Any],
        now_s: Callable[[], float],
        pump: Callable[[], None],
    ) -> None:
        self.applied = applied
        self.watches = Watches(
            applied.state.keyspace, spawn, config.watchers_max, config.request_bytes_max
        )
        self.lessor = Lessor(
            lambda: applied.state.leases, proposals, now_s, config.lease_checkpoint_s
        )
        self.remote_proposers: dict[int, None] = {}
        """On the leader: members whose forwarded commands were applied but not yet notified."""
        self.on_applied: Callable[[Keyspace], None] | None = None
        """Called after each command, before any client or watcher learns of it."""
        self._config = config
        self._config_applied = config_applied
        self._proposals = proposals
        self._is_leader = False
        self._proposed_batches: dict[int, tuple[int, Batch]] = {}
        self._freezing = freezing
        self._spawn = spawn
        self._pump = pump
        self._queue: deque[Entry | _Read | _SnapshotRequest] = deque()
        self._apply_steps: Steps[None] | None = None
        self._deferred_reads: deque[_Read] = deque()

    def proposed(self, index: int, term: int, batch: Batch) -> None:
        """Cache a batch that this member just proposed, so that applying it needs no decoding."""
        self._proposed_batches[index] = (term, batch)

    def apply(self, entries: Sequence[Entry]) -> None:
        """Apply committed entries, respond to waiting clients and notify watchers.

        Work that would block the event loop for too long continues in the background.
        ``self.applied.index`` shows how far it has got.
        """
        self._queue.extend(entries)
        self._start_draining()

    async def freeze(self) -> StateSnapshot:
        """Return a consistent snapshot of the state, taken between two entries."""
        request = _SnapshotRequest()
        self._queue.append(request)
        self._start_draining()
        await request.done.wait()
        assert request.snapshot is not None
        return request.snapshot

    def reset_work_budget(self) -> None:
        """Reset the budget that limits how much is applied without yielding to the event loop.

        Call it when other tasks have just had a chance to run.
        """
        self.applied.state.keyspace.work_budget.begin()

    def _start_draining(self) -> None:
        """Start draining the queue, unless that is already in progress."""
        if self._apply_steps is None:
            self._apply_steps = steps = self._drain_queue()
            if self._step(steps):
                self._spawn(self._continue_applying, steps)

    async def _continue_applying(self, steps: Steps[None]) -> None:
        has_more = True
        while has_more:
            await anyio.lowlevel.checkpoint()
            self.reset_work_budget()
            has_more = self._apply_steps is steps and self._step(steps)
            self._pump()

    def _step(self, steps: Steps[None]) -> bool:
        """Run one step and return whether work remains."""
        if len(self._queue) < MANY_ENTRIES:
            has_more = run_step(steps)
        else:
            with gc_disabled():
                has_more = run_step(steps)
        if not has_more:
            self._apply_steps = None
        self.watches.publish()
        self._free_compacted()
        return has_more

    def _drain_queue(self) -> Steps[None]:
        """Process queued entries, snapshot requests and reads, yielding when the budget is spent.

        A snapshot request stays queued until it is done, so it survives an interrupting
        ``restore``.
        """
        budget = self.applied.state.keyspace.work_budget
        while self._queue:
            if budget.is_exhausted():
                yield
            queued = self._queue.popleft()
            if isinstance(queued, Entry):
                yield from self._apply_entry(queued)
            elif isinstance(queued, _SnapshotRequest):
                self._queue.appendleft(queued)
                queued.snapshot = yield from self._freezing()
                self._queue.popleft()
                queued.done.set()
            else:
                self._reply(queued)

    def tick(self, tick: int) -> None:
        """Send periodic watch progress notifications and free compacted history."""
        if self._config.comes_round(self._config.progress_ticks, tick):
            self.watches.progress()
        self._free_compacted()

    def _free_compacted(self) -> None:
        keyspace = self.applied.state.keyspace
        if keyspace.untrimmed and not self.watches.busy:
            next(keyspace.trimming(), None)

    def _apply_entry(self, entry: Entry) -> Steps[None]:
        """Apply a membership change or a batch of commands, then advance the applied index.

        The batch cached by ``proposed`` is used only if its term matches, since another leader may
        have replaced the entry at that index.
        """
        applied = self.applied
        proposed_term, batch = self._proposed_batches.pop(entry.index, (0, None))
        if entry.type is EntryType.CONFIG:
            applied.state.roster.apply(entry)
            self._config_applied(entry)
        elif entry.data:
            if batch is None or proposed_term != entry.term:
                batch = decode_batch(entry.data)
            for command in batch.commands:
                result = yield from applied.state.applying(command)
                if self.on_applied:
                    self.on_applied(applied.state.keyspace)
                self._send_result(command, result)
                if applied.state.keyspace.work_budget.is_exhausted():
                    yield
        applied.index = entry.index
        applied.term = entry.term

    def _send_result(self, command: Command, result: object) -> None:
        """Send a command's result to the client that waits for it, if any."""
        if self._is_leader:
            self.lessor.applied(command, result)
            if command.member != self._config.member:
                self.remote_proposers[command.member] = None
        pending = self._proposals.resolve(command)
        if pending is None or pending.delivery is None:
            return
        if result is None:
            pending.delivery.fail(
                OutcomeUnknown("the request was skipped as a duplicate, so its result is unknown")
            )
        elif isinstance(result, ActorError):
            pending.delivery.fail(result)
        else:
            pending.delivery.reply(result)

    def lead(self, leads: bool) -> list[Delivery]:
        """Record whether this member is the leader, and restart lease tracking accordingly.

        Returns the pending lease keep-alive requests, which the new leader must serve.
        """
        self._is_leader = leads
        self.remote_proposers.clear()
        self._proposed_batches.clear()
        return self.lessor.stop()

    @property
    def leads(self) -> bool:
        """True if this member was last told that it is the leader, and so serves lease requests."""
        return self._is_leader

    def answer(self, delivery: Delivery, request: ReadRequest) -> None:
        """Serve a read from the current state. Key reads see only committed revisions."""
        read = _Read(delivery, request)
        if self._apply_steps is not None and isinstance(request, LeaseTimeToLive | ListLeases):
            self._queue.append(read)
        elif self._deferred_reads:
            self._deferred_reads.append(read)
        elif self.applied.state.keyspace.work_budget.is_exhausted():
            # Defer the read: many large reads in a row would block the event loop.
            self._deferred_reads.append(read)
            self._spawn(self._drain_reads)
        else:
            self._reply(read)

    async def _drain_reads(self) -> None:
        while self._deferred_reads:
            await anyio.lowlevel.checkpoint()
            self.reset_work_budget()
            while (
                self._deferred_reads and not self.applied.state.keyspace.work_budget.is_exhausted()
            ):
                self._reply(self._deferred_reads.popleft())

    def _reply(self, read: _Read) -> None:
        try:
            read.delivery.reply(self._execute_read(read.request))
        except ActorError as error:
            read.delivery.fail(error.with_traceback(None))

    def _execute_read(self, request: ReadRequest) -> Any:
        """Build a read's response from the local state, without checking how recent that is."""
        state = self.applied.state
        if isinstance(request, Range):
            return read_page(state.keyspace, request)
        if isinstance(request, ListMembers):
            return state.roster.members()
        if isinstance(request, ListAlarms):
            return Alarms(state.alarms.all())
        if isinstance(request, ListLeases):
            return Leases(tuple(lease.id for lease in state.leases.all()))
        if isinstance(request, CurrentRevision):
            return AtRevision(state.keyspace.revision)
        if isinstance(request, AuthQuery):
            return respond_to_query(state.accounts, request)
        assert isinstance(request, LeaseTimeToLive)
        return state.time_to_live(request, self.lessor.remaining_s(request))

    def restore(self, snapshot: StateSnapshot, restored_state: State | None = None) -> None:
        """Replace the state with a newer snapshot. Watchers resume from their current revision.

        ``restored_state`` is a state already built from the snapshot for this member's exclusive
        use.
        """
        state = restored_state or State.restore(snapshot.state)
        if self._apply_steps is not None:
            self._apply_steps.close()
            self._apply_steps = None
        self._spawn(run_cooperatively, self.applied.state.keyspace.discarding())
        self.applied.replace(state, snapshot.metadata)
        # The snapshot covers the entries that are still queued.
        self._queue = deque(item for item in self._queue if not isinstance(item, Entry))
        self._proposed_batches.clear()
        self._proposals.settle(state.sessions.has_applied)
        self.watches.restart(state.keyspace)
        self._start_draining()
