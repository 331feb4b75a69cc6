"""Dialer: connects to the configured peers, and reconnects with backoff."""

import errno
import os
import random
import socket
from collections.abc import Container, Mapping

import anyio
from anyio.abc import TaskGroup

from kube_actors.actor.tcp.addresses import resolve
from kube_actors.actor.tcp.config import Endpoint, TcpConfig
from kube_actors.actor.tcp.connection import Connection
from kube_actors.actor.tcp.pending_handshakes import PendingHandshakes
from kube_actors.actor.tcp.rate_limited_log import RateLimitedLog
from kube_actors.host import close_on_fork


class Dialer:
    """Keeps a connection open to each configured peer process, by dialling it when needed.

    ``connected`` is a live view of the names of the peers that already have a connection.
    """

    def __init__(
        self,
        name: str,
        peers: Mapping[str, Endpoint],
        config: TcpConfig,
        *,
        handshakes: PendingHandshakes,
        connected: Container[str],
        warnings: RateLimitedLog,
        rng: random.Random,
    ) -> None:
        self._name = name
        self._peers = peers
        self._config = config
        self._handshakes = handshakes
        self._connected = connected
        self._warnings = warnings
        self._random = rng
        self._closed_events: dict[Connection, anyio.Event] = {}
        self._disconnect_events: dict[str, anyio.Event] = {}
        self._discovered: dict[tuple[str, Endpoint], anyio.CancelScope] = {}

    def start(self, tasks: TaskGroup) -> None:
        """Start one dial loop per peer in the task group ``tasks``; they run until cancelled."""
        for name, endpoint in self._peers.items():
            tasks.start_soon(self._redial, name, endpoint, name=f"tcp dial {name}")

    def discover(self, peers: Mapping[str, Endpoint], tasks: TaskGroup) -> None:
        """Dial ``peers`` besides the configured ones, in place of those from the previous call."""
        wanted = [(name, endpoint) for name, endpoint in peers.items() if name not in self._peers]
        obsolete = [peer for peer in self._discovered if peer not in wanted]
        for peer in obsolete:
            self._discovered.pop(peer).cancel()
        for peer in wanted:
            if peer not in self._discovered:
                scope = self._discovered[peer] = anyio.CancelScope()
                tasks.start_soon(self._redial_in_scope, scope, *peer, name=f"tcp dial {peer[0]}")

    async def _redial_in_scope(
        self, scope: anyio.CancelScope, name: str, endpoint: Endpoint
    ) -> None:
        with scope:
            await self._redial(name, endpoint)

    def ended(self, connection: Connection) -> None:
        """Wake the dial loop that opened ``connection``, which has now closed."""
        event = self._closed_events.pop(connection, None)
        if event is not None:
            event.set()

    def lost(self, name: str) -> None:
        """Wake the dial loop of a peer that is no longer connected, so that it redials."""
        event = self._disconnect_events.pop(name, None)
        if event is not None:
            event.set()

    async def _redial(self, name: str, endpoint: Endpoint) -> None:
        """Dial a peer whenever it is not connected, with exponential backoff and jitter.

        The process whose name sorts last waits before its first attempt, so that usually only one
        dials.
        """
        config = self._config
        delay_s = config.backoff_s[0]
        if self._name > name:
            await anyio.sleep(config.patience_s)
        while True:
            if name in self._connected:
                await self._disconnect_events.setdefault(name, anyio.Event()).wait()
                delay_s = config.backoff_s[0]
            pause_s = delay_s * self._random.uniform(0.5, 1.0)
            delay_s = min(2 * delay_s, config.backoff_s[1])
            connection = await self._dial(name, endpoint)
            if connection is not None:
                if not connection.is_closed:
                    self._closed_events[connection] = event = anyio.Event()
                    await event.wait()
                if connection.open and not connection.refused:
                    delay_s = pause_s = config.backoff_s[0]
                elif name not in self._connected:
                    # A failed handshake needs an operator's fix, so frequent retries are useless.
                    pause_s = config.refused_backoff_s
            await anyio.sleep(pause_s)

    async def _dial(self, name: str, endpoint: Endpoint) -> Connection | None:
        """Connect and start the handshake; warn and return None if the peer cannot be reached."""
        host, port = endpoint
        host_port = f"{host}:{port}"
        try:
            with anyio.fail_after(self._config.connect_s):
                sock = await _connect(host, port)
        except TimeoutError:
            self._warnings.warn_once(name, f"no answer at {host_port}")
            return None
        except OSError as error:
            self._warnings.warn_once(name, f"{error.strerror or error} at {host_port}")
            return None
        return self._handshakes.greet(sock, dialled=name, peer=name)


async def _connect(host: str, port: int) -> socket.socket:
    """Try a host's addresses in turn, and return the first socket or raise the last OSError."""
    failure: OSError = OSError(errno.EHOSTUNREACH, "no address")
    for family, address in await resolve(host, port):
        sock = close_on_fork(socket.socket(family))
        try:
            sock.setblocking(False)
            code = sock.connect_ex(address)
            if code in (errno.EINPROGRESS, errno.EWOULDBLOCK):
                await anyio.wait_writable(sock)
                code = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
            if code == 0:
                return sock
            failure = OSError(code, os.strerror(code))
        except OSError as error:
            failure = error
        except BaseException:
            sock.close()
            raise
        sock.close()
    raise failure
