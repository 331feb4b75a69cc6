"""Adapts ``kube_actors.raft``, the code under the store, to the node interface."""

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, ClassVar

from kube_actors.lab.node import Effects, LabError, Node, Request, Status
from kube_actors.raft import Entry, ProposalDropped, Raft, RaftConfig


def election_safety(nodes: Sequence["RaftNode"]) -> str | None:
    """Check that no two running nodes lead the same term."""
    terms = [node.raft.term for node in nodes if node.raft.is_leader]
    return f"the leaders' terms are {terms}" if len(set(terms)) < len(terms) else None


class RaftNode(Node):
    """A register replicated by Raft. Reads go through the log, as writes do."""

    defaults: ClassVar[Mapping[str, bool | int | float | str]] = {
        "tick_s": 0.02,
        "election_ticks": 10,
        "election_ticks_max": 0,
        "heartbeat_ticks": 2,
        "pre_vote": True,
        "check_quorum": True,
    }
    invariants = (election_safety,)

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        """Rebuild the hard state and the log from the records."""
        options = dict(self.options)
        if not options.pop("tick_s") > 0:
            raise LabError("tick_s must be above 0")
        try:
            config = RaftConfig(id=self.id, **options)
        except ValueError as error:
            raise LabError(str(error)) from error
        hard = None
        log: list[Entry] = []
        for hard_state, entries in records:
            hard = hard_state or hard
            if entries:
                log[entries[0].index - 1 :] = entries
        self.raft = Raft(
            config, random=out.random, members=self.nodes, hard_state=hard, entries=log
        )
        self.value = None
        self.applied: list[str] = []
        out.set_timer("tick", out.random.uniform(0, self.options["tick_s"]))

    def on_timer(self, out: Effects, name: str) -> None:
        """Advance Raft's clock."""
        out.set_timer(name, self.options["tick_s"])
        self.raft.tick()
        self._flush(out)

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        """Pass a message to Raft."""
        self.raft.step(message)
        self._flush(out)

    def on_request(self, out: Effects, request: Request) -> None:
        """Propose the request; the client times out if there is no leader."""
        with suppress(ProposalDropped):
            self.raft.propose(
                json.dumps([self.id, request.id, request.function, request.value]).encode()
            )
        self._flush(out)

    def on_durable(self, out: Effects, token: Any) -> None:
        """Send the messages that waited for a Ready's write, and apply its committed entries."""
        for message in token.messages_after_persist:
            out.send(message.target, message)
        for entry in token.committed_entries:
            origin, request_id, function, value = json.loads(entry.data or '[0, 0, "noop", null]')
            self.applied.append(f"t{entry.term}:{function}#{request_id}")
            if function == "write":
                self.value = value
            if origin == self.id:
                out.reply(request_id, self.value)
        self.raft.advance(token)
        self._flush(out)

    def status(self) -> Status:
        """Report the role, the term and the applied entries."""
        return Status(self.raft.role.value, self.raft.term, self.applied, len(self.applied))

    def _flush(self, out: Effects) -> None:
        if self.raft.has_ready():
            ready = self.raft.ready()
            for message in ready.messages:
                out.send(message.target, message)
            out.write((ready.hard_state, tuple(ready.entries)), ready)


class LocalReads(RaftNode):
    """A mutant whose leader answers reads without consulting a quorum."""

    def on_request(self, out: Effects, request: Request) -> None:
        """Answer a read from the leader's own state."""
        if request.function == "read" and self.raft.is_leader:
            out.reply(request.id, self.value)
        else:
            super().on_request(out, request)
