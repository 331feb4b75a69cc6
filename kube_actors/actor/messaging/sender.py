"""The port interface shared by both ends of a call or stream.

``Port`` implements it. Deliveries and streams depend only on this protocol, because ``Port``
creates them.
"""

from typing import Protocol

from kube_actors.actor.address import Address
from kube_actors.actor.loop import Library, Timers
from kube_actors.actor.messaging.envelope import Envelope
from kube_actors.actor.messaging.network import Network


class Sender(Protocol):
    """The sending side of a ``Port``; it outlives its calls and streams."""

    address: Address
    library: Library
    network: Network
    timers: Timers
    closed: bool
    paused: bool
    """True while traffic is buffered; a paused reader does not even return received items."""

    def time(self) -> float:
        """Read the event loop's clock, in seconds."""

    def send(self, envelope: Envelope) -> None:
        """Send an envelope from this address; it is silently dropped once the port is closed."""

    async def let_others_run(self, *, always: bool = False) -> None:
        """Yield to other tasks periodically, or now; for operations that did not block."""

    def stream_opened(self) -> None:
        """Make sure that stream keepalives are running."""
