"""Incarnation check: keeps a member that lost its disk from rejoining Raft under its old ID.

A member that starts empty generates a random ID for its disk (the incarnation) and persists it
before sending anything. An initial member (founder) bootstraps only after every other founder has
answered a handshake that it sent since its last start. Each must reply either that it has not
bootstrapped yet, or that it did and recorded this same incarnation for the asker. The founder
persists the others' incarnations before it votes. A member that joins later has its incarnation
committed by the group, without its own vote.

So if a member that ever voted returns with an empty disk, some peer knows its old incarnation: any
majority includes a member that kept its disk and learned that incarnation before it started. No
timeouts are involved. See Ongaro's thesis, 3.8 and 4.1, for why waiting cannot fix a lost disk.
"""

import logging

import anyio
import attrs

from kube_actors.actor import Actor, ActorError
from kube_actors.store.config import MemberConfig
from kube_actors.store.disk import (
    Disk,
    ForeignDisk,
    Identity,
    IdentityStore,
    LostLog,
    Recovered,
    SignsFiles,
)
from kube_actors.store.group.address_book import AddressBook
from kube_actors.store.group.rebuild import ATTEMPT_S, RETRY_S, peers_of
from kube_actors.store.group.replica import Replica
from kube_actors.store.majority_client import MajorityClient
from kube_actors.store.messages import MemberRemoved, MemberRestarted

logger = logging.getLogger(__name__)

LOST = (
    "the disk of {} is empty, but its group knows that it had a log: it cannot rejoin under the "
    "same member ID; run `kube-actors store rebuild` with its directory"
)
RUN_ID_RANDOM_BITS = 24


def new_run_id(actor: Actor, recovered: Recovered) -> int:
    """Generate the run ID, a number that identifies this start of the store member.

    It is unique, and greater than the IDs of all earlier starts from this disk.
    """
    return recovered.boots << RUN_ID_RANDOM_BITS | actor.random.getrandbits(RUN_ID_RANDOM_BITS)


def is_restored(own_run_id: int, known_run_id: int) -> bool:
    """Check whether this member's disk must be a copy or a restored backup.

    Each start of a member has a run ID that includes the disk's count of starts. ``own_run_id`` is
    the current one and ``known_run_id`` is the newest that a peer knows. The disk is a copy if the
    peer knows a different run with at least the same count.
    """
    return (
        known_run_id != own_run_id
        and known_run_id >> RUN_ID_RANDOM_BITS >= own_run_id >> RUN_ID_RANDOM_BITS
    )


def resume(
    actor: Actor,
    config: MemberConfig,
    identity_store: IdentityStore,
    recovered: Recovered,
    place: str = "",
) -> Identity:
    """Load a disk's identity at startup, fill in what is missing, store it and return it.

    ``place`` names the owner, by default as the actor's address.

    Raises ForeignDisk if the disk is another member's, and LostLog if the identity shows that the
    member had a log which is now gone.
    """
    stored_identity = identity = identity_store.load()
    address = place or str(actor.address)
    if identity.place not in ("", address):
        raise ForeignDisk(
            f"this is the disk of {identity.place}, not of {address}: put each directory back in "
            "its place, or run `kube-actors store rebuild` with this one"
        )
    if identity.begun and recovered.boots == 1 and not recovered.promised:
        raise LostLog(LOST.format(address))
    incarnation = identity.incarnation or identity_store.draw(actor.random)
    # A disk of an older release has a log and no incarnation.
    begun = identity.begun or recovered.promised
    is_sole_member = config.founders == (config.member,)
    if is_sole_member and not begun:
        identity = attrs.evolve(identity, founders=(incarnation,))
    identity = attrs.evolve(
        identity, place=address, incarnation=incarnation, begun=begun or is_sole_member
    )
    if identity != stored_identity:
        identity_store.keep(identity)
    return identity


async def signed(disk: Disk, identity: Identity) -> Identity:
    """Write into the disk's files which member owns them, if the disk supports that.

    Returns the updated identity. Raises DiskFailed.
    """
    return await disk.sign(identity) if isinstance(disk, SignsFiles) else identity


class Incarnation:
    """Keeps a member from voting until its peers confirm that it has not lost an earlier disk.

    Peers recognize a disk by its incarnation ID, a random number generated when it started empty.
    ``run_id`` identifies this start of the member. ``identity_store`` persists ``identity``.
    """

    def __init__(
        self, config: MemberConfig, identity_store: IdentityStore, identity: Identity, run_id: int
    ) -> None:
        self._identity_store = identity_store
        self._identity = identity
        self._member = config.member
        self._confirmations: dict[int, int] = {}
        self.run_id = run_id
        self.founders = config.founders

    @property
    def number(self) -> int:
        """The incarnation ID: the random number that this disk got when it started empty."""
        return self._identity.incarnation

    @property
    def begun(self) -> bool:
        """True if the member may vote and acknowledge entries."""
        return self._identity.begun

    @property
    def missing(self) -> tuple[int, ...]:
        """Return the IDs of the peers whose confirmation this member still needs to bootstrap."""
        if self.begun:
            return ()
        return tuple(
            founder
            for founder in self.founders
            if founder not in (*self._confirmations, self._member)
        )

    def known(self, member: int, started: int) -> int:
        """Return a peer's incarnation ID (the ID of its disk) as this member knows it.

        The result goes into a handshake reply. It is -1 if the ID is unknown, and 0 if this member
        may not vote yet. ``started`` is the ID in the replicated member list, or 0.
        """
        if not self.begun:
            return 0
        if started:
            return started
        founders = self._identity.founders
        if 0 < member <= len(founders):
            return founders[member - 1] or -1
        return -1

    def conflicts_with(self, known: int) -> bool:
        """Check whether a peer knows this member by a different disk.

        ``known`` is the incarnation ID (disk ID) that the peer's handshake reply gives for this
        member.
        """
        is_bootstrapping = bool(self.founders) and not self.begun
        return known not in (0, self.number) and (known > 0 or is_bootstrapping)

    def record_confirmation(self, founder: int, incarnation: int) -> None:
        """Record that another initial member has confirmed that this member may bootstrap.

        It confirms if it knows of no earlier disk of this member. ``founder`` and ``incarnation``
        are its member ID and its disk's random ID. Once all initial members have confirmed, their
        disk IDs are persisted and this member may vote.
        """
        if self.begun or founder not in self.founders:
            return
        self._confirmations[founder] = incarnation
        if not self.missing:
            incarnations = {**self._confirmations, self._member: self.number}
            founders = tuple(incarnations[founder] for founder in self.founders)
            self._identity = attrs.evolve(self._identity, begun=True, founders=founders)
            self._identity_store.keep(self._identity)

    def allow_voting(self) -> None:
        """Record durably that this member may vote, as the group has committed its disk ID."""
        self._identity = attrs.evolve(self._identity, begun=True)
        self._identity_store.keep(self._identity)


async def join(replica: Replica, addresses: AddressBook, incarnation: Incarnation) -> bool:
    """Register a newly added member's disk ID (incarnation) in the group's log.

    Returns False if the member was removed meanwhile. Contacts the configured members and those
    that sent a handshake. Retries until the member has been added and the group can commit. Raises
    LostLog.
    """
    actor, config = replica.actor, replica.config
    configured_peers = peers_of(actor, config).known
    last_error = ""
    while True:
        peer_addresses = dict.fromkeys((*addresses.handshake_sources, *configured_peers))
        client = MajorityClient(actor, tuple(peer_addresses), timeout_s=ATTEMPT_S)
        try:
            await client.member_started(config.member, incarnation.number)
        except MemberRestarted:
            raise LostLog(LOST.format(actor.address)) from None
        except MemberRemoved:
            return False
        except ActorError as error:
            if str(error) != last_error:
                last_error = str(error)
                logger.warning("%s is waiting to join the group: %s", actor.address, error)
        else:
            incarnation.allow_voting()
            return True
        await anyio.sleep(RETRY_S)
