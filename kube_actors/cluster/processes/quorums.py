"""Keeps masters with different quorum systems away from each other's stores.

Their quorums need not intersect, so together they could lose acknowledged writes. A master whose
quorum is not the majority holds an address that names it. Addresses are announced before anything
is sent, and a master of an earlier release, which always has the majority, announces no such one.
"""

import logging
from collections.abc import Callable
from typing import Any, Final

from kube_actors.actor import Address, TcpNetwork
from kube_actors.actor.loop import Timers
from kube_actors.actor.messaging import Envelope
from kube_actors.cluster.processes.join import Join
from kube_actors.raft import MAJORITY, QuorumSystem

logger = logging.getLogger(__name__)

_PREFIX: Final = "quorum/"


class MasterNetwork(TcpNetwork):
    """A master's network, which drops the store's traffic with a master of another quorum system.

    The connection stays, since a closed one would be dialled again at once. ``options`` are those
    of ``TcpNetwork``.
    """

    def __init__(self, name: str, join: Join, quorum: QuorumSystem, **options: Any) -> None:
        super().__init__(name, may_send=self._check_sender, **options)
        self._join, self._quorum = join, str(quorum)
        self._foreign: set[Address] = set()
        """The actors whose last message to or from a store came from such a master."""
        self.conflicts: dict[str, str] = {}
        """The error for each such master, by its name."""

    def attach(self, address: Address, deliver: Callable[[Envelope], None], timers: Timers) -> None:
        """Bind an address as ``TcpNetwork`` does; the first one follows that of the quorum."""
        stated = Address(f"{_PREFIX}{self.name}/{self._quorum}")
        if self._quorum != str(MAJORITY) and not self.knows(stated):
            super().attach(stated, lambda envelope: None, timers)

        def deliver_unless_foreign(envelope: Envelope) -> None:
            if not (envelope.source in self._foreign and _is_of_store(envelope.source, address)):
                deliver(envelope)

        super().attach(address, deliver_unless_foreign, timers)

    def _check_sender(self, peer: str, source: Address, target: Address) -> bool:
        """Check a peer's right to send a message, and compare quorums before it is delivered."""
        if not self._join.may_send(peer, source, target):
            return False
        if _is_of_store(source, target):
            prefix = f"{_PREFIX}{peer}/"
            stated = (each for each in self.addresses_of(peer) if each.startswith(prefix))
            quorum = next(stated, str(MAJORITY)).removeprefix(prefix)
            if quorum == self._quorum:
                self._foreign.discard(source)
                self.conflicts.pop(peer, None)
            else:
                self._foreign.add(source)
                self._report(peer, quorum)
        return True

    def _report(self, peer: str, quorum: str) -> None:
        error = (
            f"{peer} has the quorum {quorum}, and {self.name} has {self._quorum}, which together "
            "could lose acknowledged writes: give every master the same --raft quorum, and an "
            "empty --data-dir to one that was first started with the wrong one"
        )
        if self.conflicts.get(peer) != error:
            logger.error("%s", error)
        self.conflicts[peer] = error


def _is_of_store(source: str, target: str) -> bool:
    return source.startswith("store/") or target.startswith("store/")
