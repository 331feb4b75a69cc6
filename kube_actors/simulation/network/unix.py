"""Unix sockets: streams, datagrams and sequenced packets within one machine.

A call changes the peer at once, and no network fault reaches it. An address is a name and the
identity of its file, or None for a name in the host's abstract namespace.
"""

import errno
import socket
from collections import deque
from collections.abc import Callable
from itertools import count
from typing import Any, Final

from kube_actors.simulation.network.endpoints import (
    ERROR,
    HANG_UP,
    READABLE,
    WRITABLE,
    OutsideAddress,
    Socket,
    os_error,
)
from kube_actors.simulation.network.hosts import LOOPBACK_S, Host
from kube_actors.simulation.network.tcp import BACKLOG_MAX, BUFFER_BYTES

_MESSAGES_MAX: Final = 256


class UnixSocket(Socket):
    """A non-blocking Unix socket, whose ``kind`` is a socket type such as ``SOCK_STREAM``.

    Attributes:
        on_update: Called at once when another socket has changed this one. ``on_change`` follows
            a moment later, so that time passes while two programs answer each other.
    """

    protocol = "Unix"
    host: Host

    def __init__(self, host: Host, kind: int) -> None:
        super().__init__(host)
        self.on_update: Callable[[], object] = bool
        self._kind = kind
        self._other: UnixSocket | None = None
        self._backlog: deque[UnixSocket] | None = None
        self._backlog_max = 0
        self._unread = bytearray()
        self._messages: deque[tuple[int, Any]] = deque()
        """The length and sender of each message in ``_unread``. A stream has none."""

    @property
    def is_connected(self) -> bool:
        """True once it has a peer, even if that is closed."""
        return self._other is not None

    def events(self) -> int:
        """Return the bits that ``poll`` would report."""
        has_input = self._unread or self._messages or self._backlog or self._read_shut
        events = (READABLE if has_input else 0) | (ERROR if self._error else 0)
        if self._backlog is not None:
            return events
        if self._kind == socket.SOCK_DGRAM:
            is_full = self._other and self._other._other is self and self._other._is_full()
            return events | (0 if is_full else WRITABLE)
        if self._other is None or (self._read_shut and self._write_shut):
            return events | WRITABLE | HANG_UP
        return events | (WRITABLE if self._write_shut or not self._other._is_full() else 0)

    def _is_full(self) -> bool:
        return len(self._unread) >= BUFFER_BYTES or len(self._messages) >= _MESSAGES_MAX

    def _notify(self) -> None:
        if not self.is_closed:
            self.on_update()
            self.host.timers.after(LOOPBACK_S, self._wake)

    def _wake(self) -> None:
        self.on_change()

    def bind(self, address: Any) -> None:
        """Take a new file or an abstract name; the empty name takes a free one."""
        name, file = address
        names = self.host.abstract_names
        if file:
            self.host.network.socket_files[file] = self
        elif name in names:
            raise os_error(errno.EADDRINUSE)
        else:
            name = name or next(free for n in count() if (free := b"\0%05x" % n) not in names)
            names[name] = self
        self.local = name, file

    def _find(self, address: Any) -> "UnixSocket":
        name, file = address
        network = self.host.network
        if file and file not in network.socket_files:
            raise OutsideAddress(errno.ECONNREFUSED, f"{name} is not in the simulated world")
        found = network.socket_files[file] if file else self.host.abstract_names.get(name)
        if not isinstance(found, UnixSocket) or not network.fabric.share_kernel(
            self.host, found.host
        ):
            raise os_error(errno.ECONNREFUSED)
        if found._kind != self._kind:
            raise os_error(errno.EPROTOTYPE if file else errno.ECONNREFUSED)
        return found

    def listen(self, backlog: int) -> None:
        """Take connections."""
        if self._kind == socket.SOCK_DGRAM:
            raise os_error(errno.EOPNOTSUPP)
        if self.local is None or self._other:
            raise os_error(errno.EINVAL)
        self._backlog = self._backlog or deque()
        self._backlog_max = max(0, min(backlog, BACKLOG_MAX))

    def accept(self) -> "UnixSocket":
        """Return the oldest waiting connection."""
        if not self._backlog:
            raise os_error(errno.EINVAL if self._read_shut else errno.EAGAIN)
        return self._backlog.popleft()

    def pair(self, host: Host) -> "UnixSocket":
        """Return a new socket that is connected to this one."""
        other = self._other = UnixSocket(host, self._kind)
        other._other, other.peer = self, self.local
        return other

    def connect(self, address: Any) -> None:
        """Connect at once. Raises BlockingIOError while the listener's backlog is full."""
        target = self._find(address)
        if self._kind == socket.SOCK_DGRAM:
            self._other = target
        elif target._backlog is None or target._read_shut:
            raise os_error(errno.ECONNREFUSED)
        elif len(target._backlog) > target._backlog_max:
            raise os_error(errno.EAGAIN)
        elif self._other or self._backlog is not None:
            raise os_error(errno.EISCONN if self._other else errno.EINVAL)
        else:
            accepted = self.pair(target.host)
            accepted.local = target.local
            target._backlog.append(accepted)
            target._notify()
        self.peer = target.local

    def send(self, data: bytes) -> int:
        """Pass a message, or as many bytes as fit, to the peer, and return their number."""
        if self._other is None:
            raise os_error(errno.ENOTCONN)
        if self._kind == socket.SOCK_DGRAM and self._other.is_closed:
            self._other = None
            raise os_error(errno.ECONNREFUSED)
        return self._deliver(data, self._other)

    def sendto(self, data: bytes, address: Any) -> int:
        """Pass a datagram to the socket at an address."""
        return self._deliver(data, self._find(address))

    def _deliver(self, data: bytes, target: "UnixSocket") -> int:
        if self._write_shut or target._read_shut:
            raise os_error(errno.EPIPE)
        if target._other not in (None, self):
            raise os_error(errno.EPERM)
        if target._is_full():
            raise os_error(errno.EAGAIN)
        if self._kind == socket.SOCK_STREAM:
            data = data[: BUFFER_BYTES - len(target._unread)]
        elif len(data) > BUFFER_BYTES:
            raise os_error(errno.EMSGSIZE)
        else:
            target._messages.append((len(data), self.local))
        target._unread += data
        target._notify()
        return len(data)

    def unread_bytes(self) -> int:
        """Return what ``FIONREAD`` reports."""
        is_datagram = self._kind == socket.SOCK_DGRAM and self._messages
        return self._messages[0][0] if is_datagram else len(self._unread)

    def recvfrom(self, size: int, peek: bool = False) -> tuple[bytes, Any]:
        """Return up to ``size`` bytes of the stream or the next message, and their sender."""
        if self._other is None and self._kind != socket.SOCK_DGRAM:
            raise os_error(errno.EINVAL if self._kind == socket.SOCK_STREAM else errno.ENOTCONN)
        if not (self._unread or self._messages) and (self._error or not self._read_shut):
            raise self.take_error() or os_error(errno.EAGAIN)
        length, source = self._messages[0] if self._messages else (size, None)
        data, was_full = bytes(self._unread[: min(size, length)]), self._is_full()
        if not peek:
            del self._unread[:length]
            if self._messages:
                self._messages.popleft()
            if was_full and self._other:
                self._other._notify()
        return data, source

    def recv(self, size: int, peek: bool = False) -> bytes:
        """Return up to ``size`` bytes, or b"" at the end of the stream."""
        return self.recvfrom(size, peek)[0]

    def shutdown(self, how: int) -> None:
        """End one direction or both."""
        self._read_shut |= how != socket.SHUT_WR
        self._write_shut |= how != socket.SHUT_RD
        if other := self._other:
            if self._kind != socket.SOCK_DGRAM:
                other._read_shut |= self._write_shut
                other._write_shut |= self._read_shut
            other._notify()

    def close(self) -> None:
        """Close the socket, and leave its file. Unread data resets the connection."""
        super().close()
        if self._unread and self._other and self._kind != socket.SOCK_DGRAM:
            self._other._error = os_error(errno.ECONNRESET)
        self._unread.clear()
        self._messages.clear()
        self.shutdown(socket.SHUT_RDWR)
        while self._backlog:
            waiting = self._backlog.popleft()
            assert waiting._other
            waiting._other._error = os_error(errno.ECONNRESET)
            waiting.close()
        name, file = self.local or (None, None)
        if self.host.network.socket_files.get(file) is self:
            self.host.network.socket_files[file] = None
        if self.host.abstract_names.get(name) is self:
            del self.host.abstract_names[name]
