"""Primary-backup replication, flawed on purpose: a timeout cannot tell a crash from a partition."""

from collections.abc import Sequence
from typing import Any

from kube_actors.lab.node import Effects, Node, Request, Status


class PrimaryBackup(Node):
    """The lowest node that seems alive is the primary; it waits for the backups that seem alive."""

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        """Assume that all nodes are alive."""
        self.value = records[-1] if records else None
        self.alive = set(self.nodes)
        self.waiting: dict[int, set[int]] = {}
        self.on_timer(out, "heartbeat")

    def on_timer(self, out: Effects, name: str) -> None:
        """Send heartbeats, or suspect the silent node after which the timer is named."""
        if name == "heartbeat":
            for node in self.nodes:
                out.send(node, ("heartbeat", None))
            out.set_timer(name, 0.05)
        else:
            self.alive.discard(int(name))

    def on_request(self, out: Effects, request: Request) -> None:
        """Serve a request if this node is the primary and no write is in progress."""
        if self.status().role != "leader" or any(s & self.alive for s in self.waiting.values()):
            return
        if request.function == "read":
            out.reply(request.id, self.value)
            return
        self.waiting = {request.id: set(self.alive)}
        for node in sorted(self.alive):
            out.send(node, ("store", request))

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        """Note that the sender is alive, and store or acknowledge a write."""
        kind, request = message
        self.alive.add(source)
        out.set_timer(str(source), 0.2)
        if kind == "store":
            self.value = request.value
            out.write(request.value, (source, request))
        elif kind == "stored" and request.id in self.waiting:
            self.waiting[request.id].discard(source)
            if not self.waiting[request.id]:
                out.reply(request.id)

    def on_durable(self, out: Effects, token: Any) -> None:
        """Acknowledge a write to the primary."""
        out.send(token[0], ("stored", token[1]))

    def status(self) -> Status:
        """Report the primary as the leader."""
        return Status("leader" if self.id == min(self.alive | {self.id}) else "follower")
