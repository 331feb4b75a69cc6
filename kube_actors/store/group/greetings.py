"""How members make sure of each other: who is there, who belongs, and who is whom it was.

A member listens to another's Raft, and speaks Raft to it, once that one has answered a greeting
of this very life: it would have been told if it was removed, if its disk is new under an old
number, a copy, or older than what it has said since. One that belongs to another group, restored
from the same data, is not listened to. A member that has not begun (``incarnation.py``) does
neither.
"""

import logging
from collections import deque
from collections.abc import Callable

from kube_actors.actor import Address, Delivery
from kube_actors.store.disk import DiskError, ForeignDisk, LostLog
from kube_actors.store.group.address_book import AddressBook
from kube_actors.store.group.incarnation import LOST, Incarnation, is_restored
from kube_actors.store.group.membership import Membership
from kube_actors.store.group.peers import Greeted, Greeting, Peers
from kube_actors.store.group.replica import Replica

logger = logging.getLogger(__name__)

HELD_MAX = 256
"""Raft's messages that wait until their sender has answered."""

_OTHER = (
    "store/{} knows another incarnation of {}: this disk is a copy, or another cluster's; put the "
    "right directory back, or run `kube-actors store rebuild` with this one"
)
_RESTORED = (
    "store/{} has heard from a later life of {}: this disk is older than what it has promised, or "
    "a second copy is running; run `kube-actors store rebuild` with its directory"
)
_SHORTER = (
    "store/{} knows that {} has acknowledged entry {}, and its log ends at {}: this disk is older "
    "than what it has promised; run `kube-actors store rebuild` with its directory"
)


class Greetings:
    """What one member says to the others beside Raft, and what it concludes from their answers.

    ``step`` gives Raft a message that was held back, ``fail`` ends the member.
    """

    def __init__(
        self,
        replica: Replica,
        peers: Peers,
        addresses: AddressBook,
        membership: Membership,
        incarnation: Incarnation,
        *,
        step: Callable[[Delivery], None],
        fail: Callable[[DiskError], None],
    ) -> None:
        self._replica = replica
        self._peers = peers
        self._addresses = addresses
        self._membership = membership
        self._incarnation = incarnation
        self._step = step
        self._fail = fail
        self._config = replica.raft.config_state
        self._foreign: dict[Address, None] = {}
        self._answered: dict[Address, int] = {}
        """Who has answered a greeting of this life, and as which member."""
        self._asked: dict[Address, int] = {}
        """At which tick a stranger that sent something was greeted."""
        self._held: deque[Delivery] = deque(maxlen=HELD_MAX)
        self._founding = True
        """Nobody has led yet, as far as this member knows: its first voter need not wait."""

    def follow_config(self) -> None:
        """Follow another configuration, if there is one."""
        if self._replica.raft.config_state is not self._config:
            self.refresh()

    def refresh(self) -> None:
        """Count, greet and send by the newest configuration in the log."""
        self._config = self._replica.raft.config_state
        self._peers.follow(self._config)
        self._addresses.refresh()

    def talks_to(self, address: Address) -> bool:
        """Say whether Raft's messages may go there and be taken from there."""
        return address in self._answered and self._incarnation.begun

    def holds_back(self, delivery: Delivery) -> bool:
        """Keep a message of Raft's for later if it must wait; its sender is greeted first.

        Says whether it does. To Raft that is a slow network; the oldest are lost.
        """
        source = delivery.source
        if source in self._answered and self._incarnation.begun:
            return False
        if source not in self._foreign:
            self._held.append(delivery)
            self._ask(source)
        return True

    def _ask(self, source: Address) -> None:
        """Greet one that speaks before it has answered, once a tick."""
        tick = self._peers.ticks
        if source not in self._answered and self._asked.get(source) != tick:
            self._asked[source] = tick
            self._replica.actor.tell(source, self._greeting())

    def release(self) -> None:
        """Give Raft what was held back; what has still to wait is held again."""
        held, self._held = self._held, deque(maxlen=HELD_MAX)
        for delivery in held:
            self._step(delivery)

    def accept(self, delivery: Delivery, message: Greeting | Greeted) -> None:
        """Take in a greeting, or the answer to one."""
        if self._notes_foreign(delivery.source, message.group):
            return
        self._addresses.met(message.member, delivery.source)
        self._peers.greeted(message.member, message.leader)
        if isinstance(message, Greeting):
            self._answer(delivery.source, message)
            self._ask(delivery.source)
        elif (message.asker, message.life) == (self._replica.number, self._incarnation.life):
            self._take_answer(delivery.source, message)
        self._lead_at_once()

    def _take_answer(self, source: Address, answer: Greeted) -> None:
        """Conclude from an answer whether this member is the one that the group knows."""
        own, address, raft = self._incarnation, self._replica.actor.address, self._replica.raft
        if answer.removed:
            self._membership.ended = True
        elif own.knows_otherwise(answer.known):
            if own.begun:
                self._fail(ForeignDisk(_OTHER.format(answer.member, address)))
            else:
                self._fail(LostLog(LOST.format(address)))
        elif is_restored(own.life, answer.lived):
            self._fail(ForeignDisk(_RESTORED.format(answer.member, address)))
        # Only the leader of a later term may have cut off what was acknowledged.
        elif answer.acknowledged > raft.last_index and answer.term >= raft.term:
            text = _SHORTER.format(answer.member, address, answer.acknowledged, raft.last_index)
            self._fail(ForeignDisk(text))
        else:
            self._answered[source] = answer.member
            own.agreed(answer.member, answer.incarnation)
            if own.begun:
                self.release()

    def _answer(self, source: Address, greeting: Greeting) -> None:
        replica, state, number = self._replica, self._replica.applied.state, greeting.member
        greeted = Greeted(
            replica.number,
            replica.raft.leader,
            replica.raft.term,
            asker=number,
            life=greeting.life,
            incarnation=self._incarnation.number,
            known=self._incarnation.known(number, state.roster.started.get(number, 0)),
            group=state.roster.identity,
            lived=state.sessions.incarnation(number),
            removed=state.roster.was_removed(number),
            acknowledged=replica.raft.match_index(number),
        )
        replica.actor.tell(source, greeted)

    def _notes_foreign(self, source: Address, group: int) -> bool:
        """Note which group a sender is of; say whether it is another than this member's."""
        own = self._replica.roster.identity
        if -1 in (group, own) or group == own:
            self._foreign.pop(source, None)
            return False
        self._answered.pop(source, None)
        self._foreign[source] = None
        return True

    def greet(self) -> None:
        """Ask those who have been silent whether they are there."""
        missing, config = self._incarnation.missing, self._replica.config
        # Before it begins only the founders count, and each must answer this life.
        for number in missing or self._peers.to_greet():
            self._replica.actor.tell(self._addresses.address(number), self._greeting())
        if missing and 0 <= self._peers.ticks - config.election_ticks < config.heartbeat_ticks:
            names = ", ".join(f"store/{number}" for number in missing)
            logger.warning(
                "%s founds the group as soon as it has heard from %s: at the very first start all "
                "founders must be there",
                self._replica.actor.address,
                names,
            )

    def _greeting(self) -> Greeting:
        replica = self._replica
        return Greeting(
            replica.number,
            replica.raft.leader,
            replica.raft.term,
            self._incarnation.life,
            replica.roster.identity,
        )

    def end_founding(self) -> None:
        """Leave elections to Raft once an election timeout has passed."""
        if self._peers.ticks > self._replica.config.election_ticks:
            self._founding = False

    def _lead_at_once(self) -> None:
        """Found the group at once, or a restarted one: nobody leads and its first voter knows."""
        peers, raft = self._peers, self._replica.raft
        if (
            self._founding
            and self._incarnation.begun
            and peers.is_first
            and not raft.leader
            and peers.quorum_without_leader(self._answered.values())
        ):
            self._founding = False
            raft.campaign()
