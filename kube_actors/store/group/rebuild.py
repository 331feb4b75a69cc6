"""Rebuilds a member: it discards its log, and rejoins its group under a new member ID.

``disk/identity.py`` explains why it cannot reuse the old ID. A log that may be intact is set aside
only after the group has committed the removal of that ID, which the leader allows by the rule in
``guards.py``. Until then the member does not vote, because its log may be an outdated copy.

There is one exception. If so many members wait for a rebuild that the rest could never form a
majority, those with a log vote again, and are rebuilt one after the other.
"""

import logging
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress

import anyio
import attrs

from kube_actors.actor import Actor, ActorError, Address
from kube_actors.actor.loop import unwrap_single
from kube_actors.raft import SafetyViolation
from kube_actors.store.client import StoreClient
from kube_actors.store.config import MemberConfig
from kube_actors.store.disk import (
    CorruptLog,
    DiskError,
    ForeignDisk,
    Identity,
    IdentityStore,
    LostLog,
)
from kube_actors.store.group.address_book import AddressBook
from kube_actors.store.group.guards import is_majority
from kube_actors.store.group.peers import Greeting
from kube_actors.store.group.replica import Replica
from kube_actors.store.majority_client import MajorityClient
from kube_actors.store.messages import MemberInfo, MemberNotFound, MemberStatus, Rebuilding
from kube_actors.store.state import all_members

logger = logging.getLogger(__name__)

RETRY_S = 0.25
ATTEMPT_S = 5.0


class CannotRebuild(DiskError):
    """There is no other member to rebuild from. The message gives the remedy."""


class LogReplaced(DiskError):
    """The member has served from its old log, and restarts so that its clients' streams end."""


def is_needed(peers: Iterable[MemberStatus | ActorError], initial_voters: int) -> bool:
    """Check whether the group lacks a majority without this member, even if silent peers return."""
    answers = list(peers)
    running = [one for one in answers if isinstance(one, MemberStatus) and one.members]
    if not all(one.read_only for one in running):
        return False
    newest = max(running, key=lambda one: one.commit_index, default=None)
    voters = newest.members if newest else initial_voters
    waiting = 1 + sum(isinstance(one, Rebuilding) for one in answers)
    return not is_majority(voters - waiting, voters)


class Rebuild:
    """Obtains a new ID for a member whose disk is marked for a rebuild.

    ``serve`` runs the member on its old log until it is removed.
    """

    def __init__(
        self,
        actor: Actor,
        config: MemberConfig,
        identity_store: IdentityStore,
        serve: Callable[[], Awaitable[None]],
    ) -> None:
        self._actor = actor
        self._config = config
        self._identity_store = identity_store
        self._serve = serve
        self._has_served = False
        self._peers: dict[Address, None] = {}
        identity = identity_store.load()
        self._has_log = identity.has_log
        self._old = MemberInfo(identity.replacing or identity.member or config.member)

    async def run(self) -> None:
        """Return once the disk is empty and has the new ID. Raises DiskError."""
        store = self._identity_store
        self._peers = dict.fromkeys(peers_of(self._actor, self._config).known)
        if not self._has_log:
            store.set_aside()
        try:
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(self._stand_by)
                member_id = await self._replace()
                tasks.cancel_scope.cancel()
        except BaseExceptionGroup as group:
            raise unwrap_single(group) from None
        if self._has_log:
            store.keep(Identity(replacing=self._old.id))  # Half a log must never be opened.
            store.set_aside()
        store.keep(Identity(member_id, promote=True))
        if self._has_served:
            raise LogReplaced(f"its log was set aside; it restarts as member {member_id}")

    def _client(self) -> MajorityClient:
        peers = [address for address in self._peers if address != self._actor.address]
        return MajorityClient(self._actor, peers, timeout_s=ATTEMPT_S)

    async def _stand_by(self) -> None:
        """Turn requests away, or serve from the old log if the group cannot do without it."""
        address = self._actor.address
        if self._has_log:
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(self._reject_requests)
                while True:
                    await anyio.sleep(RETRY_S * (1 + self._actor.random.random()))
                    if is_needed((await self._client().survey()).values(), self._config.members):
                        break
                tasks.cancel_scope.cancel()
            logger.warning("%s keeps its log until the others have a majority without it", address)
            self._has_served = True
            try:
                await self._serve()
            except (CorruptLog, ForeignDisk, LostLog, SafetyViolation) as error:
                logger.error("%s cannot use its old log: %s", address, error)
        await self._reject_requests()

    async def _reject_requests(self) -> None:
        while True:
            delivery = await self._actor.receive()
            if isinstance(delivery.message, Greeting):
                self._peers[delivery.source] = None
            delivery.fail(Rebuilding(self._actor.address))

    async def _replace(self) -> int:
        """Obtain a new member ID in place of the old one, retrying until the group allows it."""
        last_error = ""
        while True:
            try:
                return await self._try_replace(self._client())
            except ActorError as error:
                # The change may have been applied, so the next attempt lists the members first.
                if str(error) != last_error:
                    last_error = str(error)
                    logger.warning("%s is waiting to be rebuilt: %s", self._actor.address, error)
            await anyio.sleep(RETRY_S)

    async def _try_replace(self, client: MajorityClient) -> int:
        """Remove the ID that is registered for this address, then add and return a new one.

        The ID on the disk does not decide, because the disk may be a copy of another member's.
        """
        own = self._actor.address
        members = {
            Address(info.address) or self._config.address(info.id): info
            for info in await client.members()
        }
        self._peers |= dict.fromkeys(members)
        if own in members:
            self._old = members[own]
            with suppress(MemberNotFound):
                await client.retire_member(self._old.id)
        old = self._old
        # The leader would refuse for good a name or URL that another member has by now.
        others = [info for address, info in members.items() if address != own]
        name = "" if any(info.name == old.name for info in others) else old.name
        taken_urls = {url for info in others for url in info.peer_urls}
        peer_urls = tuple(url for url in old.peer_urls if url not in taken_urls)
        added = await client.add_member(
            name, peer_urls, old.client_urls, learner=True, address=str(own)
        )
        logger.warning("%s is rebuilt as member %d instead of %d", own, added.id, old.id)
        return added.id


def peers_of(actor: Actor, config: MemberConfig) -> StoreClient:
    """Return a store client that talks to all configured members except this one.

    These are the group's initial members and those listed in ``config.addresses``.
    """
    member_ids = dict.fromkeys((*range(1, config.members + 1), *config.addresses))
    addresses = (config.address(member_id) for member_id in member_ids)
    others = [address for address in addresses if address != actor.address]
    if not others:
        raise CannotRebuild(
            f"{actor.address} is a group of one: there is no other member to rebuild it from;"
            " restore a saved snapshot instead"
        )
    return MajorityClient(actor, others, timeout_s=ATTEMPT_S)


async def seek_promotion(
    replica: Replica, addresses: AddressBook, identity_store: IdentityStore
) -> None:
    """Request promotion to voter until it succeeds, then record that the rebuild is complete."""
    member_id, raft = replica.number, replica.raft
    while member_id not in replica.roster.config.voters:
        config = replica.roster.config
        await anyio.sleep(RETRY_S)
        others = [member for member in all_members(config) if member != member_id]
        if others and replica.applied.index and raft.leader:
            others.sort(key=lambda member: member != raft.leader)  # The leader first.
            peer_addresses = [addresses.address(member) for member in others]
            client = StoreClient(replica.actor, peer_addresses, timeout_s=ATTEMPT_S)
            try:
                await client.promote_member(member_id)
            except ActorError:
                continue
    identity_store.keep(attrs.evolve(identity_store.load(), promote=False))
