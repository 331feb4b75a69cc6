"""Whether a member may speak: the one that its disk says, and the one that its group knows.

Nothing here measures time. A place that begins empty draws an incarnation and keeps it before it
says a word. A founder founds when every other founder has said, to this very life of it, that it
has not begun, or that it founded with this incarnation; it keeps with whom before it votes. Whoever
joins later has its incarnation committed by the group it joins, which must do that without it. So
an empty disk under a number that ever voted meets a member that knows the other incarnation: of
the majority that was needed for anything, one that kept its disk had this incarnation's word
before it began itself (Ongaro's thesis, 3.8 and 4.1, for why no wait can repair it).
"""

import logging

import anyio
import attrs

from kube_actors.actor import Actor, ActorError
from kube_actors.store.client import StoreClient
from kube_actors.store.config import MemberConfig
from kube_actors.store.disk import (
    Disk,
    ForeignDisk,
    Identity,
    IdentityKeeper,
    LostLog,
    Recovered,
    SignsFiles,
)
from kube_actors.store.group.address_book import AddressBook
from kube_actors.store.group.rebuild import AGAIN_S, ATTEMPT_S, peers_of
from kube_actors.store.group.replica import Replica
from kube_actors.store.messages import MemberRemoved, MemberRestarted

logger = logging.getLogger(__name__)

LOST = (
    "the disk of {} is empty, but its group knows that it had a log: it cannot go on under its "
    "number; run `kube-actors store rebuild` with its directory"
)
LIFE_BITS = 24


def life_of(actor: Actor, recovered: Recovered) -> int:
    """Name one run of a member: greater than all before it on the same disk, and like no other."""
    return recovered.boots << LIFE_BITS | actor.random.getrandbits(LIFE_BITS)


def is_restored(own: int, lived: int) -> bool:
    """Say whether a life that was heard of comes after ``own`` began, so that it is a copy's."""
    return lived != own and lived >> LIFE_BITS >= own >> LIFE_BITS


def resume(
    actor: Actor, config: MemberConfig, keeper: IdentityKeeper, recovered: Recovered
) -> Identity:
    """Return the identity with which this disk goes on, kept durably.

    Raises ForeignDisk for another place's disk, LostLog when the log is gone from beside it.
    """
    before = identity = keeper.load()
    place = str(actor.address)
    if identity.place not in ("", place):
        raise ForeignDisk(
            f"this is the disk of {identity.place}, not of {place}: put each directory back in its "
            "place, or run `kube-actors store rebuild` with this one"
        )
    if identity.begun and recovered.boots == 1 and not recovered.promised:
        raise LostLog(LOST.format(place))
    incarnation = identity.incarnation or keeper.draw(actor.random)
    # A disk of an older release has a log and no incarnation.
    begun = identity.begun or recovered.promised
    alone = config.founders == (config.member,)
    if alone and not begun:
        identity = attrs.evolve(identity, founders=(incarnation,))
    identity = attrs.evolve(identity, place=place, incarnation=incarnation, begun=begun or alone)
    if identity != before:
        keeper.keep(identity)
    return identity


async def signed(disk: Disk, identity: Identity) -> Identity:
    """Return the identity once the disk's files name it, if it has any. Raises DiskFailed."""
    return await disk.sign(identity) if isinstance(disk, SignsFiles) else identity


class Incarnation:
    """Which incarnation this member is, and with whom it founds while it has not begun.

    ``life`` names this run of it. ``keeper`` makes durable what it may rely on.
    """

    def __init__(
        self, config: MemberConfig, keeper: IdentityKeeper, identity: Identity, life: int
    ) -> None:
        self._keeper = keeper
        self._identity = identity
        self._member = config.member
        self._said: dict[int, int] = {}
        self.life = life
        self.founders = config.founders

    @property
    def number(self) -> int:
        """The incarnation."""
        return self._identity.incarnation

    @property
    def begun(self) -> bool:
        """Whether it may vote and acknowledge."""
        return self._identity.begun

    @property
    def missing(self) -> tuple[int, ...]:
        """Return the founders that have not said yet that it may begin."""
        if self.begun:
            return ()
        return tuple(one for one in self.founders if one not in (*self._said, self._member))

    def known(self, member: int, started: int) -> int:
        """Return what ``Greeted.known`` says of a member, of whom the roster has ``started``."""
        if not self.begun:
            return 0
        founders = self._identity.founders
        return started or (founders[member - 1] if 0 < member <= len(founders) else 0) or -1

    def knows_otherwise(self, known: int) -> bool:
        """Say whether a member that answered knows another incarnation in this one's place."""
        founding = bool(self.founders) and not self.begun
        return known not in (0, self.number) and (known > 0 or founding)

    def agreed(self, founder: int, incarnation: int) -> None:
        """Note that a founder knows of no other incarnation; begin when all have said so."""
        if self.begun or founder not in self.founders:
            return
        self._said[founder] = incarnation
        if not self.missing:
            said = {**self._said, self._member: self.number}
            founders = tuple(said[one] for one in self.founders)
            self._identity = attrs.evolve(self._identity, begun=True, founders=founders)
            self._keeper.keep(self._identity)

    def let_in(self) -> None:
        """Begin: the group has noted this incarnation."""
        self._identity = attrs.evolve(self._identity, begun=True)
        self._keeper.keep(self._identity)


async def join(replica: Replica, addresses: AddressBook, incarnation: Incarnation) -> bool:
    """Have the group note the incarnation of a member that was added to it; False if removed.

    Asks those it was told of, and those it has met since. Waits for as long as nobody can commit
    that, or until the member is added. Raises LostLog.
    """
    actor, config = replica.actor, replica.config
    told = peers_of(actor, config).known
    said = ""
    while True:
        everybody = dict.fromkeys((*addresses.met_at, *told))
        client = StoreClient(actor, tuple(everybody), timeout_s=ATTEMPT_S)
        try:
            await client.member_started(config.member, incarnation.number)
        except MemberRestarted:
            raise LostLog(LOST.format(actor.address)) from None
        except MemberRemoved:
            return False
        except ActorError as error:
            if str(error) != said:
                said = str(error)
                logger.warning("%s waits to be let in: %s", actor.address, error)
        else:
            incarnation.let_in()
            return True
        await anyio.sleep(AGAIN_S)
