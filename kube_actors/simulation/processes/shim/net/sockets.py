"""The methods of ``socket.socket``: blocking calls on top of the host's non-blocking ones."""

from __future__ import annotations

import _socket
import errno
import operator
import socket
from collections.abc import Callable
from functools import lru_cache, partial
from typing import Any

from . import options
from .addresses import address_of, endpoint_of
from .backend import AF_UNIX, OpenSocket, os_error
from .states import CONNECTED, ERROR, HANG_UP, INVALID, PEER_SHUT, READABLE, WRITABLE

SEND_MAX = 256 << 10
_RETRY_S = 0.01
_DONTWAIT, _PEEK, _WAITALL, _TRUNC, *_HINTS = (
    getattr(_socket, "MSG_" + name, 0)
    for name in ("DONTWAIT", "PEEK", "WAITALL", "TRUNC", "NOSIGNAL", "MORE", "CMSG_CLOEXEC")
)
_FLAGS = _DONTWAIT | _PEEK | _WAITALL | sum(_HINTS)
_PROTOCOLS: dict[int, int] = {socket.SOCK_STREAM: 6, socket.SOCK_DGRAM: 17}


def is_simulated(family: int, kind: int, proto: int) -> bool:
    """Check whether these arguments of ``socket`` mean TCP, UDP or a Unix socket."""
    if family == AF_UNIX:
        return kind in (*_PROTOCOLS, socket.SOCK_SEQPACKET)
    is_internet = family in (socket.AF_INET, socket.AF_INET6)
    return is_internet and kind in _PROTOCOLS and proto in (0, _PROTOCOLS[kind])


class _Call:
    """One call on a socket, with the timeout of the object on which it was made."""

    def __init__(self, sock: OpenSocket, descriptor: int, timeout_s: float | None) -> None:
        self._sock, self._backend = sock, sock.backend
        self._descriptor, self._timeout_s = descriptor, timeout_s
        self._since_s: float | None = None

    def _place(self, endpoint: Any = ("", 0)) -> OpenSocket:
        sock = self._sock
        if not sock.is_placed:
            sock.place("" if sock.is_unix else endpoint[0])
            options.apply(sock)
        return sock

    def _bind_wildcard(self) -> None:
        """Bind an IPv6 socket before its first use: the host would choose IPv4."""
        if self._sock.family == socket.AF_INET6 and not self._sock.local:
            self._sock.local = self._sock.call("bind", ("::", 0))

    def _flags(self, flags: int) -> int:
        if unknown := int(flags) & ~_FLAGS:
            name = socket.MsgFlag(unknown).name or hex(unknown)
            self._backend.note(f"the socket flag {name}", "it has no effect")
        return int(flags)

    def _left_s(self, mask: int, flags: int) -> float | None:
        """Return how long the call may still wait."""
        limit_s = self._timeout_s
        if limit_s is None:
            if flags & _DONTWAIT or not self._sock.is_blocking(self._descriptor):
                return 0
            name = "SO_SNDTIMEO" if mask == WRITABLE else "SO_RCVTIMEO"
            limit_s = options.timeout_of(self._sock, name)
        if self._since_s is None:
            self._since_s = self._backend.now()
        return limit_s and max(0, limit_s + (self._since_s - self._backend.now()))

    def _expired(self) -> OSError:
        return socket.timeout("timed out") if self._timeout_s else os_error(errno.EAGAIN)

    def _await(self, mask: int, flags: int = 0) -> None:
        self._backend.tick()
        if not self._sock.poll(mask):
            left_s = self._left_s(mask, flags)
            if left_s == 0 or not self._backend.wait(partial(self._sock.poll, mask), left_s):
                raise self._expired()

    def _pause(self, mask: int, flags: int) -> None:
        """Wait a moment for something that the socket's state does not show."""
        left_s = self._left_s(mask, flags)
        if left_s != 0:
            self._backend.wait(bool, min(_RETRY_S, left_s or _RETRY_S))
        if left_s is not None and left_s <= _RETRY_S:
            raise self._expired()

    def _transfer(self, mask: int, flags: int, name: str, *arguments: Any) -> Any:
        sock = self._sock
        while True:
            if not sock.is_listening:  # There, the call fails at once.
                self._await(mask, flags)
            if not sock.is_placed and not sock.is_unix:
                unsendable = errno.EPIPE if sock.is_stream else errno.EDESTADDRREQ
                raise os_error(errno.ENOTCONN if mask == READABLE else unsendable)
            try:
                return self._place().call(name, *arguments)
            except BlockingIOError:
                pass
            self._pause(mask, flags)

    def _receive(self, size: int, flags: int) -> tuple[bytes, int, Any]:
        """Return the data, the flags of ``recvmsg`` and the sender."""
        sock, size, flags = self._sock, int(operator.index(size)), self._flags(flags)
        if size < 0:
            raise ValueError("negative buffersize in recv")
        peek = bool(flags & _PEEK)
        if not sock.is_stream:
            data, source = self._transfer(READABLE, flags, "recvfrom", size + 1, peek)
            return (
                data[:size],
                _TRUNC if len(data) > size else 0,
                source and address_of(sock, source),
            )
        data = self._transfer(READABLE, flags, "recv", size, peek)
        if flags & _WAITALL and self._timeout_s is None:
            data = self._receive_rest(data, size, flags)
        return data, 0, (sock.is_unix and address_of(sock, sock.peer)) or None

    def _receive_rest(self, data: bytes, size: int, flags: int) -> bytes:
        sock = self._sock
        try:
            while 0 < len(data) < size:
                if flags & _PEEK:
                    self._pause(READABLE, flags)
                    data = sock.call("recv", size, True)
                else:
                    self._await(READABLE, flags)
                    if not sock.has(ERROR) or sock.call("unread_bytes"):  # The next call fails.
                        data += sock.call("recv", size - len(data), False)
                if sock.has(PEER_SHUT | HANG_UP | INVALID):
                    break
        except BlockingIOError:
            pass
        return data

    def _send_some(self, view: memoryview, flags: int) -> int:
        part = view[:SEND_MAX] if self._sock.is_stream else view
        return int(self._transfer(WRITABLE, flags, "send", bytes(part)))

    def _start_connecting(self, endpoint: Any) -> None:
        sock = self._place(endpoint)
        if sock.is_datagram:
            self._bind_wildcard()
        while True:
            try:
                sock.local, sock.peer = sock.call("connect", endpoint)
                return
            except BlockingIOError:  # The backlog of a Unix socket is full.
                if not sock.is_unix or self._timeout_s is not None:
                    raise
            self._pause(WRITABLE, 0)


class _Socket(_Call):
    """The methods behave as those of ``socket.socket`` are documented."""

    def bind(self, address: Any) -> None:
        if self._sock.local:
            raise os_error(errno.EINVAL)
        endpoint = endpoint_of(self._sock, address, binding=True)
        self._sock.local = self._place(endpoint).call("bind", endpoint)

    def listen(self, backlog: int = 128) -> None:
        sock = self._place()
        self._bind_wildcard()
        sock.local, sock.is_listening = sock.call("listen", int(operator.index(backlog))), True

    def _accept(self) -> tuple[int, Any]:
        if not self._sock.is_listening:
            raise os_error(errno.EOPNOTSUPP if self._sock.is_datagram else errno.EINVAL)
        self._await(READABLE)
        descriptor = self._backend.new_descriptor(self._sock)
        try:
            accepted = self._sock.accept()
        except BaseException:
            self._backend.close_descriptor(descriptor)
            raise
        if not accepted.is_unix:
            accepted.options.update(self._sock.options)
            options.apply(accepted)
        return self._backend.attach(descriptor, accepted), address_of(accepted, accepted.peer)

    def connect(self, address: Any) -> None:
        sock, endpoint = self._sock, endpoint_of(self._sock, address)
        self._backend.tick()
        if sock.is_connecting and sock.has(CONNECTED):
            sock.is_connecting = False
            return
        self._start_connecting(endpoint)
        if sock.is_datagram or sock.is_unix:
            return
        sock.is_connecting = True
        if self._timeout_s == 0:
            raise BlockingIOError(errno.EINPROGRESS, "Operation now in progress")
        try:
            self._await(WRITABLE)
        except BlockingIOError:
            raise os_error(errno.EINPROGRESS) from None
        sock.is_connecting = False
        if not sock.has(CONNECTED):
            raise os_error(sock.call("take_error") or errno.ECONNABORTED)

    def connect_ex(self, address: Any) -> int:
        try:
            self.connect(address)
        except socket.gaierror:
            raise
        except OSError as error:
            return error.errno or errno.EAGAIN
        return 0

    def shutdown(self, how: int) -> None:
        if how not in (socket.SHUT_RD, socket.SHUT_WR, socket.SHUT_RDWR):
            raise os_error(errno.EINVAL)
        if not self._sock.is_placed and not self._sock.is_unix:
            raise os_error(errno.ENOTCONN)
        self._place().call("shutdown", int(how))

    def getsockname(self) -> Any:
        return address_of(self._sock, self._sock.local)

    def getpeername(self) -> Any:
        if not self._sock.has(CONNECTED):
            raise os_error(errno.ENOTCONN)
        return address_of(self._sock, self._sock.peer)

    def getsockopt(self, level: int, option: int, size: int = 0) -> Any:
        return options.get_option(self._sock, level, option, size)

    def setsockopt(self, level: int, option: int, value: Any, size: int = 0) -> None:
        options.set_option(self._sock, level, option, bytes(size) if value is None else value)

    def recv(self, size: int, flags: int = 0) -> bytes:
        return b"" if size == 0 else self._receive(size, flags)[0]

    def recvfrom(self, size: int, flags: int = 0) -> tuple[bytes, Any]:
        data, _, source = self._receive(size, flags)
        return data, source

    def recvmsg(self, size: int, _: int = 0, flags: int = 0) -> tuple[bytes, list[Any], int, Any]:
        data, reported, source = self._receive(size, flags)
        return data, [], reported, source

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        is_empty = not (nbytes or memoryview(buffer).nbytes)
        return 0 if is_empty else self.recvfrom_into(buffer, nbytes, flags)[0]

    def recvfrom_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> tuple[int, Any]:
        with memoryview(buffer).cast("B") as view:
            if nbytes > len(view):
                raise ValueError("buffer too small for requested bytes")
            data, _, source = self._receive(nbytes or len(view), flags)
            view[: len(data)] = data
        return len(data), source

    def recvmsg_into(self, buffers: Any, _: int = 0, flags: int = 0) -> Any:
        views = [memoryview(buffer).cast("B") for buffer in buffers]
        data, reported, source = self._receive(sum(map(len, views)), flags)
        rest = data
        for view in views:
            part, rest = rest[: len(view)], rest[len(view) :]
            view[: len(part)] = part
        return len(data), [], reported, source

    def send(self, data: Any, flags: int = 0) -> int:
        flags = self._flags(flags)
        with memoryview(data).cast("B") as view:
            sent = self._send_some(view, flags)
            try:
                while sent < len(view) and self._timeout_s is None:
                    sent += self._send_some(view[sent:], flags)
            except (BlockingIOError, ConnectionError):  # The next call fails too.
                pass
        return sent

    def sendall(self, data: Any, flags: int = 0) -> None:
        rest, flags = memoryview(data).cast("B"), self._flags(flags)
        while rest := rest[self._send_some(rest, flags) :]:
            if self._timeout_s is None:  # SO_SNDTIMEO counts for each system call.
                self._since_s = None

    def sendto(self, data: Any, *flags_and_address: Any) -> int:
        if len(flags_and_address) not in (1, 2):
            raise TypeError("sendto() takes 2 or 3 arguments")
        flags, address = (0, *flags_and_address)[-2:]
        if not self._sock.is_datagram:
            return self.send(data, flags)
        data, endpoint = bytes(memoryview(data)), endpoint_of(self._sock, address)
        self._place(endpoint)
        self._bind_wildcard()
        self._sock.local = self._transfer(WRITABLE, self._flags(flags), "sendto", data, endpoint)
        return len(data)

    def sendmsg(self, buffers: Any, control: Any = (), flags: int = 0, address: Any = None) -> int:
        if list(control):
            self._backend.note("ancillary data of sendmsg", "only the bytes arrive")
        data = b"".join(buffers)
        return self.sendto(data, flags, address) if address else self.send(data, flags)


Socket = _Socket
"""Takes an ``OpenSocket``, its descriptor and a timeout, and serves one call."""


def _refusal(name: str) -> Callable[..., Any]:
    return lambda call, *_, **__: call._backend.refuse(f"socket.{name}")


_OF_THE_OBJECT = "close detach fileno getblocking gettimeout setblocking settimeout"
METHODS: dict[str, Callable[..., Any]] = {
    name: vars(Socket).get(name) or _refusal(name)
    for name, method in vars(_socket.socket).items()
    if callable(method) and not name.startswith("__") and name not in _OF_THE_OBJECT.split()
}
"""For each method of this Python's sockets that needs the network, a function of a ``Socket``."""


def makefile(real: Any, mode: str = "r", buffering: int | None = None, **named: Any) -> Any:
    """Call a socket's ``makefile``, but avoid the real lock of the C class ``BufferedReader``.

    Closing such a file while another thread reads it would stop all threads.
    """
    if mode != "rb" or buffering == 0:
        return real(mode, buffering, **named)
    return _reader_class()(real(mode, 0))


@lru_cache(maxsize=None)
def _reader_class() -> Any:
    import _pyio  # type: ignore[import-not-found]

    class Reader(_pyio.BufferedReader):  # type: ignore[misc]
        def readinto(self, buffer: Any) -> int:
            # The inherited method overruns ``buffer`` if it has to refill its own more than once.
            view = memoryview(buffer).cast("B")
            data = self.read(len(view))
            view[: len(data)] = data
            return len(data)

    return Reader
