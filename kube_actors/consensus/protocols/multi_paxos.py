"""Multi-Paxos (Lamport 2001, "Paxos Made Simple", section 3), without log compaction.

Each node is proposer, acceptor and learner. A ballot is (round, node ID). The leader is the
distinguished learner: it tells the others how many slots are chosen.
"""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from kube_actors.consensus.node import Effects, Node, Request, Status
from kube_actors.consensus.registers import Registers

Ballot = tuple[int, int]


class MultiPaxos(Node):
    """A replica. A message is (kind, ballot, arguments…), and the method ``_<kind>`` handles it.

    A follower begins phase 1 after a random time of one to two ``election_s`` without a leader.
    """

    defaults: ClassVar[Mapping[str, float]] = {"election_s": 0.2, "heartbeat_s": 0.04}
    functions = ("read", "write", "cas")

    @classmethod
    def validate(cls, nodes: tuple[int, ...], options: Mapping[str, Any]) -> None:
        """Require heartbeats to be more frequent than elections."""
        if not 0 < options["heartbeat_s"] < options["election_s"]:
            raise ValueError("heartbeat_s must be above 0 and below election_s")

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        """Recover the acceptor's promise and its accepted values."""
        self.promised: Ballot = max((ballot for ballot, _, _ in records), default=(0, 0))
        self.accepted = {
            slot: (ballot, value) for ballot, slot, value in records if slot is not None
        }
        self.leader = 0
        self.promises: dict[int, Any] | None = None
        self.proposals: dict[int, tuple[Request | None, set[int]]] = {}
        self.log: list[Request | None] = []
        self.outdated: set[int] = set()
        self.registers = Registers()
        self._reset_election_timer(out)

    def on_timer(self, out: Effects, name: str) -> None:
        """Refuse old ballots, or begin phase 1; as the leader, send heartbeats or propose again."""
        if name == "preempt":
            for node in sorted(self.outdated):
                out.send(node, ("preempted", self.promised))
            self.outdated.clear()
        elif name == "election":
            self.promised = ballot = (self.promised[0] + 1, self.id)
            self.leader = 0
            self.promises = {}
            # The ballot is durable before it is sent, so that no restart can use it again.
            out.write((ballot, None, None), (self.nodes, ("prepare", ballot, len(self.log))))
            self._reset_election_timer(out)
        elif self.leader == self.id and name == "heartbeat":
            self._broadcast(out, "heartbeat", len(self.log))
            out.set_timer(name, self.options["heartbeat_s"])
        elif self.leader == self.id:
            for slot, (value, _) in sorted(self.proposals.items()):
                self._broadcast(out, "accept", slot, value, len(self.log))
            out.set_timer("retry", self.options["election_s"])

    def on_request(self, out: Effects, request: Request) -> None:
        """Forward the request to the leader, or reject it if none is known."""
        if self.leader:
            self.registers.waiting.add(request.id)
            out.send(self.leader, ("request", self.promised, request))
        else:
            out.reject(request.id)

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        """Adopt a higher ballot. A proposer with a lower one is told so, once per heartbeat."""
        kind, ballot, *arguments = message
        if ballot > self.promised:
            self.promised = ballot
            self.leader = 0
            self.promises = None
        if ballot == self.promised:
            getattr(self, f"_{kind}")(out, source, *arguments)
        elif kind in ("prepare", "accept", "heartbeat") and source != self.id:
            if not self.outdated:
                out.set_timer("preempt", self.options["heartbeat_s"])
            self.outdated.add(source)

    def on_durable(self, out: Effects, token: Any) -> None:
        """Send the message that waited for a write."""
        targets, message = token
        for target in targets:
            out.send(target, message)

    def status(self) -> Status:
        """Report the role, the round and the chosen prefix of the log."""
        if self.leader == self.id:
            role = "leader"
        elif self.promises is not None:
            role = "candidate"
        else:
            role = "follower"
        return Status(role, self.promised[0], self.log, len(self.log), self.leader)

    def _reset_election_timer(self, out: Effects) -> None:
        out.set_timer("election", self.options["election_s"] * out.random.uniform(1, 2))

    def _broadcast(self, out: Effects, kind: str, *arguments: object) -> None:
        for node in self.nodes:
            out.send(node, (kind, self.promised, *arguments))

    # Phase 1, once for all slots from the first that the proposer has not learned.

    def _prepare(self, out: Effects, source: int, first: int) -> None:
        """Phase 1b: promise the ballot, and report the votes from slot ``first`` on."""
        votes = tuple((slot, vote) for slot, vote in sorted(self.accepted.items()) if slot >= first)
        out.write((self.promised, None, None), ((source,), ("promise", self.promised, votes)))
        self._reset_election_timer(out)

    def _preempted(self, out: Effects, source: int) -> None:
        """Nothing is left to do: the higher ballot has ended this node's term as proposer.

        Without this message, two leaders that cannot hear each other could each keep a minority.
        """

    def _promise(self, out: Effects, source: int, accepted: Any) -> None:
        """Count a promise. With a majority, become the leader and propose the open slots again."""
        if self.promises is None:
            return
        self.promises[source] = accepted
        if 2 * len(self.promises) > len(self.nodes):
            values = self._values_to_keep(self.promises)
            self.leader = self.id
            self.promises = None
            self.proposals = {}
            for slot in range(len(self.log), max(values, default=-1) + 1):
                self._request(out, self.id, values.get(slot))  # None, a no-op, fills a gap.
            out.set_timer("retry", self.options["election_s"])
            self.on_timer(out, "heartbeat")

    def _values_to_keep(self, promises: dict[int, Any]) -> dict[int, Request | None]:
        """Return for each slot the reported value with the highest ballot."""
        votes = [
            (ballot, slot, value)
            for promise in promises.values()
            for slot, (ballot, value) in promise
        ]
        votes.sort(key=lambda vote: vote[0])  # By ballot, so that the highest is stored last.
        return {slot: value for _, slot, value in votes}

    # Phase 2, once for each slot.

    def _request(self, out: Effects, source: int, value: Request | None) -> None:
        """Phase 2a: propose a value for the next free slot."""
        if self.leader == self.id:
            slot = len(self.log) + len(self.proposals)
            self.proposals[slot] = (value, set())
            self._broadcast(out, "accept", slot, value, len(self.log))

    def _accept(self, out: Effects, source: int, slot: int, value: Any, chosen: int) -> None:
        """Phase 2b: vote for a proposal, and reply once the vote is durable."""
        self.accepted[slot] = (self.promised, value)
        out.write((self.promised, slot, value), ((source,), ("accepted", self.promised, slot)))
        self._follow(out, source, chosen)

    def _accepted(self, out: Effects, source: int, slot: int) -> None:
        """Count a vote, and learn the consecutive slots that have a majority."""
        if self.leader != self.id or slot not in self.proposals:
            return
        _, voters = self.proposals[slot]
        voters.add(source)
        while self.proposals:
            next_slot = len(self.log)
            value, voters = self.proposals[next_slot]
            if 2 * len(voters) <= len(self.nodes):
                break
            del self.proposals[next_slot]
            self._learn(out, value)
            out.set_timer("retry", self.options["election_s"])

    # Learning.

    def _heartbeat(self, out: Effects, source: int, chosen: int) -> None:
        self._follow(out, source, chosen)
        if len(self.log) < chosen:
            out.send(source, ("behind", self.promised, len(self.log)))

    def _follow(self, out: Effects, leader: int, chosen: int) -> None:
        """Learn the chosen slots in which this node has accepted the leader's own proposal."""
        self._reset_election_timer(out)
        if leader == self.id:
            return
        self.leader = leader
        while len(self.log) < chosen:
            ballot, value = self.accepted.get(len(self.log), (None, None))
            if ballot != self.promised:
                break
            self._learn(out, value)

    def _behind(self, out: Effects, source: int, first: int) -> None:
        """Send a lagging follower the chosen values from slot ``first`` on."""
        out.send(source, ("chosen", self.promised, first, tuple(self.log[first:])))

    def _chosen(self, out: Effects, source: int, first: int, values: Any) -> None:
        """Learn the values that this node lacks, unless that would leave a gap."""
        if first > len(self.log):
            return
        for value in values[len(self.log) - first :]:
            self._learn(out, value)

    def _learn(self, out: Effects, value: Request | None) -> None:
        self.log.append(value)
        if value is not None:
            self.registers.execute(out, value)


class IgnoresPromises(MultiPaxos):
    """A mutant whose new leader disregards the values that acceptors report."""

    def _values_to_keep(self, promises: dict[int, Any]) -> dict[int, Request | None]:
        return {}


class ForgetsAccepted(MultiPaxos):
    """A mutant whose acceptors recover their promise after a crash, but not what they accepted."""

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        """Recover only the ballots."""
        super().on_start(out, [(ballot, None, None) for ballot, _, _ in records])
