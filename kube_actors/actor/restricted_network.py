"""The address rules of ``TcpNetwork``, for actors that share a network within one process."""

import logging
from collections.abc import Callable

from kube_actors.actor.address import Address
from kube_actors.actor.loop import Timers
from kube_actors.actor.messaging import Envelope, Network

logger = logging.getLogger(__name__)


class ForbiddenAddress(ValueError):
    """An actor claimed or contacted an address that is forbidden to its machine."""


class RestrictedNetwork:
    """The network ``shared`` as the actors of the machine ``name`` may use it.

    ``may_hold`` checks each address that the machine claims, and ``may_send`` checks the source
    and the target of each envelope that leaves the machine. Over TCP, a violation of these rules
    costs the machine its connections. Here, the violation is refused and logged as an error.
    """

    def __init__(
        self,
        shared: Network,
        name: str,
        may_hold: Callable[[Address], bool],
        may_send: Callable[[Address, Address], bool],
    ) -> None:
        self._shared, self._name = shared, name
        self._may_hold, self._may_send = may_hold, may_send

    @property
    def lossy(self) -> bool:
        """True if the shared network may lose envelopes."""
        return self._shared.lossy

    def loses(self, one: Address, other: Address) -> bool:
        """Check whether the shared network now loses envelopes between two addresses."""
        return self._shared.loses(one, other)

    def attach(self, address: Address, deliver: Callable[[Envelope], None], timers: Timers) -> None:
        """Bind an address. Raises ValueError if the address is forbidden or taken."""
        if not self._may_hold(address):
            raise self._logged(f"{self._name} may not claim the address {address}")
        self._shared.attach(address, deliver, timers)

    def detach(self, address: Address) -> None:
        """Unbind an address."""
        self._shared.detach(address)

    def send(self, envelope: Envelope) -> None:
        """Send an envelope, or drop it if the machine may not reach the target."""
        source, target = envelope.source, envelope.target
        if self._may_send(source, target) or self._may_hold(target):
            self._shared.send(envelope)
        else:
            self._logged(f"{self._name} may not send from {source} to {target}")

    def flush(self) -> None:
        """Send the envelopes that the shared network has buffered."""
        self._shared.flush()

    def _logged(self, violation: str) -> ForbiddenAddress:
        error = ForbiddenAddress(violation)
        logger.error("%s; a separate process would be disconnected for this", error, exc_info=error)
        return error
