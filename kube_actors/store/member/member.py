"""The store member actor: wires Raft, a disk and the replicated state together.

Its receive loop drains the mailbox in batches and never blocks on anything else. Raft messages that
do not depend on durability are sent at once. The rest follow after a single writer task has
persisted their data, many rounds per sync. ``Member`` builds the components in dependency order,
dispatches each message to its component, and processes all pending work in ``pump``.
"""

import logging
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from itertools import count
from typing import get_args

import anyio
from anyio.abc import TaskGroup
from attrs import evolve

from kube_actors import raft
from kube_actors.actor import Actor, Delivery, ReadMetrics, log_event
from kube_actors.actor.loop import unwrap_single
from kube_actors.raft import ConfigState, InstallSnapshot, Raft, RaftConfig
from kube_actors.store.config import MemberConfig
from kube_actors.store.disk import (
    Disk,
    DiskError,
    HasIdentityStore,
    IdentityStore,
    Recovered,
    VolatileIdentityStore,
)
from kube_actors.store.group import (
    AddressBook,
    Change,
    Greeted,
    Greeting,
    Incarnation,
    LeaderWatch,
    Membership,
    PeerHandshakes,
    Peers,
    Rebuild,
    Relayed,
    Replica,
    WatchLeader,
    describe_member,
    join,
    new_run_id,
    resume,
    seek_promotion,
    signed,
)
from kube_actors.store.member.apply_loop import Applier, ReadRequest
from kube_actors.store.member.commit_notices import CommitNotices
from kube_actors.store.member.forwarding import Forward
from kube_actors.store.member.livelock import CHECK_EVERY, LivelockDetector
from kube_actors.store.member.maintenance import Maintenance, MaintenanceRequest
from kube_actors.store.member.metrics import MemberMetrics
from kube_actors.store.member.proposals import Proposals
from kube_actors.store.member.proposer import Proposer
from kube_actors.store.member.quiescence import Quiesce, Quiescence, Unquiesce
from kube_actors.store.member.raft_wire import carry, is_raft_message, received
from kube_actors.store.member.reads import Reads
from kube_actors.store.member.requests import Requests
from kube_actors.store.member.retention import history_bytes
from kube_actors.store.member.snapshot_transfers import SnapshotTransfers
from kube_actors.store.member.ticker import Ticker
from kube_actors.store.member.writer import Writer
from kube_actors.store.messages import (
    GetStatus,
    InvalidRequest,
    MemberStarted,
    OnBehalf,
    Request,
    SessionCancel,
    SessionOpen,
    SessionProgress,
    Watch,
    WatchSession,
)
from kube_actors.store.state import Applied, State

logger = logging.getLogger(__name__)

WRITES = frozenset((*get_args(Request), MemberStarted))
"""The write request types, as a set: ``isinstance`` against so many would dominate dispatch."""

RECEIVE_MAX = 256
"""Maximum number of messages received before their effects are processed and other tasks run."""

IDLE_ROUNDS_MAX = 500
"""Far more rounds of Raft messages than the repair of a log needs."""

HISTORY_STEPS = 64
"""A quiescent member wakes when its history has grown by ``1 / HISTORY_STEPS`` of the limit."""


async def run_member(actor: Actor, config: MemberConfig, disk: Disk) -> None:
    """Run a store member until it is cancelled or removed from its group.

    Acknowledged writes are on the disks of a majority even if this raises.

    Args:
        actor: The actor to run as.
        config: The member's configuration.
        disk: Its storage. An identity stored on the disk overrides ``config.member``
            (``disk/identity.py``).

    Raises:
        DiskError: The disk cannot be trusted.
        RaftError: A Raft invariant was violated.
        Livelock: On virtual time, the members keep each other busy while no time passes.
    """
    identity_store = (
        disk.identity if isinstance(disk, HasIdentityStore) else VolatileIdentityStore()
    )
    serve = partial(_serve, actor, config, disk, identity_store)
    identity = identity_store.load()
    if identity.replacing or identity.rebuild:
        await Rebuild(actor, config, identity_store, serve).run()
    await serve()


async def _serve(
    actor: Actor, config: MemberConfig, disk: Disk, identity_store: IdentityStore
) -> None:
    """Run the member on the log that its disk has, under the ID that is stored there."""
    if member_id := identity_store.load().member:
        config = evolve(config, member=member_id, joining=True)
    # Shielded: if the open were cancelled halfway, the disk would never be closed.
    with anyio.CancelScope(shield=True):
        recovered = await disk.open()
    failure: BaseException | None = None
    member = None
    try:
        identity = await signed(disk, resume(actor, config, identity_store, recovered))
        incarnation = Incarnation(config, identity_store, identity, new_run_id(actor, recovered))
        async with anyio.create_task_group() as tasks:
            member = Member(actor, config, disk, recovered, incarnation, tasks)
            # Otherwise the recovered snapshot and log would stay in memory for the whole run.
            del recovered
            tasks.start_soon(member.writer.run)
            tasks.start_soon(member.ticker.run)
            if member.notices is not None:
                tasks.start_soon(member.notices.run)
            if config.joining and not identity.begun:
                tasks.start_soon(member.join)
            if identity.promote:
                tasks.start_soon(seek_promotion, member.replica, member.addresses, identity_store)
            await member.receive()
        assert member is not None
        failure = member.failure
    except BaseExceptionGroup as group:
        # A disk that fails does so for the log and a snapshot at once; the first says why.
        only_disk_errors = all(isinstance(cause, DiskError) for cause in group.exceptions)
        failure = group.exceptions[0] if only_disk_errors else unwrap_single(group)
    finally:
        if member is not None:
            member.release()
        with anyio.CancelScope(shield=True):
            await disk.close()
    if failure is not None:
        raise failure


def recovered_state(config: MemberConfig, recovered: Recovered) -> Applied:
    """Return the state from the disk's snapshot, or the group's initial state if there is none."""
    applied = Applied(ConfigState(config.founders))
    if recovered.snapshot is not None:
        snapshot = recovered.snapshot
        applied.replace(State.restore(snapshot.state), snapshot.metadata)
    return applied


def recovered_raft(actor: Actor, config: MemberConfig, recovered: Recovered) -> Raft:
    """Build the member's Raft node from the recovered hard state, snapshot and entries."""
    snapshot = recovered.snapshot
    return Raft(
        RaftConfig(
            id=config.member,
            election_ticks=config.election_ticks,
            heartbeat_ticks=config.heartbeat_ticks,
            election_ticks_max=config.election_ticks_max,
            pre_vote=config.pre_vote,
            check_quorum=config.check_quorum,
            quorum=config.quorum,
            forward_proposals=False,
            broadcast_commits=not config.commit_notice_s,
            acknowledge_commits=False,
        ),
        random=actor.random,
        members=config.founders,
        hard_state=recovered.hard_state,
        snapshot=raft.Snapshot(snapshot.metadata) if snapshot is not None else None,
        entries=recovered.entries,
    )


class Member:
    """One running store member: builds its components and dispatches messages to them.

    Apart from its long-running loops, all of its code is synchronous.
    """

    def __init__(
        self,
        actor: Actor,
        config: MemberConfig,
        disk: Disk,
        recovered: Recovered,
        incarnation: Incarnation,
        tasks: TaskGroup,
    ) -> None:
        """Build the components in dependency order.

        ``pump``, ``step``, ``fail``, ``send`` and ``restored`` are passed before the member is
        complete, so no component may call them from its constructor.
        """
        self._tasks = tasks
        self.failure: DiskError | None = None
        self.incarnation = incarnation
        self._leader_and_term = (0, 0)
        self._stopping = False
        self._reviewed_index = self._history_bytes = 0
        # The shared core, and the peers.
        applied = recovered_state(config, recovered)
        self._raft = recovered_raft(actor, config, recovered)
        self.replica = replica = Replica(actor, config, self._raft, applied, tasks.start_soon)
        members = self._raft.config_state
        self.peers = peers = Peers(config.member, members, config.election_ticks, config.quorum)
        self.addresses = addresses = AddressBook(replica)
        self._status = partial(describe_member, replica, peers, disk)
        # The group.
        self.membership = Membership(replica, peers, addresses, self._status)
        self.handshakes = PeerHandshakes(
            replica,
            peers,
            addresses,
            self.membership,
            incarnation,
            step=self._step,
            fail=self.fail,
        )
        self.leader_watch = LeaderWatch(replica, addresses, self.pump)
        # Pending requests, the applier and the writer.
        self.proposals = Proposals(config.member, incarnation.run_id, config.pending_max)
        self.reads = Reads(incarnation.run_id)
        self.metrics = MemberMetrics(self._status, self.proposals, disk)
        self.applier = Applier(
            config,
            applied,
            replica.freezing,
            self.proposals,
            self.membership.applied,
            tasks.start_soon,
            actor.clock.monotonic,
            self.pump,
        )
        self.writer = Writer(replica, peers, self.applier, disk, recovered, self)
        self.transfers = SnapshotTransfers(replica, peers, addresses, self.writer.freeze, self.pump)
        self.notices: CommitNotices | None = None
        if config.commit_notice_s:
            self.notices = CommitNotices(self._raft, config.commit_notice_s, self.pump)
        # Client request handling.
        request_queues = (self.proposals, self.reads, self.applier)
        self.maintenance = Maintenance(
            replica, peers, addresses, incarnation, self.proposals, self.writer, self._status
        )
        self.requests = Requests(replica, peers, addresses.address, *request_queues)
        self.proposer = Proposer(replica, peers, addresses, *request_queues, self.writer)
        self.quiescence = Quiescence(replica, peers, addresses, self.handshakes, self._is_idle)
        self.ticker = self._build_ticker()
        self.restored()

    def _build_ticker(self) -> Ticker:
        core = (self.replica, self.peers, self.incarnation)
        return Ticker(*core, self.writer, self.quiescence, self._heartbeat_callbacks(), self.pump)

    def _heartbeat_callbacks(self) -> Sequence[Callable[[], None]]:
        """Return the components' periodic callbacks, in the order they run at each heartbeat."""
        return (
            self.applier.reset_work_budget,
            self.handshakes.greet,
            self.membership.tick,
            self.maintenance.tick,
            self.transfers.tick,
            self.handshakes.end_bootstrap,
            lambda: self.requests.tick(self.writer.is_stalled(self.replica.config.election_ticks)),
            self.proposer.tick,
            lambda: self.applier.tick(self.peers.ticks),
            self._measure_history,
        )

    def _measure_history(self) -> None:
        self._history_bytes = history_bytes(self.replica.applied.state.keyspace)

    def _is_idle(self) -> bool:
        """Check that the periodic callbacks have nothing to do for as long as the ticker sleeps."""
        return (
            self.incarnation.begun
            and not (len(self.proposals) or self.reads.count or self.writer.busy)
            and self.membership.is_idle
            and self.transfers.is_idle
            and not self.maintenance.is_due(self.ticker.sleep_ticks_max)
            and not self._needs_maintenance()
        )

    def _needs_maintenance(self) -> bool:
        """Check for a lease that expires soon, and for history to compact or to free."""
        config = self.replica.config
        keyspace = self.replica.applied.state.keyspace
        growth_bytes = history_bytes(keyspace) - self._history_bytes
        return (
            bool(keyspace.untrimmed)
            or 0 < config.history_bytes_max // HISTORY_STEPS < growth_bytes
            or self.applier.lessor.is_due(self.ticker.sleep_ticks_max * config.tick_s)
        )

    # -- input

    async def receive(self) -> None:
        """Receive and dispatch messages in batches, forever."""
        actor = self.replica.actor
        self.handshakes.greet()
        if self.incarnation.begun and self._raft.config_state.voters == (self.replica.number,):
            self._raft.campaign()
        self.pump()
        livelock = LivelockDetector(actor, lambda: (self.replica.applied.index, IDLE_ROUNDS_MAX))
        for round_number in count(1):
            delivery = await actor.receive()
            if self.quiescence.active:
                self.ticker.catch_up()
            self._dispatch(delivery)
            batch_size = 1
            while batch_size < RECEIVE_MAX:
                try:
                    delivery = actor.receive_nowait()
                except anyio.WouldBlock:
                    break
                self._dispatch(delivery)
                batch_size += 1
            self.pump()
            if not round_number % CHECK_EVERY and is_raft_message(delivery.message):
                livelock.check(delivery.message)
            if batch_size == RECEIVE_MAX:
                # The mailbox may overflow, and only heartbeats repair the loss of a message.
                self.quiescence.wake()
                await anyio.lowlevel.checkpoint()
            self.applier.reset_work_budget()

    async def join(self) -> None:
        """Register this new member's disk ID in the group's log, then start to take part in Raft.

        The registration lets the group notice later if the member has lost its disk.
        """
        try:
            self.membership.ended = not await join(self.replica, self.addresses, self.incarnation)
        except DiskError as error:
            self.fail(error)
        else:
            self.handshakes.release()
            self.pump()

    def _dispatch(self, delivery: Delivery) -> None:
        """Route one message to its component. The caller runs ``pump`` afterwards.

        ``WatchLeader`` is never answered: the call fails when this member exits, which tells the
        follower. Any other message goes to ``_step``, which rejects unknown types.
        """
        message = delivery.message
        if is_raft_message(message):
            if type(message) in (raft.PreVote, raft.Vote):
                self.quiescence.wake()
            self._step(delivery)
        elif type(message) in WRITES:
            self.requests.write(delivery, message)
        elif isinstance(message, ReadRequest):
            self.requests.read(delivery, message)
        elif isinstance(message, OnBehalf):
            self.requests.handle_user_request(delivery, message)
        elif isinstance(message, Forward):
            if self.handshakes.accepts_peer(delivery.source):
                self.proposer.accept(message)
        elif isinstance(message, Watch):
            self.requests.watch(delivery, message)
        elif isinstance(message, WatchSession | SessionOpen | SessionCancel | SessionProgress):
            self.applier.watches.sessions.accept(delivery, message)
        elif isinstance(message, GetStatus):
            delivery.reply(self._status())
        elif isinstance(message, ReadMetrics):
            delivery.reply(self.metrics.read())
        elif isinstance(message, MaintenanceRequest):
            self.maintenance.accept(delivery, message)
        elif isinstance(message, Greeting | Greeted):
            self.handshakes.accept(delivery, message)
        elif isinstance(message, Change | Relayed):
            self.quiescence.wake()
            self.membership.accept(delivery, message)
        elif isinstance(message, raft.SnapshotChunk | raft.SnapshotChunkReply):
            if self.handshakes.accepts_peer(delivery.source):
                self.transfers.accept(message)
        elif isinstance(message, Quiesce | Unquiesce):
            self.quiescence.accept(delivery.source, message)
        elif not isinstance(message, WatchLeader):
            self._step(delivery)

    def _step(self, delivery: Delivery) -> None:
        """Pass a Raft message to the Raft node; reject any other message."""
        message = delivery.message
        raft_message = received(message)
        if raft_message is None:
            delivery.fail(InvalidRequest(f"{type(message).__name__} is not a store request"))
            return
        if self.handshakes.defer_if_unverified(delivery):
            return
        self.peers.record_contact(raft_message.source)
        try:
            self._raft.step(raft_message)
        except raft.UnknownMessage:
            return

    # -- output

    def pump(self) -> None:
        """Process all pending work: submit proposals, handle Raft's Readys and serve reads."""
        node = self._raft
        while True:
            if (node.leader, node.term) != self._leader_and_term:
                self._leader_changed()
            self.proposer.submit()
            self.membership.advance()
            self.handshakes.follow_config()
            if not node.has_ready():
                break
            ready = node.ready()
            if ready.messages:
                self.send(ready.messages)
            for read_state in ready.read_states:
                self.reads.confirm(read_state.context, read_state.index)
            self.writer.accept(ready)
            if self.notices is not None and ready.committed_entries and node.is_leader:
                self.notices.committed(self.applier.remote_proposers)
        if self.reads.count:
            self.requests.serve()
        self.writer.snapshot_if_due()
        if self.quiescence.active and self._reviewed_index != self.replica.applied.index:
            self._reviewed_index = self.replica.applied.index
            if self._needs_maintenance():
                self.quiescence.wake()
        if self.membership.ended and not node.is_leader and not self._stopping:
            self._stopping = True
            logger.warning(
                "%s was removed from its group and is stopping", self.replica.actor.address
            )
            self._tasks.cancel_scope.cancel()

    def send(self, messages: Sequence[raft.Message]) -> None:
        """Send Raft messages to their targets. Snapshots use a separate chunked transfer."""
        tell = self.replica.actor.tell
        address = self.addresses.address
        for message in carry(messages):
            target = address(message.target)
            if not self.handshakes.accepts_peer(target):
                continue
            if isinstance(message, InstallSnapshot):
                self.transfers.begin(message)
            else:
                tell(target, message)

    def restored(self) -> None:
        """Refresh peers and membership at startup or after a snapshot was installed."""
        self.handshakes.refresh()
        self.membership.check()

    def fail(self, error: DiskError) -> None:
        """Stop the member with an error."""
        self.failure = error
        self._tasks.cancel_scope.cancel()

    def release(self) -> None:
        """Free the log and history after all of the member's tasks have ended.

        Otherwise the memory would stay in use until one of the rare full garbage collections,
        because the components and the tasks' tracebacks form reference cycles.
        """
        vars(self.replica.applied.state.keyspace).clear()
        with suppress(raft.RaftError):
            self._raft.compact(raft.Snapshot(self._raft.snapshot_metadata()))

    def _leader_changed(self) -> None:
        """Handle a new leader or term: resend pending requests, which still apply only once."""
        self.quiescence.wake()
        node = self._raft
        now = self.peers.ticks
        previous_leader, _ = self._leader_and_term
        self.metrics.follow(node.leader, previous_leader)
        self._leader_and_term = (node.leader, node.term)
        self.proposer.forget_forwarded()
        self.leader_watch.follow()
        if node.is_leader:
            address = str(self.replica.actor.address)
            log_event(logger, logging.INFO, address, "leader-elected", term=node.term)
        if node.is_leader or self.applier.leads:
            for delivery in self.applier.lead(node.is_leader):
                self.reads.add(delivery, now)
        if node.leader:
            self.proposals.resend(now)
            self.reads.retry_overdue(now)
