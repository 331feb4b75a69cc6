"""Multi-Paxos (Lamport 2001, "Paxos Made Simple", section 3), without log compaction."""

from collections.abc import Sequence
from typing import Any

from kube_actors.lab.node import Effects, Node, Request, Status


class MultiPaxos(Node):
    """Each node is proposer, acceptor and learner. A ballot is (round, node ID)."""

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        """Recover the acceptor's promise and its accepted values."""
        self.promised = max((ballot for ballot, _, _ in records), default=(0, 0))
        self.accepted = {slot: (b, value) for b, slot, value in records if slot is not None}
        self.ballot = (0, 0)
        self.leading = False
        self.promises: dict[int, Any] = {}
        self.votes: dict[tuple[Any, int], set[int]] = {}
        self.chosen: dict[int, Request | None] = {}
        self.log: list[Request | None] = []
        self.next_slot = 0
        self.value: int | None = None
        self._wait(out)

    def on_timer(self, out: Effects, name: str) -> None:
        """Begin phase 1 after a time without progress; the ballot is made durable first."""
        self.ballot = self.promised = (self.promised[0] + 1, self.id)
        self.leading, self.promises = False, {}
        out.write((self.ballot, None, None), (self.nodes, ("prepare", self.ballot, None, None)))
        self._wait(out)

    def on_request(self, out: Effects, request: Request) -> None:
        """Forward the request to the owner of the highest ballot."""
        out.send(self.promised[1] or self.id, ("request", None, None, request))

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        """Handle a message in the role that it addresses."""
        kind, ballot, slot, value = message
        if kind == "request" and self.leading and self.ballot == self.promised:
            self._propose(out, value)
        elif kind == "prepare" and ballot >= self.promised:
            self.promised = ballot
            promise = ("promise", ballot, None, tuple(self.accepted.items()))
            out.write((ballot, None, None), ((source,), promise))
            self._wait(out)
        elif kind == "accept" and ballot >= self.promised:
            self.promised, self.accepted[slot] = ballot, (ballot, value)
            out.write((ballot, slot, value), (self.nodes, ("accepted", ballot, slot, value)))
        elif kind == "promise" and ballot == self.ballot and not self.leading:
            self.promises[source] = value
            if 2 * len(self.promises) > len(self.nodes):
                self._lead(out)
        elif kind == "accepted":
            self.votes.setdefault((ballot, slot), set()).add(source)
            if 2 * len(self.votes[ballot, slot]) > len(self.nodes):
                self._learn(out, slot, value)

    def on_durable(self, out: Effects, token: Any) -> None:
        """Send the message that waited for a write."""
        targets, message = token
        for target in targets:
            out.send(target, message)

    def status(self) -> Status:
        """Report the role, the round and the chosen prefix of the log."""
        role = "leader" if self.leading and self.ballot == self.promised else "follower"
        return Status(role, self.promised[0], self.log, len(self.log))

    def _wait(self, out: Effects) -> None:
        out.set_timer("election", out.random.uniform(0.4, 0.8))

    def _lead(self, out: Effects) -> None:
        """Propose in each slot the value with the highest ballot, or a no-op in a gap."""
        reported = [pair for promise in self.promises.values() for pair in promise]
        newest = {slot: value for slot, (_, value) in sorted(reported, key=lambda p: p[1][0])}
        self.leading, self.next_slot = True, 0
        for slot in range(max(newest, default=-1) + 1):
            self._propose(out, newest.get(slot))

    def _propose(self, out: Effects, value: Request | None) -> None:
        for node in self.nodes:
            out.send(node, ("accept", self.ballot, self.next_slot, value))
        self.next_slot += 1

    def _learn(self, out: Effects, slot: int, value: Request | None) -> None:
        self.chosen[slot] = value
        while len(self.log) in self.chosen:
            request = self.chosen[len(self.log)]
            self.log.append(request)
            self._wait(out)
            if request is not None:
                if request.function == "write":
                    self.value = request.value
                out.reply(request.id, self.value)


class IgnoresPromises(MultiPaxos):
    """A mutant whose new leader disregards the values that acceptors report."""

    def _lead(self, out: Effects) -> None:
        self.leading, self.next_slot = True, len(self.log)
