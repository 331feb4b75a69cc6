"""``TcpNetwork``: routes envelopes between processes over one mutual TLS connection per pair.

Local addresses are reached by a function call, as in ``MemoryNetwork``; remote ones through the
connection to the process that announced them. Of two processes, the one whose name sorts first
dials. The other waits briefly and then dials too; if both succeed, the first one's connection is
kept. A lost connection fails its calls with ``ActorCrashed`` (outcome unknown) and ends its
streams; requests not yet sent fail with ``Unreachable``. Other losses are silent: the network is
``lossy``.
"""

import logging
import random
import socket
from collections.abc import Callable, Mapping
from types import TracebackType

import anyio
import attrs
from anyio.abc import TaskGroup

from kube_actors.actor.address import Address
from kube_actors.actor.errors import MalformedMessage, Unreachable
from kube_actors.actor.event_log import log_event
from kube_actors.actor.loop import Timers, unwrap_single
from kube_actors.actor.messaging import (
    CALL,
    CANCEL,
    ITEM,
    STREAM,
    TELL,
    Envelope,
    failure,
    undeliverable,
)
from kube_actors.actor.tcp.config import Endpoint, TcpConfig, Tls
from kube_actors.actor.tcp.connection import Connection
from kube_actors.actor.tcp.control import address_announcement, close_duplicate, control
from kube_actors.actor.tcp.dialling import Dialer
from kube_actors.actor.tcp.events.events import CallbackQueue, Events
from kube_actors.actor.tcp.events.running import running_events
from kube_actors.actor.tcp.frames import GONE, HELD, HELLO, PING, REFUSED
from kube_actors.actor.tcp.handshake import Hello, dns_names, read_addresses
from kube_actors.actor.tcp.listening import listening
from kube_actors.actor.tcp.peers import Peer, Routes
from kube_actors.actor.tcp.pending_handshakes import PendingHandshakes, should_replace
from kube_actors.actor.tcp.rate_limited_log import RateLimitedLog
from kube_actors.actor.tcp.schema import schema_digests
from kube_actors.actor.tcp.statistics import TcpStatistics

logger = logging.getLogger(__name__)

ANNOUNCED_AT_ONCE = 1000


class TcpNetwork:
    """``Network`` that connects the actors of several processes over TCP.

    ``async with TcpNetwork("m1", listen=…, peers={"m2": (host, port)}, tls=…) as network:``.

    Args:
        name: This process's name.
        listen: Host and port to listen on; None to accept no connections.
        peers: Processes to dial, by name. Others may connect on their own.
        tls: Mutual TLS contexts; required unless ``plain`` is set.
        plain: Use no encryption or authentication; for tests on one machine only.
        incarnation: Must differ from that of earlier runs under this name.
        seed: Seed for the redial jitter.
        config: Limits and timeouts.
        schema: Message digests to compare with peers; by default, of all registered messages.
        may_hold: Checks whether a peer may announce an address; if not, it is disconnected.
        may_send: Checks whether a peer may send from a source to a target; likewise.

    Raises:
        ValueError: An argument is invalid.
        OSError: On entry, if ``listen`` cannot be bound.
    """

    def __init__(
        self,
        name: str,
        *,
        listen: Endpoint | None = None,
        peers: Mapping[str, Endpoint] | None = None,
        tls: Tls | None = None,
        plain: bool = False,
        incarnation: int = 1,
        seed: int = 0,
        config: TcpConfig | None = None,
        schema: Mapping[str, str] | None = None,
        may_hold: Callable[[str, Address], bool] | None = None,
        may_send: Callable[[str, Address, Address], bool] | None = None,
    ) -> None:
        if (tls is None) != plain:
            raise ValueError(
                "pass either tls, or plain=True for unencrypted connections, but not both"
            )
        if not name or name in (peers or ()):
            raise ValueError(f"{name!r} cannot be both this process and a peer, nor be empty")
        self.name = name
        self.refusals: dict[str, str] = {}
        """The reason that each peer last gave for rejecting this process, by peer name."""
        self.endpoint: Endpoint | None = None
        self._config = config or TcpConfig()
        self._incarnation = incarnation
        self._peers = dict(peers or {})
        self._random = random.Random(f"{seed}/{name}/{incarnation}")
        self._events: Events
        self._tasks: TaskGroup
        self._schema = schema
        self._may_hold = may_hold
        self._may_send = may_send
        self._listen = listen
        self._tls = tls
        self._listener: socket.socket | None = None
        self._local: dict[Address, Callable[[Envelope], None]] = {}
        self._routes = Routes()
        self._connected_peers: dict[str, Peer] = {}
        self._counts = TcpStatistics()
        self._routes_changed = anyio.Event()
        self._warnings = RateLimitedLog(name)

    # The Network interface.

    lossy = True
    """A connection that is lost loses what was on its way."""

    def loses(self, one: Address, other: Address) -> bool:
        """Return False, so that streams do not retransmit eagerly on this network.

        TCP retransmits by itself, and retries would worsen a queue overflow.
        """
        return False

    def attach(self, address: Address, deliver: Callable[[Envelope], None], timers: Timers) -> None:
        """Register ``deliver`` as the callback for ``address``, and announce the address to peers.

        Raises ValueError if it is taken in this process.
        """
        if address in self._local:
            raise ValueError(f"the address {address} is taken")
        self._local[address] = deliver
        self._announce(HELD, address)

    def detach(self, address: Address) -> None:
        """Unbind an address and notify every peer; no-op if it is not bound."""
        if self._local.pop(address, None) is not None:
            self._announce(GONE, address)

    def send(self, envelope: Envelope) -> None:
        """Send a packet to an actor in this process, or queue it for the peer that hosts the actor.

        If no process has the address, the sender gets Unreachable.
        """
        deliver = self._local.get(envelope.target)
        if deliver is not None:
            deliver(envelope)
            return
        peer = self._routes.holder(envelope.target)
        if peer is not None:
            self._send_to_peer(peer, envelope)
        else:
            self._reject_unreachable(envelope)

    def flush(self) -> None:
        """Write the queued packets of all peers now, as far as that is possible without
        blocking.
        """
        self._callbacks.run()

    # Inspection and control.

    @property
    def connected(self) -> tuple[str, ...]:
        """The sorted names of the peer processes that this process is connected to."""
        return tuple(sorted(self._connected_peers))

    def addresses_of(self, name: str) -> tuple[Address, ...]:
        """Return the addresses that a peer has announced; empty if it is not connected."""
        peer = self._connected_peers.get(name)
        return tuple(peer.addresses) if peer is not None else ()

    def certified_hosts(self, name: str) -> list[str]:
        """Return the DNS names in a peer's certificate; empty if it is not connected over TLS."""
        peer = self._connected_peers.get(name)
        return dns_names(peer.connection.certificate) if peer is not None else []

    def knows(self, address: Address) -> bool:
        """Check whether the address is bound here or in a connected process."""
        return address in self._local or address in self._routes

    async def wait_for(self, *addresses: Address) -> None:
        """Wait until one of these addresses is bound here or in a connected process."""
        while not any(self.knows(address) for address in addresses):
            await self._routes_changed.wait()

    def discover(self, peers: Mapping[str, Endpoint]) -> None:
        """Set the processes to dial in addition to those that the constructor was given.

        A process that a later call omits is not dialled again; an open connection to it stays.
        """
        self._dialer.discover(peers, self._tasks)

    def cut(self, name: str) -> None:
        """Drop the connection to a process, if there is one; it is dialled again."""
        peer = self._connected_peers.get(name)
        if peer is not None:
            peer.connection.close("cut on purpose")

    def statistics(self) -> TcpStatistics:
        """Return this network's counters of connections and of undelivered messages."""
        return attrs.evolve(self._counts)

    async def __aenter__(self) -> "TcpNetwork":
        tasks = anyio.create_task_group()
        hello = Hello(
            self.name,
            self._incarnation,
            schema_digests() if self._schema is None else self._schema,
        )
        if self._listen is not None:
            self._listener = await listening(self._listen)
            host, port = self._listener.getsockname()[:2]
            self.endpoint = (host, port)
        self._tasks = await tasks.__aenter__()
        self._events = running_events(tasks)
        self._callbacks = CallbackQueue(self._events)
        self._handshakes = PendingHandshakes(
            hello,
            self._tls,
            self._events,
            self._callbacks,
            self._config,
            warnings=self._warnings,
            counts=self._counts,
            refusals=self.refusals,
            on_identified=self._adopt_connection,
            closed=self._on_closed,
        )
        self._dialer = Dialer(
            self.name,
            self._peers,
            self._config,
            handshakes=self._handshakes,
            connected=self._connected_peers,
            warnings=self._warnings,
            rng=self._random,
        )
        if self._listener is not None:
            tasks.start_soon(self._handshakes.accept, self._listener, name="tcp accept")
        self._dialer.start(tasks)
        tasks.start_soon(self._keep_alive, name="tcp pulse")
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> bool | None:
        self._tasks.cancel_scope.cancel()
        self._close_all()
        try:
            return await self._tasks.__aexit__(kind, error, traceback)
        except BaseExceptionGroup as group:
            task_error = unwrap_single(group)
        finally:
            # A task that has what it waited for goes on to its next wait before it is cancelled:
            # it needs the listener, and may have connected or accepted.
            self._close_all()
            if self._listener is not None:
                self._listener.close()
        raise task_error

    def _close_all(self) -> None:
        """Close every connection without notifying the actors that wait on it."""
        for connection in [
            *self._handshakes.waiting,
            *(peer.connection for peer in self._connected_peers.values()),
        ]:
            connection.closed = _ignore_close
            connection.close_after_sending("this process is shutting down")
        self._handshakes.waiting.clear()
        self._connected_peers.clear()
        self._routes = Routes()

    # Sending.

    def _reject_unreachable(self, envelope: Envelope) -> None:
        self._counts.unreachable += 1
        bounce = undeliverable(envelope)
        if bounce is not None and bounce.target in self._local:
            self._local[bounce.target](bounce)

    def _send_to_peer(self, peer: Peer, envelope: Envelope) -> None:
        error_packet = peer.send(envelope)
        if error_packet is not None:
            self._deliver_locally(error_packet)

    def _deliver_locally(self, envelope: Envelope) -> None:
        deliver = self._local.get(envelope.target)
        if deliver is not None:
            deliver(envelope)

    def _announce(self, kind: int, address: Address) -> None:
        for peer in self._connected_peers.values():
            peer.connection.send(address_announcement(kind, [address]))

    # Connections.

    def _on_frame(self, connection: Connection, envelope: Envelope) -> None:
        """Dispatch a frame from an identified peer; a PING needs nothing beyond its arrival."""
        peer = self._connected_peers[connection.name]
        kind = envelope.kind
        if kind < HELLO:
            self._on_message(peer, envelope)
        elif kind in (HELD, GONE):
            self._on_announcement(peer, envelope)
        elif kind == REFUSED:
            self._handshakes.refused(connection, envelope, "the peer closed the connection")

    def _on_message(self, peer: Peer, envelope: Envelope) -> None:
        """Deliver a peer's envelope to a local actor, or bounce it if there is none.

        The peer is disconnected if ``may_send`` forbids the envelope.
        """
        if self._may_send is not None:
            name = peer.connection.name
            source, target = envelope.source, envelope.target
            if not self._may_send(name, source, target):
                peer.connection.close(
                    f"the peer sent a message from {source} to {target}, which {name} is not "
                    "allowed to do"
                )
                return
        deliver = self._local.get(envelope.target)
        if deliver is not None:
            if envelope.kind != TELL and envelope.kind != ITEM:
                peer.open_requests.received(envelope)
            deliver(envelope)
            return
        self._counts.unreachable += 1
        bounce = undeliverable(envelope)
        if bounce is not None:
            self._send_to_peer(peer, bounce)

    def _adopt_connection(self, connection: Connection, hello: Hello) -> None:
        """Take a connection into use, unless there is a better one to the same process."""
        existing_peer = self._connected_peers.get(hello.name)
        if existing_peer is not None:
            old = existing_peer.connection
            alive = self._events.time() - old.heard_s < 2 * self._config.ping_s
            if not should_replace(old, connection, hello, local_name=self.name, alive=alive):
                close_duplicate(connection)
                return
            close_duplicate(old)
        self._handshakes.waiting.pop(connection, None)
        connection.opened(hello.name, hello.incarnation)
        connection.received = self._on_frame
        self._connected_peers[hello.name] = Peer(
            connection, self._config, self._counts, local_name=self.name
        )
        self._counts.connected += 1
        log_event(logger, logging.INFO, self.name, "connected", peer=hello.name)
        addresses = list(self._local)
        for start in range(0, len(addresses), ANNOUNCED_AT_ONCE):
            connection.send(
                address_announcement(HELD, addresses[start : start + ANNOUNCED_AT_ONCE])
            )

    def _on_announcement(self, peer: Peer, envelope: Envelope) -> None:
        """Update the routes from a peer's address announcement."""
        try:
            claimed = [Address(address) for address in read_addresses(envelope.frame.header)]
        except MalformedMessage as error:
            peer.connection.close(f"the peer sent {error}")
            return
        if envelope.kind == HELD:
            name = peer.connection.name
            forbidden = [
                address
                for address in claimed
                if self._may_hold and not self._may_hold(name, address)
            ]
            if forbidden:
                self._handshakes.refuse(
                    peer.connection,
                    f"the peer claims the address {forbidden[0]}, which {name} may not have",
                )
                return
            self._routes_changed.set()
            self._routes_changed = anyio.Event()
        for address in claimed:
            if envelope.kind == GONE:
                self._routes.forget(peer, address)
                continue
            owner = self._routes.add(peer, address)
            if owner is not peer or address in self._local:
                owner_name = self.name if address in self._local else owner.connection.name
                self._warnings.warn_once(
                    peer.connection.name,
                    f"the peer announced the address {address}, which {owner_name} has as well",
                )
        if len(peer.addresses) > self._config.addresses_max:
            peer.connection.close(f"the peer has more than {self._config.addresses_max} addresses")

    def _on_closed(self, connection: Connection, reason: str) -> None:
        """Forget a connection and, if it was a peer's current one, that peer and its routes.

        Requests that were still queued fail with Unreachable, and those already sent with
        ActorCrashed.
        """
        self._handshakes.waiting.pop(connection, None)
        if connection.open and not connection.refused:
            # The peer was really connected, unlike one that rejected our hello.
            self._warnings.forget(connection.name)
        if reason:
            self._warnings.warn_once(connection.peer, reason)
        self._dialer.ended(connection)
        peer = self._connected_peers.get(connection.name)
        if peer is None or peer.connection is not connection:
            return
        del self._connected_peers[connection.name]
        self._dialer.lost(connection.name)
        self._counts.lost += 1
        for address in list(peer.addresses):
            self._routes.forget(peer, address)
        unsent = connection.unsent()
        for envelope in unsent:
            if envelope.kind in (CALL, STREAM):
                self._deliver_locally(failure(envelope, Unreachable(str(envelope.target))))
                # Stop tracking it, or ``abort_all`` below would fail it a second time.
                peer.open_requests.sent(envelope._replace(kind=CANCEL))
        for envelope in peer.open_requests.abort_all():
            self._deliver_locally(envelope)

    # Tasks.

    async def _keep_alive(self) -> None:
        """Periodically disconnect peers that are silent or over a limit, and ping the rest."""
        previous_s = self._events.time()
        while True:
            await anyio.sleep(self._config.ping_s)
            now_s = self._events.time()
            stalled = now_s - previous_s > 2 * self._config.ping_s
            previous_s = now_s
            if not stalled:
                self._handshakes.close_late(now_s)
            for peer in list(self._connected_peers.values()):
                connection = peer.connection
                if stalled:
                    # This process was stalled, so the silence is not the peer's fault.
                    connection.heard_s = now_s
                elif reason := peer.disconnect_reason(now_s):
                    connection.close(reason)
                    continue
                if not connection.sent_since_ping and not connection.queued:
                    connection.send(control(PING, b""))
                connection.sent_since_ping = False


def _ignore_close(connection: Connection, reason: str) -> None: ...
