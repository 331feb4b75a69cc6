"""The ``Network`` interface: best-effort delivery of envelopes to addresses.

A network carries envelopes between the ports attached to it. If it is ``lossy`` it may drop, delay,
duplicate or reorder them, and the ends of streams then exchange keepalives. A call or stream to an
unbound address fails with ``Unreachable``, unless the link drops it.
"""

from collections.abc import Callable
from typing import Protocol

from kube_actors.actor.address import Address
from kube_actors.actor.loop import Timers
from kube_actors.actor.messaging.envelope import Envelope


class Network(Protocol):
    """The interface of a transport that carries messages between actor addresses."""

    @property
    def lossy(self) -> bool:
        """True if envelopes may be lost, so that keepalives are needed."""

    def loses(self, one: Address, other: Address) -> bool:
        """Check whether losses between two addresses are expected now, in either direction.

        If so, streams request acknowledgements promptly instead of with the next keepalive.
        """

    def attach(self, address: Address, deliver: Callable[[Envelope], None], timers: Timers) -> None:
        """Register ``deliver`` as the callback for messages sent to ``address``.

        Raises ValueError if the address is taken.
        """

    def detach(self, address: Address) -> None:
        """Unbind an address; no-op if it is not bound."""

    def send(self, envelope: Envelope) -> None:
        """Carry an envelope; never waits, never raises."""

    def flush(self) -> None:
        """Send buffered envelopes now instead of in the next event loop iteration.

        For callers about to block the loop. Never waits, never raises.
        """
