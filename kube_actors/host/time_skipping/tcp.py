"""The timers of one TCP connection, which the kernel runs on the machine's clock.

These timers matter only when a packet is lost. ``Connection`` computes when they are due on the
clock that includes skipped idle time. At a moment at which the kernel should retransmit, probe or
give up, ``Connection`` prevents jumps until the kernel has done so, and shortens the kernel's timer
if a socket option allows that.
"""

import socket
import struct
from pathlib import Path
from typing import Final, NamedTuple

from kube_actors.host.time_skipping.processes import NEVER, SECOND

ESTABLISHED, SYN_SENT, _CLOSED, LISTENING = 1, 2, 7, 10
_INFO: Final = struct.Struct("<BxBBB3xI12xI92xQ8xIII80xI")
_TCP: Final = socket.IPPROTO_TCP
_INFO_OPTION, _KEEPIDLE, _KEEPINTVL, _DEFER_ACCEPT, _USER_TIMEOUT = 11, 4, 5, 9, 18
_SYN_RECEIVED: Final = "03"
_RETRY_MAX_NS: Final = 120 * SECOND
_FLIGHT_NS: Final = 10_000_000
"""The time for a packet that a timer sent to arrive, during which no thread runs."""
_CONNECT_NS, _TRANSMIT_NS = 127 * SECOND, 925 * SECOND
"""When Linux gives up by default, from ``tcp_syn_retries`` and ``tcp_retries2``."""


def _read_info(connection: socket.SocketType) -> tuple[int, ...]:
    return _INFO.unpack(connection.getsockopt(_TCP, _INFO_OPTION, _INFO.size))


class Info(NamedTuple):
    """The fields of ``TCP_INFO`` that show whether a connection makes progress."""

    state: int
    retransmits: int
    probes: int
    backoff: int
    retry_us: int
    unacknowledged: int
    acknowledged_bytes: int
    sent: int
    received: int
    unsent_bytes: int
    window: int

    @classmethod
    def of(cls, connection: socket.SocketType) -> "Info":
        """Read a socket's ``TCP_INFO`` from the kernel."""
        return cls._make(_read_info(connection))

    @property
    def may_send(self) -> bool:
        """True if the connection has unsent bytes and the peer's window is open."""
        return self.unsent_bytes > 0 and self.window > 0

    @property
    def is_stalled(self) -> bool:
        """True if the connection awaits an acknowledgement from the peer's kernel."""
        awaits = self.state == SYN_SENT or self.unacknowledged > 0 or self.may_send
        return awaits and self.state not in (_CLOSED, LISTENING)

    @property
    def has_retried(self) -> bool:
        """True if the connection's retransmission timer has expired without an answer."""
        return self.retransmits > 0 or self.backoff > 0


def defers_a_connection(listener: socket.SocketType, pid: int) -> bool:
    """Check whether ``TCP_DEFER_ACCEPT`` is delaying a connection to a listener of ``pid``."""
    if not listener.getsockopt(_TCP, _DEFER_ACCEPT):
        return False
    port = f":{listener.getsockname()[1]:04X}"
    for table in Path(f"/proc/{pid}/net").glob("tcp*"):
        for row in table.read_text(encoding="ascii").splitlines():
            _, local, _, state, *_ = row.split()
            if state == _SYN_RECEIVED and local.endswith(port):
                return True
    return False


def next_retry_ns(first_ns: int, retry_ns: int, after_ns: int) -> int:
    """Return the time of a packet's first retransmission after ``after_ns``.

    The packet was sent at ``first_ns``. The interval starts at ``retry_ns`` and doubles up to a
    limit.
    """
    while first_ns <= after_ns:
        first_ns, retry_ns = first_ns + retry_ns, min(2 * retry_ns, _RETRY_MAX_NS)
    return first_ns


class Connection:
    """Decides from successive ``TCP_INFO`` readings whether a socket must prevent clock jumps.

    Attributes:
        holds: Whether the clock must not jump until a TCP timer has fired in the kernel.
        due_ns: When to read the socket again, at the latest.
    """

    def __init__(self, info: Info, now_ns: int) -> None:
        self.info, self.holds, self.due_ns = info, False, NEVER
        self._last_received_ns, self._stalled_ns, self._first_retry_ns = now_ns, NEVER, SECOND
        self._retry_ns = self._probe_ns = NEVER
        self._sent_before = self._arrived_ns = 0
        self._replaced: dict[int, int] = {}

    def is_at_rest(self, connection: socket.SocketType) -> bool:
        """Check cheaply that no TCP timer is pending and ``TCP_INFO`` has not changed."""
        is_waiting = self.holds or self.due_ns != NEVER
        return not is_waiting and _read_info(connection) == self.info

    def links_changed(self, connection: socket.SocketType, now_ns: int) -> None:
        """After a network fault begins or ends, compute when TCP next retransmits or probes."""
        self._sent_before = self.info.sent
        if self.info.is_stalled:
            self._retry_ns = next_retry_ns(self._stalled_ns, self._first_retry_ns, now_ns)
        elif self._probe_ns == NEVER and connection.getsockopt(
            socket.SOL_SOCKET, socket.SO_KEEPALIVE
        ):
            idle_ns = connection.getsockopt(_TCP, _KEEPIDLE) * SECOND
            self._probe_ns = now_ns + idle_ns - (now_ns - self._last_received_ns) % idle_ns
        self.due_ns = min(self.due_ns, self._retry_ns, self._probe_ns)

    def update(self, connection: socket.SocketType, now_ns: int, *, is_cut: bool) -> None:
        """Read the socket's TCP state; decide if it prevents clock jumps, and when to reread it.

        ``is_cut`` says that some link drops all its packets.
        """
        before, info = self.info, Info.of(connection)
        self.info = info
        if self.holds and info.sent != before.sent:
            self._arrived_ns = now_ns + _FLIGHT_NS
        if info.received != before.received or info.state not in (ESTABLISHED, before.state):
            self._last_received_ns, self._probe_ns = now_ns, NEVER
            self._restore(connection, _KEEPIDLE, _USER_TIMEOUT)
        if not info.is_stalled or info.acknowledged_bytes != before.acknowledged_bytes:
            self._stalled_ns = self._retry_ns = NEVER
        if info.is_stalled:
            self._follow_retries(connection, now_ns, is_cut=is_cut)
        else:
            self._follow_probes(connection, now_ns)
        self.holds |= now_ns < self._arrived_ns

    def _follow_retries(self, connection: socket.SocketType, now_ns: int, *, is_cut: bool) -> None:
        info = self.info
        if self._stalled_ns == NEVER:
            self._stalled_ns = now_ns
            self._first_retry_ns = max(info.retry_us * 1000 >> info.backoff, 10**6)
        if info.sent != self._sent_before:
            self._retry_ns = NEVER
        default_ns = _CONNECT_NS if info.state == SYN_SENT else _TRANSMIT_NS
        end_ns = self._stalled_ns + (self._user_timeout_ns(connection) or default_ns)
        if end_ns <= now_ns and info.has_retried:
            self._replace(connection, _USER_TIMEOUT)
        # An acknowledgement may merely be delayed. That blocks no program, unless unsent bytes are
        # queued.
        is_awaited = info.may_send or (info.state == SYN_SENT and not is_cut)
        due_ns = min(self._retry_ns, end_ns)
        self.holds = due_ns <= now_ns or (is_awaited and not info.has_retried)
        self.due_ns = NEVER if self.holds else due_ns

    def _follow_probes(self, connection: socket.SocketType, now_ns: int) -> None:
        if _KEEPIDLE in self._replaced and self.info.sent != self._sent_before:
            self._restore(connection, _KEEPIDLE)
            self._probe_ns += connection.getsockopt(_TCP, _KEEPINTVL) * SECOND
        if self.info.state != ESTABLISHED:
            self._probe_ns = NEVER
        self.holds = self._probe_ns <= now_ns
        if self.holds and _KEEPIDLE not in self._replaced:
            self._sent_before = self.info.sent
            if 0 < self._user_timeout_ns(connection) <= now_ns - self._last_received_ns:
                self._replace(connection, _USER_TIMEOUT)
            self._replace(connection, _KEEPIDLE)
        self.due_ns = NEVER if self.holds else self._probe_ns

    def _user_timeout_ns(self, connection: socket.SocketType) -> int:
        if _USER_TIMEOUT in self._replaced:
            return self._replaced[_USER_TIMEOUT] * 10**6
        return connection.getsockopt(_TCP, _USER_TIMEOUT) * 10**6

    def _replace(self, connection: socket.SocketType, option: int) -> None:
        """Set a TCP timeout to its lowest value, so that the kernel's timer fires soon."""
        if option not in self._replaced:
            self._replaced[option] = connection.getsockopt(_TCP, option)
            connection.setsockopt(_TCP, option, 1)

    def _restore(self, connection: socket.SocketType, *options: int) -> None:
        for option in options:
            if option in self._replaced:
                connection.setsockopt(_TCP, option, self._replaced.pop(option))
