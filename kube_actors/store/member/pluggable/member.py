"""The actor of a store member on a protocol: serves clients from the protocol's log."""

import logging
from collections.abc import Callable
from functools import partial
from typing import Any, Final

import anyio
from attrs import evolve

from kube_actors._base.invariants import Livelock
from kube_actors.actor import Actor, Delivery, ReadMetrics, Unreachable, log_event
from kube_actors.actor.loop import unwrap_single
from kube_actors.raft import ConfigState, SnapshotMetadata
from kube_actors.store.config import MemberConfig
from kube_actors.store.disk import (
    Disk,
    DiskError,
    HasIdentityStore,
    Identity,
    Recovered,
    StateSnapshot,
    VolatileIdentityStore,
)
from kube_actors.store.group import describe_state, new_run_id, resume, serve_hash, signed
from kube_actors.store.member.apply_loop import Applier, ReadRequest
from kube_actors.store.member.maintenance import send_snapshot
from kube_actors.store.member.member import RECEIVE_MAX, WRITES, recovered_state
from kube_actors.store.member.metrics import MemberMetrics
from kube_actors.store.member.pluggable.group import ProtocolGroup
from kube_actors.store.member.pluggable.log import PeerMessage, ProtocolLog
from kube_actors.store.member.proposals import Proposals
from kube_actors.store.member.reads import Reads
from kube_actors.store.member.requests import Requests
from kube_actors.store.member.retention import Retention
from kube_actors.store.messages import (
    Batch,
    Compact,
    GetHash,
    GetSnapshot,
    GetStatus,
    InvalidRequest,
    MemberStatus,
    OnBehalf,
    SessionCancel,
    SessionOpen,
    SessionProgress,
    Watch,
    WatchSession,
)
from kube_actors.store.state import Steps

logger = logging.getLogger(__name__)

_IN_FLIGHT_MAX: Final = 16
"""With so many open submissions, further requests wait and share the next."""


async def run_protocol_member(
    actor: Actor, config: MemberConfig, disk: Disk, group: ProtocolGroup
) -> None:
    """Run a store member on a protocol until it is cancelled.

    A disk that is marked for a rebuild starts empty, under the same ID.

    Raises:
        DiskError: The disk cannot be trusted, or belongs to another member or protocol.
        Livelock: On virtual time, the nodes keep each other busy while no time passes.
        Exception: The protocol raised it.
    """
    keeper = disk.identity if isinstance(disk, HasIdentityStore) else VolatileIdentityStore()
    if keeper.load().replacing or keeper.load().rebuild:
        keeper.set_aside()
        keeper.keep(Identity())
    with anyio.CancelScope(shield=True):
        recovered = await disk.open()
    try:
        place = f"{actor.address} on {group.protocol.name}"
        identity = await signed(disk, resume(actor, config, keeper, recovered, place))
        keeper.keep(evolve(identity, begun=True))
        async with anyio.create_task_group() as tasks:
            member = ProtocolMember(actor, config, disk, recovered, group, tasks.start_soon)
            member.log.start(recovered)
            for task in (member.log.run_events, member.log.run_writes, member.tick, member.receive):
                tasks.start_soon(task)
    except ExceptionGroup as errors:
        error = unwrap_single(errors)
        if isinstance(error, Exception) and not isinstance(error, DiskError | Livelock):
            group.observer.raised(config.member, error)
        raise error from None
    finally:
        group.observer.changed(config.member, None)
        with anyio.CancelScope(shield=True):
            await disk.close()


class ProtocolMember:
    """One running member. It is also the ``ServingReplica`` of its own ``Requests``.

    Its state is in memory, and is rebuilt at each start as the node executes the log again. Until
    the protocol has confirmed that it is current, it serves nothing that could be stale.
    """

    def __init__(
        self,
        actor: Actor,
        config: MemberConfig,
        disk: Disk,
        recovered: Recovered,
        group: ProtocolGroup,
        spawn: Callable[..., Any],
    ) -> None:
        self.actor, self.config, self.spawn = actor, config, spawn
        self.number = config.member
        self.leader = self._term = 0
        self._disk, self._group = disk, group
        self._view: object = None
        self._is_current = False
        self._known_length = self._read_probe = self._write_probe = 0
        self._confirmed: list[tuple[int, int]] = []
        """For each read whose index is not yet applied: that, and the revision it must see."""
        group.base = recovered.snapshot or group.base
        self.applied = applied = recovered_state(config, evolve(recovered, snapshot=group.base))
        applied.index = 0
        run_id = new_run_id(actor, recovered)
        self.log = ProtocolLog(actor, config, group, disk, run_id, self.pump)
        self._peers = self.log.peers
        self._proposals = proposals = Proposals(config.member, run_id, config.pending_max)
        self._reads = Reads(run_id)
        self._retention = Retention(config)
        self._metrics = MemberMetrics(self._status, proposals, disk)
        now_s = actor.clock.monotonic
        self.applier = Applier(
            config, applied, self._freezing, proposals, lambda _: None, spawn, now_s, self.pump
        )
        self.applier.on_applied = partial(group.observer.applied, self.number)
        self._requests = Requests(
            self, self._peers, config.address, proposals, self._reads, self.applier
        )
        group.observer.started(self.number, applied.state.keyspace.revision)

    async def receive(self) -> None:
        """Dispatch messages in batches, for ever."""
        while True:
            self.log.flush()
            self._dispatch(await self.actor.receive())
            self.applier.reset_work_budget()
            try:
                for _ in range(RECEIVE_MAX):
                    self._dispatch(self.actor.receive_nowait())
            except anyio.WouldBlock:
                continue
            await anyio.lowlevel.checkpoint()

    async def tick(self) -> None:
        """Do the periodic work, once for each heartbeat interval of the store's timings."""
        config, peers = self.config, self._peers
        while True:
            if config.comes_round(max(config.election_ticks // 3, 1), peers.ticks):
                self.log.announce()
            self.applier.reset_work_budget()
            self._requests.fail_overdue(is_disk_stalled=False)
            self.log.submissions.tick(peers.ticks)
            self._probe()
            if self._is_current:
                self._maintain()
            self.pump()
            await self.actor.sleep(config.tick_s * config.heartbeat_ticks)
            peers.ticks += config.heartbeat_ticks

    def pump(self) -> None:
        """Submit the queued requests, apply what is committed, and serve the reads."""
        log = self.log
        while True:
            self._follow_leader()
            self._finish_reads()
            self._submit()
            if not log.committed:
                break
            entries, log.committed = log.committed, []
            self.applier.apply(entries)
        self._finish_reads()

    def _dispatch(self, delivery: Delivery) -> None:
        message = delivery.message
        if isinstance(message, PeerMessage):
            self.log.accept(message)
        elif isinstance(message, GetStatus):
            delivery.reply(self._status())
        elif isinstance(message, ReadMetrics):
            delivery.reply(self._metrics.read())
        elif not self._is_current and _is_served_locally(message):
            delivery.fail(Unreachable(self.actor.address))
        elif type(message) in WRITES:
            self._requests.write(delivery, message)
        elif isinstance(message, ReadRequest):
            self._requests.read(delivery, message)
        elif isinstance(message, Watch):
            self._requests.watch(delivery, message)
        elif isinstance(message, OnBehalf):
            self._requests.handle_user_request(delivery, message)
        elif isinstance(message, WatchSession | SessionOpen | SessionCancel | SessionProgress):
            self.applier.watches.sessions.accept(delivery, message)
        elif isinstance(message, GetHash):
            self.spawn(serve_hash, self.applied, delivery)
        elif isinstance(message, GetSnapshot):
            self.spawn(send_snapshot, self, self.applier.freeze, delivery)
        else:
            text = f"a store on {self._group.protocol.name} does not offer {type(message).__name__}"
            delivery.fail(InvalidRequest(f"{text}: that needs the default store"))

    def _submit(self) -> None:
        config, log, now = self.config, self.log, self._peers.ticks
        if self._reads.needs_read_index and len(log.submissions) <= _IN_FLIGHT_MAX:
            context = self._reads.begin(now)
            done = partial(self._confirm, context, self._group.observer.revision)
            log.read(done, partial(self._reads.is_awaited, context))
        while self._proposals.queued and self._is_current and len(log.submissions) < _IN_FLIGHT_MAX:
            limits = config.batch_requests_max, config.batch_bytes_max
            if commands := self._proposals.next_batch(*limits, now):
                is_wanted = partial(self._proposals.awaits_any, commands)
                log.write(Batch(commands), self._peers.record_success, is_wanted)
        log.submit()

    def _confirm(self, context: bytes, expected_revision: int, length: int) -> None:
        self._peers.record_success(length)
        self._reads.confirm(context, length)
        self._confirmed.append((length, expected_revision))

    def _finish_reads(self) -> None:
        index, state = self.applied.index, self.applied.state
        if expected := [revision for length, revision in self._confirmed if length <= index]:
            self._confirmed = [read for read in self._confirmed if read[0] > index]
            self._group.observer.read(self.number, state.keyspace.revision, max(expected))
            if not self._is_current:
                self._is_current = True
                self._proposals.supersede(state.sessions.incarnation(self.number))
        if self._reads.count:
            self._requests.serve()

    def _probe(self) -> None:
        """Make requests of the member's own where no client's would tell how the protocol is.

        They show that a starting member is current, and that a minority can serve. A no-op also
        makes a node execute something after it has installed a snapshot, which reveals that.
        """
        log, peers = self.log, self._peers
        until_tick = peers.ticks + self.config.request_timeout_ticks

        def is_wanted() -> bool:
            return peers.ticks < until_tick

        is_behind = False
        if self.config.comes_round(self.config.election_ticks, peers.ticks):
            is_behind, self._known_length = log.length < self._known_length, peers.length
        is_in_doubt = not (self._is_current and peers.has_majority)
        if is_in_doubt and not self._confirmed and self._read_probe not in log.submissions:
            done = partial(self._confirm, b"", self._group.observer.revision)
            self._read_probe = log.read(done, is_wanted)
        if (is_behind or not peers.has_majority) and self._write_probe not in log.submissions:
            self._write_probe = log.write(None, peers.record_success, is_wanted)

    def _maintain(self) -> None:
        """Notify idle watchers. As the leader, expire leases and compact the history."""
        now = self._peers.ticks
        self.applier.tick(now)
        revision = self._retention.due(self.applied.state.keyspace, now)
        if self.applier.leads:
            self.applier.lessor.tick(now)
            if revision and self._retention.mark_proposed(revision):
                self._proposals.add(Compact(revision), None, now)

    def _follow_leader(self) -> None:
        status = self.log.node.status()
        leader = self._peers.leader(status)
        view = (status.role, status.term, leader, self._is_current)
        if view == self._view:
            return
        self._view = view
        self._group.observer.changed(self.number, status)
        self._metrics.follow(leader, self.leader)
        self.leader, self._term = leader, status.term if isinstance(status.term, int) else 0
        self.log.submissions.follow(leader)
        self.log.announce()
        leads = leader == self.number and self._is_current
        for delivery in self.applier.lead(leads):
            self._reads.add(delivery, self._peers.ticks)
        if leads:
            self.applier.lessor.begin()
            log_event(logger, logging.INFO, self.actor.address, "leader-elected", term=self._term)

    def _freezing(self) -> Steps[StateSnapshot]:
        metadata = SnapshotMetadata(self.applied.index, 1, ConfigState(self.config.founders))
        return StateSnapshot(metadata, (yield from self.applied.state.freezing()))

    def _status(self) -> MemberStatus:
        return describe_state(
            self,
            self._peers,
            self._disk,
            self._term,
            self.log.length,
            is_starting=not self._is_current,
        )


def _is_served_locally(message: object) -> bool:
    """Check whether a request is answered from the member's state, without asking the protocol."""
    local = Watch | WatchSession | GetSnapshot | GetHash | OnBehalf
    return isinstance(message, local) or getattr(message, "serializable", False)
