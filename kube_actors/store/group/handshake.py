"""The handshake in which members check each other's liveness, membership and disk identity.

A member exchanges Raft messages with a peer only after that peer has replied to a ``Greeting`` that
the member sent since it last started. The reply reveals whether the member was removed, or whether
its disk is new under an old ID, a copy, or older than what it has acknowledged. Peers of another
group restored from the same data are ignored. A member that started with an empty disk neither
sends nor accepts Raft messages until the group has confirmed that it did not lose an earlier disk
(``incarnation.py``).

A peer whose committed history has diverged (``state/lineage.py``) is ignored too, with all that it
says about this member, and the side that cannot have a majority stops. A lost or outdated log is a
prefix of the group's history and has not diverged, so there one peer's word stops the member.
"""

import logging
from collections import deque
from collections.abc import Callable

from kube_actors.actor import Address, Delivery
from kube_actors.store.disk import DiskError, ForeignDisk, LostLog
from kube_actors.store.group.address_book import AddressBook
from kube_actors.store.group.guards import is_majority
from kube_actors.store.group.incarnation import LOST, Incarnation, is_restored
from kube_actors.store.group.membership import Membership
from kube_actors.store.group.peers import Greeted, Greeting, Peers
from kube_actors.store.group.replica import Replica
from kube_actors.store.state import Lineage, have_diverged

logger = logging.getLogger(__name__)

HELD_MAX = 256
"""Maximum number of Raft messages held until their sender completes the handshake."""

_DIFFERENT_DISK = (
    "store/{} knows {} by a different disk: this disk is a copy, or another cluster's; put the "
    "right directory back, or run `kube-actors store rebuild` with this one"
)
_DIVERGED = (
    "{} cannot have a majority without {}, whose history differs: this disk is from another "
    "restore, a copy, or another cluster; put the right directory back, or save its data with "
    "`kube-actors store snapshot save FILE --data-dir DIR` and then run "
    "`kube-actors store rebuild` with this one only"
)
_SECOND_CLUSTER = (
    "{} is a member of the cluster of {}, whose history differs: if it was started without its "
    "data, it has founded a second cluster; save any new data with `kube-actors store snapshot "
    "save FILE --data-dir DIR`, move that directory away, and start it with "
    "`--join NAME@NUMBER=HOST:PORT` for every master, itself included"
)
_LATER_RUN_KNOWN = (
    "store/{} has heard from a later run of {}: this disk is an outdated copy, or a second copy "
    "is running; run `kube-actors store rebuild` with its directory"
)
_LOG_TOO_SHORT = (
    "store/{} knows that {} has acknowledged entry {}, but its log ends at {}: this disk is an "
    "outdated copy; run `kube-actors store rebuild` with its directory"
)


class PeerHandshakes:
    """Runs this member's handshakes, which must succeed before it exchanges Raft messages.

    Raft messages that arrive earlier are held, and later passed to the callback ``step``. The
    callback ``fail`` stops the member if a handshake shows that its disk cannot be trusted.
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
        self._disputed: set[int] = set()
        """The peers that reject this member's disk, while it knows them by other disks too."""
        self._verified_peers: dict[Address, int] = {}
        """Member IDs by address of the peers that replied to a greeting of this run."""
        self._lineage = replica.applied.state.sessions.lineage
        self._peer_lineages: dict[Address, tuple[int, Lineage]] = {}
        """The member ID and the lineage in each peer's last reply."""
        self._diverged: list[Address] = []
        """The peers whose last reply showed a history that has diverged from this member's."""
        self._recovered_commit = replica.raft.commit_index
        self._postponed: dict[tuple[Address, type], tuple[Delivery, Greeting | Greeted]] = {}
        """Handshakes that wait until the log is replayed, because the lineage is incomplete."""
        self._last_greeted_tick: dict[Address, int] = {}
        """The tick at which each unverified sender was last greeted."""
        self._held_messages: deque[Delivery] = deque(maxlen=HELD_MAX)
        self._bootstrapping = True
        """True until a first election: the first voter may campaign without waiting."""

    def follow_config(self) -> None:
        """Update the peers if the Raft configuration or the applied history has changed."""
        if self._replica.raft.config_state is not self._config:
            self.refresh()
        if self._replica.applied.state.sessions.lineage is not self._lineage:
            # A member that has just been restored fits any history, until it follows one.
            self._compare_lineages()
        if self._postponed and self._replica.applied.index >= self._recovered_commit:
            postponed, self._postponed = self._postponed, {}
            for delivery, message in postponed.values():
                self.accept(delivery, message)

    def refresh(self) -> None:
        """Update peers and addresses from the newest configuration in the log."""
        self._config = self._replica.raft.config_state
        self._peers.follow(self._config)
        self._addresses.refresh()

    def accepts_peer(self, address: Address) -> bool:
        """Check whether Raft messages may be exchanged with this address."""
        return address in self._verified_peers and self._incarnation.begun

    def defer_if_unverified(self, delivery: Delivery) -> bool:
        """Return whether a Raft message must wait for a handshake, and queue it if so.

        To Raft this looks like a slow network. On overflow the oldest messages are dropped.
        Messages from another group are never queued.
        """
        source = delivery.source
        if source in self._verified_peers and self._incarnation.begun:
            return False
        if source not in self._foreign and source not in self._diverged:
            self._held_messages.append(delivery)
            self._request_handshake(source)
        return True

    def _request_handshake(self, source: Address) -> None:
        """Greet a sender that has not completed the handshake, at most once per tick."""
        tick = self._peers.ticks
        if source not in self._verified_peers and self._last_greeted_tick.get(source) != tick:
            self._last_greeted_tick[source] = tick
            self._replica.actor.tell(source, self._greeting())

    def release(self) -> None:
        """Pass to Raft the messages that waited for a handshake, if that is now complete."""
        deliveries = self._held_messages
        self._held_messages = deque(maxlen=HELD_MAX)
        for delivery in deliveries:
            self._step(delivery)

    def accept(self, delivery: Delivery, message: Greeting | Greeted) -> None:
        """Handle a peer's handshake request (``Greeting``) or reply (``Greeted``)."""
        if self._check_foreign(delivery.source, message.group):
            return
        if delivery.source not in self._diverged:
            self._addresses.record_source(message.member, delivery.source)
            self._peers.record_handshake(message.member, message.leader)
        if self._replica.applied.index < self._recovered_commit:
            self._postponed[delivery.source, type(message)] = (delivery, message)
            return
        if isinstance(message, Greeting):
            self._reply(delivery.source, message)
            self._request_handshake(delivery.source)
        elif (message.asker, message.life) == (self._replica.number, self._incarnation.run_id):
            self._on_reply(delivery.source, message)
        self._campaign_early()

    def _on_reply(self, source: Address, reply: Greeted) -> None:
        """Use a reply to verify that this member's disk is the one that the group knows."""
        incarnation = self._incarnation
        address = self._replica.actor.address
        raft = self._replica.raft
        if self._peer_lineages.get(source) != (reply.member, reply.lineage):
            self._peer_lineages[source] = (reply.member, reply.lineage)
            self._compare_lineages()
        if source in self._diverged:
            return
        if self._is_outvoted(reply):
            self._verified_peers.pop(source, None)
        elif reply.removed:
            self._membership.ended = True
        elif incarnation.conflicts_with(reply.known):
            if incarnation.begun:
                self._fail(ForeignDisk(_DIFFERENT_DISK.format(reply.member, address)))
            else:
                self._fail(LostLog(LOST.format(address)))
        elif is_restored(incarnation.run_id, reply.lived):
            self._fail(ForeignDisk(_LATER_RUN_KNOWN.format(reply.member, address)))
        # Only the leader of a later term may have cut off what was acknowledged.
        elif reply.acknowledged > raft.last_index and reply.term >= raft.term:
            text = _LOG_TOO_SHORT.format(reply.member, address, reply.acknowledged, raft.last_index)
            self._fail(ForeignDisk(text))
        else:
            self._verified_peers[source] = reply.member
            incarnation.record_confirmation(reply.member, reply.incarnation)
            if incarnation.begun:
                self.release()

    def _compare_lineages(self) -> None:
        """Ignore the peers that have another history, and stop if the rest are no majority."""
        address = self._replica.actor.address
        self._lineage = self._replica.applied.state.sessions.lineage
        before = self._diverged
        self._diverged = [
            peer
            for peer, (_, lineage) in self._peer_lineages.items()
            if have_diverged(self._lineage, lineage)
        ]
        if not self._diverged:
            return
        for peer in self._diverged:
            self._verified_peers.pop(peer, None)
            if peer not in before:
                logger.warning("%s ignores %s, whose history differs from its own", address, peer)
        voters = self._replica.raft.config_state.voters
        rest = [voter for voter in voters if self._addresses.address(voter) not in self._diverged]
        # Members that only the other history has added count too. Otherwise a sole founder that
        # starts again with an empty disk would be a majority of its own.
        highest = max((self._replica.roster.highest, *voters))
        added = [peer for peer in self._diverged if self._peer_lineages[peer][0] > highest]
        if not is_majority(len(rest), len(voters) + len(added)):
            text = _SECOND_CLUSTER if len(rest) == len(voters) else _DIVERGED
            self._fail(ForeignDisk(text.format(address, ", ".join(sorted(self._diverged)))))

    def _is_outvoted(self, reply: Greeted) -> bool:
        """Check whether a peer that rejects this member is itself on another cluster's disk.

        Each of the two then takes the other for foreign, so only the side without a majority stops.
        """
        incarnation, voters = self._incarnation, self._replica.raft.config_state.voters
        expected = incarnation.known(
            reply.member, self._replica.roster.started.get(reply.member, 0)
        )
        rejects = reply.removed or incarnation.conflicts_with(reply.known)
        if not rejects or expected in (-1, 0, reply.incarnation):
            self._disputed.discard(reply.member)
            return False
        self._disputed.add(reply.member)
        return is_majority(len(set(voters) - self._disputed), len(voters))

    def _reply(self, source: Address, greeting: Greeting) -> None:
        """Answer a greeting with what this member knows of the sender, which checks its disk by it.

        ``known`` is the sender's recorded disk ID, and ``lived`` its latest known run ID. ``asker``
        and ``life`` echo the greeting, so that a reply to an earlier run can be ignored.
        """
        replica = self._replica
        state = replica.applied.state
        member_id = greeting.member
        removed = state.roster.was_removed(member_id)
        disk = state.roster.started.get(member_id, 0)
        if removed:
            # If it was rebuilt under a later ID, it has not left: its disk is empty or outdated.
            for later, later_disk in state.roster.started.items():
                if later > member_id and self._addresses.address(later) == source:
                    removed, disk = False, later_disk
        reply = Greeted(
            replica.number,
            replica.raft.leader,
            replica.raft.term,
            asker=member_id,
            life=greeting.life,
            incarnation=self._incarnation.number,
            known=self._incarnation.known(member_id, disk),
            group=state.roster.identity,
            lived=state.sessions.incarnation(member_id),
            removed=removed,
            acknowledged=replica.raft.match_index(member_id),
            lineage=state.sessions.lineage,
        )
        replica.actor.tell(source, reply)

    def _check_foreign(self, source: Address, group: int) -> bool:
        """Record and return whether a sender belongs to a different group."""
        own_group = self._replica.roster.identity
        if -1 in (group, own_group) or group == own_group:
            self._foreign.pop(source, None)
            return False
        self._verified_peers.pop(source, None)
        if source not in self._foreign:
            logger.warning(
                "%s ignores %s, which holds another cluster: restore all members from one "
                "snapshot with the same options, or rebuild the one that differs",
                self._replica.actor.address,
                source,
            )
        self._foreign[source] = None
        return True

    def greet(self) -> None:
        """Send a handshake request to the peers that have been silent."""
        missing = self._incarnation.missing
        config = self._replica.config
        # During bootstrap only the initial members count, and each must reply to this run.
        for member_id in missing or self._peers.due_for_probe():
            self._replica.actor.tell(self._addresses.address(member_id), self._greeting())
        is_adrift = self._incarnation.begun and not self._replica.raft.leader
        if is_adrift and config.comes_round(config.election_ticks, self._peers.ticks):
            # All the peers in its log may have left, and nobody greets a removed member.
            for address in self._addresses.unlisted:
                self._replica.actor.tell(address, self._greeting())
        is_bootstrapping = bool(missing)
        # Warn once, at the first heartbeat after the first election timeout.
        ticks_overdue = self._peers.ticks - config.election_ticks
        if is_bootstrapping and 0 <= ticks_overdue < config.heartbeat_ticks:
            names = ", ".join(f"store/{member_id}" for member_id in missing)
            logger.warning(
                "%s is waiting for %s to bootstrap the group: all initial members must be "
                "running at the first start",
                self._replica.actor.address,
                names,
            )

    def _greeting(self) -> Greeting:
        """Build a handshake request that identifies this member, its current run and its group."""
        replica = self._replica
        return Greeting(
            replica.number,
            replica.raft.leader,
            replica.raft.term,
            self._incarnation.run_id,
            replica.roster.identity,
        )

    def end_bootstrap(self) -> None:
        """Disable the early first election of a new group, once an election timeout has passed.

        Until then, the voter with the lowest ID may campaign without waiting for Raft's timer.
        """
        if self._peers.ticks > self._replica.config.election_ticks:
            self._bootstrapping = False

    def _campaign_early(self) -> None:
        """Campaign at once after startup if this is the first voter and no peer knows a leader."""
        peers = self._peers
        raft = self._replica.raft
        if (
            self._bootstrapping
            and self._incarnation.begun
            and peers.is_first
            and not raft.leader
            and peers.quorum_without_leader(self._verified_peers.values())
        ):
            self._bootstrapping = False
            raft.campaign()
