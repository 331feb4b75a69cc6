"""etcd's Maintenance service, for the member behind this endpoint.

A snapshot is streamed like etcd's (chunks, then their SHA-256), but it is in this store's own
format. etcd's tools cannot restore it, and ours cannot restore a bbolt file.
"""

import hashlib
from collections.abc import AsyncIterator
from typing import Any

from kube_actors.etcd.failures import BAD_TRANSFEREE, NO_LEADER, NOT_LEADER
from kube_actors.etcd.schema import Parser, pb
from kube_actors.etcd.services.administration import Administration
from kube_actors.etcd.services.authenticator import Authenticator
from kube_actors.etcd.services.origin import Origin
from kube_actors.net.grpc import Code, GrpcError, Methods, Peer, ResponseWriter, Streaming, Unary
from kube_actors.store.backup import padding_of
from kube_actors.store.messages import (
    ActivateAlarm,
    AlarmKind,
    Defragment,
    DisarmAlarm,
    GetHash,
    GetStatus,
    ListAlarms,
    ListMembers,
    MemberStatus,
    MoveLeader,
)

_BLOB_BYTES = 64 << 10
VERSION = "3.5.1"
"""The etcd version reported to clients, which compare it to decide what the API supports."""
_GET, _ACTIVATE, _DEACTIVATE = 0, 1, 2
_KINDS = {1: AlarmKind.NOSPACE, 2: AlarmKind.CORRUPT}
_NUMBERS = {kind: number for number, kind in _KINDS.items()}


class MaintenanceService:
    """Implements etcd's Maintenance service for one member.

    It serves Alarm, Status, Defragment, Hash, HashKV, Snapshot and MoveLeader, and refuses
    Downgrade.
    """

    def __init__(
        self, administration: Administration, authenticator: Authenticator, origin: Origin
    ) -> None:
        self._administration = administration
        self._authenticator = authenticator
        self._origin = origin

    def methods(self) -> Methods:
        """Return the gRPC methods of ``etcdserverpb.Maintenance``, keyed by path."""
        service = "/etcdserverpb.Maintenance"
        return {
            f"{service}/Alarm": Unary(Parser(pb.AlarmRequest), self.alarm),
            f"{service}/Status": Unary(Parser(pb.StatusRequest), self.status),
            f"{service}/Defragment": Unary(Parser(pb.DefragmentRequest), self.defragment),
            f"{service}/Hash": Unary(Parser(pb.HashRequest), self.hash),
            f"{service}/HashKV": Unary(Parser(pb.HashKVRequest), self.hash_kv),
            f"{service}/Snapshot": Streaming(Parser(pb.SnapshotRequest), self.snapshot),
            f"{service}/MoveLeader": Unary(Parser(pb.MoveLeaderRequest), self.move_leader),
            f"{service}/Downgrade": Unary(Parser(pb.DowngradeRequest), self.downgrade),
        }

    async def alarm(self, request: Any, peer: Peer) -> Any:
        """Handle Alarm: list, activate or disarm NOSPACE and CORRUPT alarms."""
        kind = _KINDS.get(request.alarm)
        if request.action == _GET:
            await self._authenticator.check_known(peer)
            alarms = await self._administration.group(ListAlarms())
            chosen = [one for one in alarms.alarms if kind is None or one.kind is kind]
        else:
            await self._authenticator.check_administrator(peer)
            if kind is None or request.action not in (_ACTIVATE, _DEACTIVATE):
                raise GrpcError(Code.INVALID_ARGUMENT, "etcdserver: unknown alarm")
            change = ActivateAlarm if request.action == _ACTIVATE else DisarmAlarm
            alarms = await self._administration.group(change(request.memberID, kind))
            chosen = list(alarms.alarms)
        answer = pb.AlarmResponse()
        for one in chosen:
            answer.alarms.add(memberID=one.member, alarm=_NUMBERS[one.kind])
        return await self._origin.fill(answer)

    async def status(self, request: Any, peer: Peer) -> Any:
        """Handle Status: return this member's status, including alarms and sizes in bytes."""
        await self._authenticator.check_known(peer)
        status = await self._own()
        answer = pb.StatusResponse(
            version=VERSION,
            dbSize=status.size_bytes,
            dbSizeInUse=status.size_in_use_bytes,
            dbSizeQuota=status.quota_bytes,
            leader=status.leader,
            raftIndex=status.commit_index,
            raftAppliedIndex=status.applied_index,
            raftTerm=status.term,
            isLearner=status.learner,
            storageVersion="3.5.0",
        )
        if not status.leader:
            answer.errors.append(NO_LEADER)
        for alarm in status.alarms:
            answer.errors.append(f"memberID:{alarm.member} alarm:{alarm.kind.name} ")
        self._origin.stamp(answer.header, status, status.revision)
        return answer

    async def defragment(self, request: Any, peer: Peer) -> Any:
        """Defragment this member, and return when it is done."""
        await self._authenticator.check_administrator(peer)
        await self._administration.home(Defragment())
        return await self._origin.fill(pb.DefragmentResponse())

    async def hash(self, request: Any, peer: Peer) -> Any:
        """Handle Hash: return a hash of this member's data, truncated to 32 bits."""
        await self._authenticator.check_administrator(peer)
        found = await self._administration.home(GetHash(0))
        return await self._origin.fill(pb.HashResponse(hash=found.hash & 0xFFFFFFFF))

    async def hash_kv(self, request: Any, peer: Peer) -> Any:
        """Handle HashKV: return a 32-bit hash of the member's keys and values at a revision.

        The hashes of two members differ only if one of them is corrupt.
        """
        await self._authenticator.check_administrator(peer)
        found = await self._administration.home(GetHash(request.revision))
        answer = pb.HashKVResponse(
            hash=found.hash & 0xFFFFFFFF,
            compact_revision=found.compact_revision,
            hash_revision=found.revision,
        )
        return await self._origin.fill(answer)

    async def snapshot(
        self, requests: AsyncIterator[Any], answers: ResponseWriter, peer: Peer
    ) -> None:
        """Handle Snapshot: stream a backup of the member's data.

        As in etcd, the data is padded to whole pages and followed by its SHA-256 digest.
        """
        await self._authenticator.check_administrator(peer)
        async for _ in requests:
            break
        digest = hashlib.sha256()
        total = 0
        async with self._administration.snapshot() as parts:
            async for part in parts:
                data = bytes(part.data)
                total += len(data)
                if not part.remaining_bytes:
                    data += padding_of(total)
                digest.update(data)
                for start in range(0, len(data), _BLOB_BYTES):
                    blob = data[start : start + _BLOB_BYTES]
                    left = part.remaining_bytes + len(data) - start - len(blob)
                    await answers.send(pb.SnapshotResponse(remaining_bytes=left, blob=blob))
        await answers.send(pb.SnapshotResponse(remaining_bytes=0, blob=digest.digest()))

    async def move_leader(self, request: Any, peer: Peer) -> Any:
        """Handle MoveLeader; this member must be the leader, and the target another voter."""
        await self._authenticator.check_administrator(peer)
        status = await self._own()
        if status.leader != status.member:
            raise GrpcError(Code.FAILED_PRECONDITION, NOT_LEADER)
        listed = await self._administration.group(ListMembers(True))
        if request.targetID not in [one.id for one in listed.members if not one.learner]:
            raise GrpcError(Code.FAILED_PRECONDITION, BAD_TRANSFEREE)
        await self._administration.home(MoveLeader(request.targetID))
        return await self._origin.fill(pb.MoveLeaderResponse())

    async def _own(self) -> MemberStatus:
        """Get the home member's status, without failover, which would hide that it is down."""
        status = await self._administration.home(GetStatus())
        assert isinstance(status, MemberStatus)
        return status

    async def downgrade(self, request: Any, peer: Peer) -> Any:
        """Reject Downgrade as UNIMPLEMENTED, because the store has only one format."""
        raise GrpcError(
            Code.UNIMPLEMENTED, "Downgrade is not supported: the store has only one format"
        )
