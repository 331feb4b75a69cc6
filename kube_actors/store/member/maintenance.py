"""Member maintenance: storage quota, alarms, defragmentation, hashes and snapshot downloads."""

from collections.abc import Callable

import anyio

from kube_actors.actor import ActorError, Blob, Delivery
from kube_actors.store.group import (
    AddressBook,
    CorruptionCheck,
    Incarnation,
    Peers,
    Replica,
    serve_hash,
)
from kube_actors.store.member.proposals import Proposals, size_of
from kube_actors.store.member.writer import Writer
from kube_actors.store.messages import (
    ActivateAlarm,
    AlarmKind,
    CurrentRevision,
    Defragment,
    GetHash,
    GetSnapshot,
    MemberStarted,
    MemberStatus,
    NoSpace,
    Proposal,
    Range,
    Request,
    SnapshotPart,
)
from kube_actors.store.saved import encode_saved
from kube_actors.store.state import grows, run_cooperatively

MaintenanceRequest = Defragment | GetSnapshot | GetHash


class Maintenance:
    """Checks requests against the quota and alarms, and serves maintenance requests.

    ``status`` returns this member's status, which is the response to ``Defragment``.
    """

    def __init__(
        self,
        replica: Replica,
        peers: Peers,
        addresses: AddressBook,
        incarnation: Incarnation,
        proposals: Proposals,
        writer: Writer,
        status: Callable[[], MemberStatus],
    ) -> None:
        self._replica = replica
        self._peers = peers
        self._incarnation = incarnation
        self._proposals = proposals
        self._writer = writer
        self._status = status
        self._corruption = CorruptionCheck(replica, peers, addresses, self._propose)

    def _propose(self, request: Proposal) -> None:
        self._proposals.add(request, None, self._peers.ticks)

    def check_write(self, request: Request | MemberStarted) -> None:
        """Reject a write that an alarm forbids or that exceeds the quota. Raises NoSpace, Corrupt.

        Alarms are checked again at apply time; checking here only saves a log entry. The first
        write over quota activates the NOSPACE alarm for the whole group.
        """
        config = self._replica.config
        state = self._replica.applied.state
        state.alarms.check(request)
        quota = config.quota_bytes
        size = state.keyspace.size_bytes
        if not quota or size + config.request_bytes_max <= quota or not grows(request):
            return
        if size + size_of(request) > quota:
            text = f"{size} of {quota} bytes are used"
            self._propose(ActivateAlarm(config.member, AlarmKind.NOSPACE, text))
            raise NoSpace()

    def check_read(self, request: object) -> None:
        """Reject a key or revision read while a CORRUPT alarm is active. Raises Corrupt."""
        if isinstance(request, Range | CurrentRevision):
            self._replica.applied.state.alarms.check_corrupt()

    def tick(self) -> None:
        """Run the corruption check when it is due, and announce this member's start to the group.

        The announcement is written to the log once per start. It lets peers detect a copied or
        outdated disk later.
        """
        self._corruption.tick()
        self._register_start()

    def is_due(self, within_ticks: int) -> bool:
        """Check whether ``tick`` has anything to do within so many ticks."""
        return not self._is_registered() or self._corruption.is_due(within_ticks)

    def _is_registered(self) -> bool:
        sessions = self._replica.applied.state.sessions
        return sessions.incarnation(self._replica.number) == self._incarnation.run_id

    def _register_start(self) -> None:
        """Propose ``MemberStarted`` once per run, so that peers can recognize this disk."""
        replica = self._replica
        state = replica.applied.state
        if (
            replica.config.comes_round(replica.config.election_ticks, self._peers.ticks)
            and replica.raft.leader
            and replica.number in state.roster
            and not self._is_registered()
        ):
            self._propose(MemberStarted(replica.number, self._incarnation.number))

    def accept(self, delivery: Delivery, request: MaintenanceRequest) -> None:
        """Start a maintenance request in its own task."""
        if isinstance(request, GetHash):
            self._replica.spawn(serve_hash, self._replica.applied, delivery)
        elif isinstance(request, Defragment):
            self._replica.spawn(self._defragment, delivery)
        else:
            self._replica.spawn(self._send_snapshot, delivery)

    async def _defragment(self, delivery: Delivery) -> None:
        await self._writer.save_snapshot_now()
        await run_cooperatively(self._replica.applied.state.keyspace.trimming())
        delivery.reply(self._status())

    async def _send_snapshot(self, delivery: Delivery) -> None:
        """Stream the current state in the saved-snapshot file format."""
        writer = delivery.open()
        blocks: list[bytes] = []
        try:
            state = self._replica.applied.state
            state.alarms.check_corrupt()
            for block in encode_saved(await self._writer.freeze()):
                blocks.append(block)
                await anyio.lowlevel.checkpoint()
            remaining = sum(map(len, blocks))
            for block in blocks:
                remaining -= len(block)
                await writer.send(SnapshotPart(remaining, Blob(block)))
        except anyio.BrokenResourceError:
            return
        except ActorError as error:
            delivery.fail(error.with_traceback(None))
            return
        writer.close()
