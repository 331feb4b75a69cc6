"""A guest's sockets, which live on its simulated host: the calls on them, and their readiness."""

import errno
from collections.abc import Callable
from functools import partial
from typing import Any

from kube_actors.machine.guest.shim import CONNECTED, PLAINTEXT
from kube_actors.machine.network import DatagramSocket, Host, StreamSocket


class SocketTable:
    """The sockets of one guest, by number. ``wake`` is called when the guest has news to hear.

    ``refused`` gets the address of each TCP connection that could not be made.
    """

    def __init__(
        self, host: Host, wake: Callable[[], None], refused: Callable[[str], None]
    ) -> None:
        self._host, self._wake, self._refused = host, wake, refused
        self._connecting: dict[int, str] = {}
        self._sockets: dict[int, StreamSocket | DatagramSocket] = {}
        self._states: dict[int, int] = {}
        self._changed: dict[int, int] = {}

    def call(self, number: int, name: str, *arguments: Any) -> Any:
        """Make a call on a socket, and return a result that can be marshalled. Raises OSError."""
        if name == "open":
            self._add(number, self._host.stream() if arguments[0] else self._host.datagram())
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

    def _call(self, sock: Any, name: str, arguments: tuple[Any, ...]) -> Any:
        if name == "options":
            keepalive, sock.user_timeout_s = arguments
            return sock.set_keepalive(keepalive)
        if not hasattr(sock, name):
            raise OSError(errno.EOPNOTSUPP, "Operation not supported")
        if name == "accept":
            accepted = sock.accept()
            self._add(arguments[0], accepted)
            return accepted.local, accepted.peer
        result = getattr(sock, name)(*arguments)
        if name == "take_error":
            return (result.errno or errno.ECONNREFUSED) if result else 0
        return sock.local if name in ("bind", "listen", "connect", "sendto") else result

    def _add(self, number: int, sock: StreamSocket | DatagramSocket) -> None:
        self._sockets[number], self._states[number] = sock, -1
        sock.on_change = partial(self._on_change, number)
        self._refresh(number)

    def _on_change(self, number: int) -> None:
        self._refresh(number)
        if self._changed:
            self._wake()

    def _refresh(self, number: int) -> None:
        sock = self._sockets[number]
        state = sock.events()
        if isinstance(sock, StreamSocket):
            state |= CONNECTED * sock.is_connected | PLAINTEXT * sock.plaintext
            if sock.is_connected:
                self._connecting.pop(number, None)
        elif sock.peer:
            state |= CONNECTED
        if state != self._states[number]:
            self._states[number] = self._changed[number] = state
