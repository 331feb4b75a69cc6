"""A guest's sockets, which live on its simulated host: the calls on them, and their readiness."""

import errno
import socket
from collections.abc import Callable
from functools import partial
from typing import Any

from kube_actors.simulation.network import Host, Socket, StreamSocket, UnixSocket
from kube_actors.simulation.processes.shim.net import CONNECTED, PEER_SHUT, PLAINTEXT


def open_socket(host: Host, is_unix: bool, kind: int) -> Socket:
    """Create a socket of a type such as ``SOCK_STREAM``."""
    if is_unix:
        return UnixSocket(host, kind)
    return host.stream() if kind == socket.SOCK_STREAM else host.datagram()


def call_socket(sock: Any, name: str, *arguments: Any) -> Any:
    """Serve a call of the shim's sockets. Raises OSError."""
    if name == "options":
        return _set_options(sock, **arguments[0])
    if not hasattr(sock, name):
        raise OSError(errno.EOPNOTSUPP, "Operation not supported")
    try:
        result = getattr(sock, name)(*arguments)
    except BlockingIOError:
        if name == "recvfrom" and sock.has_input_ended:
            return b"", None
        raise
    if name == "take_error":
        return (result.errno or errno.ECONNREFUSED) if result else 0
    if name == "connect":
        return sock.local, sock.peer
    return sock.local if name in ("bind", "listen", "sendto") else result


def _set_options(sock: Socket, keepalive: Any, **attributes: Any) -> None:
    vars(sock).update(attributes)
    if isinstance(sock, StreamSocket):
        sock.set_keepalive(keepalive)


def socket_state(sock: Socket) -> int:
    """Return the bits by which the shim knows a socket's state."""
    state = sock.events() | (PEER_SHUT if sock.has_input_ended else 0)
    return state | (CONNECTED if sock.is_connected else 0) | (PLAINTEXT if sock.plaintext else 0)


class SocketTable:
    """The sockets of one guest, by number. ``wake`` is called when the guest has news to hear.

    ``refused`` gets the address of each TCP connection that could not be made.
    """

    def __init__(
        self, host: Host, wake: Callable[[], None], refused: Callable[[str], None]
    ) -> None:
        self._host, self._wake, self._refused = host, wake, refused
        self._connecting: dict[int, str] = {}
        self._sockets: dict[int, Socket] = {}
        self._states: dict[int, int] = {}
        self._changed: dict[int, int] = {}

    def call(self, number: int, name: str, *arguments: Any) -> Any:
        """Make a call on a socket, and return a result that can be marshalled. Raises OSError."""
        if name == "open":
            self._add(number, open_socket(self._host, *arguments))
            return None
        if (sock := self._sockets.get(number)) is None:
            raise OSError(errno.EBADF, "Bad file descriptor")
        if name == "connect" and isinstance(sock, StreamSocket):
            self._connecting[number] = "{}:{}".format(*arguments[0])
        try:
            return self._call(sock, name, arguments)
        finally:
            if sock.is_closed:
                del self._sockets[number], self._states[number]
                self._changed.pop(number, None)
                if target := self._connecting.pop(number, ""):
                    self._refused(target)
            else:
                self._refresh(number)

    def take_changes(self) -> dict[int, int]:
        """Return the state of each socket whose state the guest does not know yet."""
        changed, self._changed = self._changed, {}
        return changed

    def close(self) -> None:
        """Close every socket, as the kernel does when a process ends."""
        self._connecting.clear()
        for number in list(self._sockets):
            self.call(number, "close")

    def _call(self, sock: Socket, name: str, arguments: tuple[Any, ...]) -> Any:
        if name != "accept":
            return call_socket(sock, name, *arguments)
        accepted = call_socket(sock, name)
        self._add(arguments[0], accepted)
        return accepted.local, accepted.peer

    def _add(self, number: int, sock: Socket) -> None:
        self._sockets[number], self._states[number] = sock, -1
        sock.on_change = partial(self._on_change, number)
        if isinstance(sock, UnixSocket):
            sock.on_update = partial(self._refresh, number)
        self._refresh(number)

    def _on_change(self, number: int) -> None:
        self._refresh(number)
        if self._changed:
            self._wake()

    def _refresh(self, number: int) -> None:
        sock = self._sockets[number]
        state = socket_state(sock)
        if state & CONNECTED:
            self._connecting.pop(number, None)
        if state != self._states[number]:
            self._states[number] = self._changed[number] = state
