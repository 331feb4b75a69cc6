"""One node's coordination with its group outside Raft: hellos, bootstrap, members and checksums.

All nodes take a snapshot at the same point of the log, as soon as one of these holds:

- ``snapshot_entries`` entries have been written.
- The log is larger than both 64 MiB and the last snapshot.
- The object has changed, and 120 election timeouts (a minute) have passed, plus 50 timeouts for
  each MiB of snapshot.
"""

import logging
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final

from attrs import frozen

from kube_actors.actor import Actor, Delivery
from kube_actors.raft import ConfigChange, InvalidChange, ProposalDropped
from kube_actors.replicated.group import node_name
from kube_actors.replicated.membership import (
    ChangeNode,
    addresses_of,
    due_changes,
    nodes_of,
    requested_change,
)
from kube_actors.replicated.peers import (
    SILENCE_TICKS,
    Diverged,
    Hello,
    Peers,
    check_same_group,
    checksums_at,
    describe_difference,
    is_outvoted,
)
from kube_actors.replicated.replica import Replica
from kube_actors.store.disk import Identity
from kube_actors.store.messages import MembershipRefused

logger = logging.getLogger(__name__)

_HELLO_TICKS: Final = 4
_WARNING_TICKS: Final = 10 * SILENCE_TICKS
_CHECKSUMS_KEPT: Final = 8


@frozen
class Settings:
    """The options of one ``node`` among ``size`` peers; ``dial`` gets added nodes' addresses."""

    node: int
    size: int
    tick_s: float
    snapshot_entries: int
    joins: bool = False
    dial: Callable[[dict[int, str]], None] = lambda addresses: None


class Coordinator:
    """Exchanges hellos, and acts on them. ``begin`` gets an empty disk's final identity."""

    def __init__(
        self,
        actor: Actor,
        settings: Settings,
        replica: Replica,
        identity: Identity,
        begin: Callable[[Identity], None],
    ) -> None:
        self._actor = actor
        self._settings = settings
        self._replica = replica
        self.identity = identity
        self._begin = begin
        self.peers = Peers()
        self._checksums: deque[tuple[int, bytes]] = deque(maxlen=_CHECKSUMS_KEPT)
        self._reported_index = 0
        self._is_listed = True

    @property
    def is_removed(self) -> bool:
        """True if this node was once a member, and the leader no longer lists it."""
        return not self._is_listed and self._replica.raft.last_index > 0

    def tick(self) -> None:
        """Send hellos, and take the next step of the bootstrap or of a membership change."""
        ticks = self.peers.ticks
        self._bootstrap_or_join()
        if ticks % _HELLO_TICKS == 0 or ticks < SILENCE_TICKS:
            self._settings.dial(addresses_of(self._replica.machine.roster))
            self._broadcast_hello()
        if self._may_change:
            status = self._replica.raft.status()
            roster = self._replica.machine.roster
            self._propose(next(due_changes(status, roster, self._members()), None))
        self._hold_writes()
        if ticks == _WARNING_TICKS and (reason := self._waiting_reason()):
            logger.warning("node %d is waiting for %s", self._settings.node, reason)
        self.peers.ticks += 1

    def on_hello(self, hello: Hello) -> None:
        """Handle another node's hello. Raises Diverged."""
        try:
            check_same_group(self._hello(), hello)
            self.peers.add(hello)
            self._bootstrap_or_join()
        finally:
            if not hello.is_reply:
                self._actor.tell(node_name(hello.node), self._hello(is_reply=True))
        if hello.nodes:
            self._is_listed = self._settings.node in hello.nodes
        self._hold_writes()
        self._compare_checksums(index for index, _ in set(self._checksums) - set(hello.checksums))

    def on_change(self, delivery: Delivery, request: ChangeNode) -> None:
        """Propose a requested change if that is possible now; the sender repeats its request."""
        try:
            if self._may_change:
                config = self._replica.raft.config_state
                self._propose(requested_change(request, config, self._members()))
        except MembershipRefused as error:
            delivery.fail(error)
        else:
            delivery.reply(request)

    def add_checksum(self, index: int, checksum: bytes) -> None:
        """Announce and compare the checksum of a snapshot. Raises Diverged."""
        self._checksums.append((index, checksum))
        self._broadcast_hello()
        self._actor.flush()
        self._compare_checksums([index])

    def checksums_since(self, first: int) -> tuple[int, dict[int, bytes]] | None:
        """Return the index and checksums of a snapshot that every running node has passed."""
        local = self._hello()
        nodes = nodes_of(self._replica.raft.config_state)
        others = {node: hello for node, hello in self.peers.running.items() if node in nodes}
        hellos = (local, *others.values())
        index = min(hello.checksums[-1][0] if hello.checksums else 0 for hello in hellos)
        return (index, checksums_at(index, local, self.peers.known)) if index >= first else None

    def _compare_checksums(self, indexes: Iterable[int]) -> None:
        """Compare the nodes' snapshot checksums at these log indexes.

        Raises Diverged if this node is outvoted. Any other difference is logged at most once.
        """
        size = len(nodes_of(self._replica.raft.config_state))
        for index in sorted(indexes):
            checksums = checksums_at(index, self._hello(), self.peers.known)
            if difference := describe_difference(index, checksums):
                if is_outvoted(self._settings.node, checksums, size):
                    raise Diverged(f"node {self._settings.node} stops, because {difference}")
                if index > self._reported_index:
                    self._reported_index = index
                    logger.error("%s", difference)

    def _hello(self, *, is_reply: bool = False) -> Hello:
        """Describe this node to its peers. Only the leader's hello lists the group's nodes."""
        raft, machine = self._replica.raft, self._replica.machine
        return Hello(
            self._settings.node,
            self.identity.member,
            0 if self._settings.joins else self.identity.incarnation,
            self.identity.founders,
            has_log=raft.last_index > 0,
            version=machine.version,
            nodes=nodes_of(raft.config_state) if raft.is_leader else (),
            schema=machine.schema,
            checksums=tuple(self._checksums),
            is_reply=is_reply,
        )

    def _broadcast_hello(self) -> None:
        hello = self._hello()
        listed = range(1, self._settings.size + 1)
        for node in sorted({*listed, *nodes_of(self._replica.raft.config_state)} - {hello.node}):
            self._actor.tell(node_name(node), hello)

    def _bootstrap_or_join(self) -> None:
        """Found or join a group, once the peers' hellos show an empty node which of the two to do.

        It saves and announces the resulting identity, and does nothing on later calls.
        """
        if self.identity.begun:
            return
        if identity := self.peers.decide(self._hello(), self.identity, self._settings.size):
            self._begin(identity)
            self.identity = identity
            for hello in self.peers.known.values():
                check_same_group(self._hello(), hello)
            self._broadcast_hello()

    def _hold_writes(self) -> None:
        """Hold writes during a rolling upgrade, since they would stop the older nodes."""
        replica = self._replica
        nodes = nodes_of(self._replica.raft.config_state)
        version = replica.machine.version
        running = self.peers.running
        silent = set(nodes) - {self._settings.node, *running}
        versions_unknown = bool(version > 1 and silent and self.peers.ticks < SILENCE_TICKS)
        older = (running[node].version < version for node in nodes if node in running)
        replica.holds_writes = versions_unknown or any(older)

    def _waiting_reason(self) -> str:
        """Return the end of the warning "node N is waiting for ...", or "" if it is not waiting."""
        if not self.identity.begun:
            return "a running group to join, or for a majority of empty nodes to found one"
        if not self._is_listed:
            return "a member to call add_node() for it"
        if self._replica.holds_writes:
            return "the other nodes to be upgraded to its version before it writes"
        if not self._replica.raft.last_index:
            return "a majority of the other nodes, since its directory was empty"
        return ""

    @property
    def _may_change(self) -> bool:
        raft = self._replica.raft
        applied = self._replica.machine.roster.config
        return bool(raft.is_leader and applied == raft.config_state and not applied.voters_outgoing)

    def _members(self) -> dict[int, int]:
        running = {node: hello.member for node, hello in self.peers.running.items()}
        return running | {self._settings.node: self.identity.member}

    def _propose(self, change: ConfigChange | None) -> None:
        if change:
            with suppress(ProposalDropped, InvalidChange):
                self._replica.raft.propose_change(change)
