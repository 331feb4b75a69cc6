"""Per-peer state: open calls and streams, send queue limits and the routing table.

The network tracks which calls and streams use each connection. When it is lost, local callers get
an error and local handlers are cancelled.
"""

import logging

from kube_actors.actor.address import Address
from kube_actors.actor.errors import ActorCrashed, MalformedMessage, Overloaded
from kube_actors.actor.messaging import (
    CALL,
    CANCEL,
    END,
    FAIL,
    REPLY,
    STREAM,
    UNKNOWN,
    Envelope,
    encode,
    failure,
)
from kube_actors.actor.tcp.config import TcpConfig
from kube_actors.actor.tcp.connection import Connection
from kube_actors.actor.tcp.frames import size_of
from kube_actors.actor.tcp.statistics import TcpStatistics

logger = logging.getLogger(__name__)

RequestId = tuple[Address, int]
"""ID of a call or stream: the caller's address and the number it assigned."""


class OpenRequests:
    """The calls and streams over one connection that have not ended."""

    __slots__ = ("_incoming", "_outgoing")

    def __init__(self) -> None:
        self._outgoing: dict[RequestId, Address] = {}
        self._incoming: dict[RequestId, Address] = {}

    def __len__(self) -> int:
        return len(self._outgoing) + len(self._incoming)

    @property
    def served(self) -> int:
        """The number of open calls and streams that the peer started."""
        return len(self._incoming)

    def sent(self, envelope: Envelope) -> None:
        """Update the open calls and streams for a packet that was sent to the peer."""
        _track(envelope, self._outgoing, self._incoming)

    def received(self, envelope: Envelope) -> None:
        """Update the open calls and streams for a packet that came from the peer."""
        _track(envelope, self._incoming, self._outgoing)

    def abort_all(self) -> list[Envelope]:
        """Build the packets that end all open calls and streams after the connection is lost.

        Local callers get ``ActorCrashed``, and local handlers get a cancellation.
        """
        packets = []
        for (caller, number), callee in self._outgoing.items():
            frame = encode(ActorCrashed(str(callee)))
            packets.append(Envelope(FAIL, callee, caller, number, frame))
        for (caller, number), callee in self._incoming.items():
            packets.append(Envelope(CANCEL, caller, callee, number))
        self._outgoing.clear()
        self._incoming.clear()
        return packets


class Peer:
    """Another process while a connection to it is open; ``local_name`` names this process."""

    __slots__ = (
        "_config",
        "_counts",
        "_local_name",
        "_overflowing",
        "addresses",
        "connection",
        "open_requests",
    )

    def __init__(
        self, connection: Connection, config: TcpConfig, counts: TcpStatistics, *, local_name: str
    ) -> None:
        self.connection = connection
        self.addresses: dict[Address, None] = {}
        self.open_requests = OpenRequests()
        self._config = config
        self._counts = counts
        self._local_name = local_name
        self._overflowing = False

    def send(self, envelope: Envelope) -> Envelope | None:
        """Queue a packet for the peer process. Return None, or an error packet for the sender.

        A request that starts a call or stream fails with Overloaded if the queue is full, and with
        MalformedMessage if it is too large. An oversized reply fails the remote call. Other packets
        that do not fit, such as stream items, are dropped, and whoever waits for them detects the
        loss.
        """
        connection = self.connection
        config = self._config
        size = size_of(envelope)
        if size > config.frame_bytes_max:
            return self._reject_oversized(envelope, size)
        full = (
            connection.queued >= config.queue_max
            or connection.queued_bytes + size > config.queue_bytes_max
        )
        if full and connection.queued:
            return self._overflow(envelope)
        self._overflowing = False
        self.open_requests.sent(envelope)
        connection.send(envelope)
        return None

    def disconnect_reason(self, now_s: float) -> str:
        """Return the reason why the connection must be closed, or "" if there is none."""
        config = self._config
        if now_s - self.connection.heard_s > config.silence_s:
            return f"silent for {config.silence_s:g} s"
        # Actors cannot limit these: their replies may be dropped at a full queue or lack a route.
        if self.open_requests.served > config.conversations_max:
            return f"the peer has more than {config.conversations_max} calls and streams open"
        return ""

    def _overflow(self, envelope: Envelope) -> Envelope | None:
        """Drop a packet at a full queue; return an Overloaded failure if it is a request.

        Only the first of consecutive drops is logged.
        """
        self._counts.overflowed += 1
        if not self._overflowing:
            self._overflowing = True
            logger.warning(
                "%s: %s is reading too slowly: dropping messages that do not fit in the send queue",
                self._local_name,
                self.connection.peer,
            )
        if envelope.kind in (CALL, STREAM):
            return failure(envelope, Overloaded(str(envelope.target)))
        return None

    def _reject_oversized(self, envelope: Envelope, size: int) -> Envelope | None:
        """Drop a packet above the frame limit; return a failure for its sender if it is a request.

        In place of a reply, a failure is sent to the remote caller.
        """
        text = f"a message of {size} bytes exceeds the limit of {self._config.frame_bytes_max}"
        logger.error(
            "%s: not sent from %s to %s: %s",
            self._local_name,
            envelope.source,
            envelope.target,
            text,
        )
        if envelope.kind in (CALL, STREAM):
            return failure(envelope, MalformedMessage(text))
        if envelope.kind == REPLY:
            request = envelope._replace(source=envelope.target, target=envelope.source)
            return self.send(failure(request, MalformedMessage(text)))
        return None


class Routes:
    """Routing table from address to peer; if two peers announce an address, the first wins."""

    def __init__(self) -> None:
        self._claims: dict[Address, list[Peer]] = {}

    def __contains__(self, address: Address) -> bool:
        return address in self._claims

    def holder(self, address: Address) -> Peer | None:
        """Return the peer process that hosts an actor address, or None if no peer announced it."""
        claims = self._claims.get(address)
        return claims[0] if claims is not None else None

    def add(self, peer: Peer, address: Address) -> Peer:
        """Record a peer's claim to an address, and return the peer that now owns it."""
        peer.addresses[address] = None
        claims = self._claims.setdefault(address, [])
        if peer not in claims:
            claims.append(peer)
        return claims[0]

    def forget(self, peer: Peer, address: Address) -> None:
        """Withdraw a peer's announcement of an actor address.

        If another peer has also announced the address, messages are routed there from now on.
        """
        peer.addresses.pop(address, None)
        claims = self._claims.get(address, [])
        if peer in claims:
            claims.remove(peer)
            if not claims:
                del self._claims[address]


def _track(
    envelope: Envelope,
    sender_requests: dict[RequestId, Address],
    receiver_requests: dict[RequestId, Address],
) -> None:
    """Record that a packet opens or ends a request of its sender or of its receiver."""
    kind = envelope.kind
    if kind in (CALL, STREAM):
        sender_requests[envelope.source, envelope.number] = envelope.target
    elif kind in (REPLY, FAIL) or (kind == END and envelope.amount != UNKNOWN):
        receiver_requests.pop((envelope.target, envelope.number), None)
    elif kind == CANCEL:
        # A caller that leaves, or a reader that is gone.
        sender_requests.pop((envelope.source, envelope.number), None)
