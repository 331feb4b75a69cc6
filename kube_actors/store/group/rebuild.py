"""Rebuilds a member that lost its log: it rejoins its group under a new member ID.

``disk/identity.py`` explains why it cannot reuse the old ID. The other members must form a quorum
without it. Until they do, it waits, because it has no trustworthy state to contribute.
"""

import logging

import anyio
import attrs

from kube_actors.actor import Actor, ActorError
from kube_actors.store.client import StoreClient
from kube_actors.store.config import MemberConfig
from kube_actors.store.disk import DiskError, Identity, IdentityStore
from kube_actors.store.group.address_book import AddressBook
from kube_actors.store.group.replica import Replica
from kube_actors.store.majority_client import MajorityClient
from kube_actors.store.messages import MemberInfo, MemberNotFound
from kube_actors.store.state import all_members

logger = logging.getLogger(__name__)

RETRY_S = 0.25
ATTEMPT_S = 5.0


class CannotRebuild(DiskError):
    """There is no other member to rebuild from. The message gives the remedy."""


async def resolve_member_id(
    actor: Actor, config: MemberConfig, identity_store: IdentityStore
) -> MemberConfig:
    """Return the configuration with the member ID replaced by the one stored on disk, if any.

    If the disk is marked for a rebuild, first obtains a new ID from the group, waiting while the
    other members are unavailable. Raises CorruptLog, CannotRebuild.
    """
    identity = identity_store.load()
    if identity.replacing or identity.rebuild:
        identity_store.set_aside()
        member_id = await _replace(actor, config, identity.replacing or config.member)
        identity = Identity(member_id, promote=True)
        identity_store.keep(identity)
    if identity.member:
        config = attrs.evolve(config, member=identity.member, joining=True)
    return config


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


async def _replace(actor: Actor, config: MemberConfig, old_id: int) -> int:
    """Obtain a new member ID in place of ``old_id``, retrying until the group can commit."""
    client = peers_of(actor, config)
    last_error = ""
    while True:
        try:
            return await _try_replace(actor, config, client, old_id)
        except ActorError as error:
            # The change may have been applied, so the next attempt lists the members first.
            if str(error) != last_error:
                last_error = str(error)
                logger.warning("%s is waiting to be rebuilt: %s", actor.address, error)
        await anyio.sleep(RETRY_S)


async def _try_replace(actor: Actor, config: MemberConfig, client: StoreClient, old_id: int) -> int:
    """Remove every member ID registered for this address, then add and return a new one."""
    old_member = MemberInfo(old_id)
    for info in await client.members():
        address = info.address or str(config.address(info.id))
        if info.id == old_id or address == actor.address:
            old_member = info
            try:
                await client.remove_member(info.id)
            except MemberNotFound:
                continue
    added = await client.add_member(
        old_member.name,
        old_member.peer_urls,
        old_member.client_urls,
        learner=True,
        address=str(actor.address),
    )
    logger.warning(
        "%s is rebuilt as member %d instead of %d", actor.address, added.id, old_member.id
    )
    return added.id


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
