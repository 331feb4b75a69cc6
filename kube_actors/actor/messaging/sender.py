"""The interface through which calls and streams use their actor's network endpoint.

``Port`` implements it. Calls and streams cannot import that class, because it creates them.
"""

from typing import Protocol

from kube_actors.actor.address import Address
from kube_actors.actor.loop import Library, Timers
from kube_actors.actor.messaging.envelope import Envelope
from kube_actors.actor.messaging.network import Network


class Sender(Protocol):
    """The sending side of an actor's network endpoint, shared by all its calls and streams."""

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

    async def maybe_yield(self, *, always: bool = False) -> None:
        """Yield to the event loop every so often, so that a busy actor cannot starve other tasks.

        Operations that complete without blocking call this. With ``always``, it yields on this
        call.
        """

    def stream_opened(self) -> None:
        """Report that a stream has opened, so that keepalives are sent for it."""
