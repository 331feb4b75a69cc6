"""Peer liveness tracking, by which every member knows whether a quorum is reachable.

Raft followers hear only from their leader, yet each member must detect loss of quorum within one
election timeout. So members send a ``Greeting`` to peers they have not heard from recently. The
peer set follows the configuration in the log. Pure: time is the member's own ticks, and a stalled
event loop produces few ticks, so a stall never looks like a lost peer.
"""

from collections.abc import Iterable

from kube_actors.actor import message
from kube_actors.raft import MAJORITY, ConfigState, QuorumSystem, quorum_of
from kube_actors.store.state import Runs, all_members


@message("store.greeting")
class Greeting:
    """Liveness probe and identity check sent to a peer. The reply is ``Greeted``.

    ``leader`` is the sender's leader, or 0. ``group`` is its group's ID, -1 if not yet known.
    ``life`` is the sender's run ID, which changes at each of its restarts.
    """

    member: int
    leader: int
    term: int
    life: int
    group: int = -1


@message("store.greeted")
class Greeted:
    """A peer's reply to a handshake request (``Greeting``), with what it knows about the asker.

    A run ID identifies one start of a member. An incarnation is the random ID of a member's disk.

    Attributes:
        asker: ID of the member that sent the greeting.
        life: The asker's run ID; another run may have taken over its address by now.
        incarnation: The responder's incarnation.
        known: The asker's incarnation as the responder knows it; -1 if unknown, 0 if the responder
            has not started.
        lived: The asker's newest run ID that has proposed anything.
        removed: The group has removed the asker.
        acknowledged: The highest index that the asker acknowledged in ``term``; 0 from a
            non-leader.
        lineage: The runs that have written to the responder's history.
    """

    member: int
    leader: int
    term: int
    asker: int
    life: int
    incarnation: int
    known: int
    group: int = -1
    lived: int = 0
    removed: bool = False
    acknowledged: int = 0
    lineage: tuple[Runs, ...] = ()


class Peers:
    """Tracks when each other member was last heard from, to tell whether a quorum is reachable."""

    def __init__(
        self, member: int, config: ConfigState, lost_ticks: int, system: QuorumSystem = MAJORITY
    ) -> None:
        self._system = system
        self._member = member
        self._lost_ticks = lost_ticks
        self._probe_interval_ticks = max(1, lost_ticks // 2)
        self.ticks = 0
        """The member's time since its start, in ticks of its own."""
        self._last_heard_tick: dict[int, int] = {}
        self._last_probe_tick: dict[int, int] = {}
        self._reported_leaders: dict[int, int] = {}
        self.follow(config)

    def follow(self, config: ConfigState) -> None:
        """Track the members of a new Raft configuration from now on."""
        self._quorum = quorum_of(config, self._system)
        self._quorum_until_tick = -1
        others = [member for member in all_members(config) if member != self._member]
        # A new peer counts as reachable until it has had time to reply once.
        self._last_heard_tick = {
            member: self._last_heard_tick.get(member, self.ticks) for member in others
        }
        self._last_probe_tick = {
            member: self._last_probe_tick.get(member, -self._probe_interval_ticks)
            for member in others
        }
        self._reported_leaders = {
            member: leader for member, leader in self._reported_leaders.items() if member in others
        }

    def tick(self) -> None:
        """Advance one tick. A peer that was silent for ``lost_ticks`` counts as unreachable."""
        self.ticks += 1

    def skip(self, ticks: int) -> None:
        """Advance by ticks during which all peers are known to have been reachable."""
        self.ticks += ticks
        self._last_heard_tick = dict.fromkeys(self._last_heard_tick, self.ticks)

    @property
    def voters(self) -> int:
        """The number of voters."""
        return len(self._quorum.members)

    def record_contact(self, member: int) -> None:
        """Record that a member was just heard from. Non-members are ignored."""
        if member in self._last_heard_tick:
            self._last_heard_tick[member] = self.ticks

    def record_handshake(self, member: int, leader: int) -> None:
        """Record that a member sent a handshake message, and which leader it named (0 for none)."""
        self.record_contact(member)
        if member in self._last_heard_tick:
            self._reported_leaders[member] = leader

    def due_for_probe(self) -> list[int]:
        """Return the peers that are due for a liveness probe, and note that they were probed.

        Without a quorum, silent peers are probed continuously, because writes are being rejected.
        In each pair of members, the one with the lower ID probes first. Its probe shows that it is
        alive, so the other need not probe.
        """
        interval_ticks = self._probe_interval_ticks if self.has_quorum else 1
        due = []
        for member, heard_tick in self._last_heard_tick.items():
            probe_tick = self._last_probe_tick[member]
            never_probed = probe_tick < 0
            silent_ticks = self.ticks - max(heard_tick, probe_tick)
            extra_ticks = interval_ticks // 2 if member < self._member else 0
            if never_probed or silent_ticks >= interval_ticks + extra_ticks:
                due.append(member)
        for member in due:
            self._last_probe_tick[member] = self.ticks
        return due

    def is_reachable(self, member: int) -> bool:
        """Check whether a member is the local one, or was heard within an election timeout."""
        if member == self._member:
            return True
        heard_tick = self._last_heard_tick.get(member)
        return heard_tick is not None and self.ticks - heard_tick <= self._lost_ticks

    @property
    def answering(self) -> int:
        """The number of reachable voters."""
        return sum(1 for voter in self._quorum.members if self.is_reachable(voter))

    @property
    def has_quorum(self) -> bool:
        """True if a commit quorum is reachable (of both sets in a joint configuration)."""
        if self._quorum_until_tick < self.ticks:
            cutoff_tick = self.ticks - self._lost_ticks
            reachable = {
                member: heard_tick
                for member, heard_tick in self._last_heard_tick.items()
                if heard_tick >= cutoff_tick
            }
            reachable[self._member] = self.ticks
            if not self._quorum.members or not self._quorum.is_met(reachable):
                return False
            # The quorum holds at least until the first of these peers times out.
            self._quorum_until_tick = min(reachable.values()) + self._lost_ticks
        return True

    def quorum_without_leader(self, answered: Iterable[int]) -> bool:
        """Check whether a quorum has completed the handshake and none of the peers knows a leader.

        ``answered`` lists the peers that have completed it.
        """
        return not any(self._reported_leaders.values()) and self._quorum.is_met(
            [self._member, *answered]
        )

    @property
    def is_first(self) -> bool:
        """True if this member is the voter with the lowest ID."""
        return self._quorum.members[:1] == (self._member,)
