"""Periodic corruption check: the leader compares all members' hashes at one revision.

Replicas that apply the same log hold the same data unless a disk, memory or a bug changed it
(https://etcd.io/docs/v3.5/op-guide/data_corruption/). Hashes are compared only if revision and
compact revision match. A member that differs from the majority gets a CORRUPT alarm; if no hash has
a majority, all compared members do. Hashing is incremental, so members keep serving.
"""

from collections.abc import Callable

import anyio

from kube_actors.actor import ActorError, Delivery
from kube_actors.store.group.address_book import AddressBook
from kube_actors.store.group.peers import Peers
from kube_actors.store.group.replica import Replica
from kube_actors.store.messages import (
    ActivateAlarm,
    AlarmKind,
    Compacted,
    FutureRevision,
    GetHash,
    Hashed,
)
from kube_actors.store.state import Applied, Keyspace, run_cooperatively

SLICE_KEYS = 512
ATTEMPTS = 3
"""Number of hash requests sent to a member that has not yet reached the leader's revision."""


async def hash_in_slices(keyspace: Keyspace, revision: int) -> Hashed:
    """Hash the keyspace at a revision, a few keys at a time so that other tasks keep running.

    The hash equals that of ``Keyspace.hash``. Raises Compacted, FutureRevision.
    """
    keyspace.check_revision(revision)
    revision = revision or keyspace.revision
    await run_cooperatively(keyspace.trimming())
    compact_revision = keyspace.compact_revision
    digest, next_key = keyspace.hash_slice(b"", revision, SLICE_KEYS)
    while next_key is not None:
        await anyio.lowlevel.checkpoint()
        keyspace.work_budget.begin()
        if keyspace.compact_revision != compact_revision:
            raise Compacted(keyspace.compact_revision)
        digest, next_key = keyspace.hash_slice(next_key, revision, SLICE_KEYS, digest)
    return Hashed(revision, compact_revision, digest)


async def serve_hash(applied: Applied, delivery: Delivery) -> None:
    """Respond to a ``GetHash`` request."""
    request: GetHash = delivery.message
    for _ in range(ATTEMPTS):
        try:
            delivery.reply(await hash_in_slices(applied.state.keyspace, request.revision))
            return
        except Compacted as error:
            if request.revision:
                delivery.fail(error.with_traceback(None))
                return
        except ActorError as error:
            delivery.fail(error.with_traceback(None))
            return
    delivery.fail(Compacted(applied.state.keyspace.compact_revision))


def corrupt_members(hashes: dict[int, int]) -> list[int]:
    """Return the members whose hash differs from the majority's.

    ``hashes`` maps member IDs to hashes. If no hash has a majority, all members are returned.
    """
    counts: dict[int, int] = {}
    for digest in hashes.values():
        counts[digest] = counts.get(digest, 0) + 1
    most_common = max(counts, key=lambda digest: counts[digest])
    if 2 * counts[most_common] <= len(hashes):
        return sorted(hashes) if len(counts) > 1 else []
    return sorted(member for member, digest in hashes.items() if digest != most_common)


class CorruptionCheck:
    """Compares the members' hashes soon after this member becomes leader, then periodically."""

    def __init__(
        self,
        replica: Replica,
        peers: Peers,
        addresses: AddressBook,
        propose: Callable[[ActivateAlarm], None],
    ) -> None:
        self._replica = replica
        self._peers = peers
        self._addresses = addresses
        self._propose = propose
        self._due_tick = 0
        self._was_leader = False
        self._checking = False

    def tick(self) -> None:
        """Start comparing the members' hashes if this member leads and a comparison is due."""
        replica = self._replica
        config = replica.config
        now = self._peers.ticks
        is_leader = replica.raft.is_leader
        if is_leader and not self._was_leader:
            self._due_tick = now + 2 * config.election_ticks
        self._was_leader = is_leader
        due = is_leader and config.corrupt_check_ticks and now >= self._due_tick
        if due and not self._checking and len(replica.roster.members().members) > 1:
            self._checking = True
            self._due_tick = now + config.corrupt_check_ticks
            replica.spawn(self._check)

    def is_due(self, within_ticks: int) -> bool:
        """Check whether this member has to start a comparison within so many ticks."""
        if not (
            self._was_leader and self._replica.config.corrupt_check_ticks and self._peers.voters > 1
        ):
            return False
        return self._peers.ticks + within_ticks >= self._due_tick

    async def _check(self) -> None:
        try:
            await self._compare()
        except ActorError:
            pass  # Compacted meanwhile: the next check will tell.
        finally:
            self._checking = False

    async def _compare(self) -> None:
        """Compare the reachable members' hashes, and propose a CORRUPT alarm for each outlier.

        A member with another compact revision is left out, as its hash is not comparable.
        """
        replica = self._replica
        own_hash = await hash_in_slices(replica.applied.state.keyspace, 0)
        hashes = {replica.number: own_hash.hash}
        for info in replica.roster.members().members:
            if info.id != replica.number and self._peers.is_reachable(info.id):
                peer_hash = await self._request_hash(info.id, own_hash.revision)
                if (
                    peer_hash is not None
                    and peer_hash.compact_revision == own_hash.compact_revision
                ):
                    hashes[info.id] = peer_hash.hash
        for member_id in corrupt_members(hashes):
            if replica.applied.state.alarms.is_raised(AlarmKind.CORRUPT, member_id):
                continue
            reason = (
                f"its hash at revision {own_hash.revision} is {hashes[member_id]:08x}, which "
                "differs from that of other members"
            )
            self._propose(ActivateAlarm(member_id, AlarmKind.CORRUPT, reason))

    async def _request_hash(self, member_id: int, revision: int) -> Hashed | None:
        """Ask a member for its hash, retrying while it lags behind; return None on failure."""
        config = self._replica.config
        wait_s = config.tick_s * config.election_ticks
        for _ in range(ATTEMPTS):
            try:
                response = await self._replica.actor.call(
                    self._addresses.address(member_id), GetHash(revision), timeout_s=20 * wait_s
                )
            except FutureRevision:
                await anyio.sleep(wait_s)
            except ActorError:
                return None
            else:
                return response if isinstance(response, Hashed) else None
        return None
