"""``socket.socket`` on the simulated host: blocking calls on top of its non-blocking ones.

Every socket has a real descriptor, which holds its options and is never connected. Only the ends
of a ``socketpair`` carry real data. A Unix socket is a loopback socket whose path gives its port.
"""

from __future__ import annotations

import _pyio  # type: ignore[import-not-found]
import errno
import os
import select
import socket
import stat
import struct
import zlib
from contextlib import suppress
from select import POLLIN, POLLOUT
from typing import Any

from .descriptors import Remote, attach, release, remotes
from .kernel import kernel, never
from .names import resolve
from .origins import importing_library, location
from .states import CONNECTED, PLAINTEXT

SENDS_BURST, SENDS_PER_S = 3000, 20
"""The limit on an operator's writes to the API. Without it, a loop of requests would take hours."""
_SEND_MAX = 256 << 10
_TCP_OPTIONS = {"TCP_KEEPIDLE": 7200, "TCP_KEEPINTVL": 75, "TCP_KEEPCNT": 9, "TCP_USER_TIMEOUT": 0}
_DONTWAIT, _PEEK, _WAITALL = map(int, (socket.MSG_DONTWAIT, socket.MSG_PEEK, socket.MSG_WAITALL))
_RealSocket: Any = socket.socket
real_poll = select.poll

dialled: set[str] = set()
"""The addresses to which the guest has connected."""


def _error(code: int) -> OSError:
    return OSError(code, os.strerror(code))


class _RateLimit:
    """A token bucket that is full at ``_full_s``."""

    _full_s = 0.0

    def take(self) -> None:
        self._full_s = max(self._full_s, kernel.now_s) + 1 / SENDS_PER_S
        excess_s = self._full_s - kernel.now_s - SENDS_BURST / SENDS_PER_S
        if excess_s > 0:
            kernel.note(f"the operator sends requests without a pause{location()}, and is slowed")
            kernel.wait(never, excess_s)


_rate_limit = _RateLimit()


class _Reader(_pyio.BufferedReader):  # type: ignore[misc]
    """The C class has a real lock: closing it while another thread reads would stop the guest."""

    def readinto(self, buffer: Any) -> int:
        # The inherited method overruns ``buffer`` if it has to refill its own more than once.
        view = memoryview(buffer).cast("B")
        data = self.read(len(view))
        view[: len(data)] = data
        return len(data)


class _Socket(_RealSocket):  # type: ignore[misc]
    """Replaces ``socket.socket``; the methods behave as documented there.

    They do not call each other by their public names, which ``SSLSocket`` overrides.
    """

    def _remote(self) -> Remote:
        descriptor = self.fileno()
        if descriptor < 0:
            raise _error(errno.EBADF)
        if descriptor not in remotes:
            if importing_library():  # It may be preloaded, where there is no network.
                raise _error(errno.ENETDOWN)
            attach(descriptor, Remote())
            remotes[descriptor].post("open", self.type != socket.SOCK_DGRAM)
            self._send_options()
        return remotes[descriptor]

    def _endpoint(self, address: Any) -> tuple[str, int]:
        if self.family == socket.AF_UNIX:
            return "127.0.0.1", (1 << 16) + zlib.crc32(os.fsencode(address))
        if not isinstance(address, tuple) or not isinstance(address[1], int):
            raise TypeError(f"an address is a tuple of a host and a port, not {address!r}")
        if not 0 <= address[1] <= 0xFFFF:
            raise OverflowError("port must be 0-65535.")
        host = address[0] or ("::" if self.family == socket.AF_INET6 else "0.0.0.0")
        return str(resolve(host)[0]).replace("::ffff:", ""), int(address[1])

    def _address(self, endpoint: Any) -> Any:
        if self.family == socket.AF_INET6:
            return ("" if ":" in endpoint[0] else "::ffff:") + endpoint[0], endpoint[1], 0, 0
        return endpoint if self.family == socket.AF_INET else ""

    def _await(self, mask: int, flags: int = 0, since_s: float | None = None) -> Remote | None:
        """Wait as the socket's timeout allows. Return None for a socket that is not simulated."""
        remote = remotes.get(self.fileno())
        if remote is None:
            if self.fileno() < 0:
                raise _error(errno.EBADF)
            poll = real_poll()
            poll.register(self, mask)

        def ready() -> object:
            return remote.poll(mask) if remote else poll.poll(0)

        kernel.clock()  # A loop of calls that never block lets time pass too.
        if not ready():
            timeout_s = self.gettimeout()
            if timeout_s == 0 or flags & _DONTWAIT:
                raise _error(errno.EAGAIN)
            if timeout_s and since_s is not None:
                timeout_s += since_s - kernel.now_s
            if not kernel.wait(ready, timeout_s):
                raise socket.timeout("timed out")
        return remote

    def _await_data(self, mask: int, flags: int, since_s: float | None = None) -> Remote | None:
        remote = remotes.get(self.fileno())
        # On a listener, the call fails at once.
        return remote if remote and remote.is_listening else self._await(mask, flags, since_s)

    def connect(self, address: Any) -> None:
        remote, endpoint = self._remote(), self._endpoint(address)
        kernel.clock()
        if remote.is_connecting and remote.has(CONNECTED):
            remote.is_connecting = False
            return
        try:
            remote.local, remote.peer = remote.call("connect", endpoint), endpoint
        except OSError as error:
            if getattr(error, "is_outside", False):
                place = f"{endpoint[0]}:{endpoint[1]}{location()}"
                kernel.note(f"{kernel.subject}'s connection to {place} is refused")
            raise
        if self.type == socket.SOCK_DGRAM:
            return
        dialled.add(endpoint[0])
        if self.gettimeout() == 0:
            remote.is_connecting = True
            raise _error(errno.EINPROGRESS)
        self._await(POLLOUT)
        if not remote.has(CONNECTED):
            raise _error(remote.call("take_error") or errno.ECONNABORTED)

    def connect_ex(self, address: Any) -> int:
        try:
            _Socket.connect(self, address)
        except socket.gaierror:
            raise
        except OSError as error:
            return error.errno or errno.EAGAIN
        return 0

    def bind(self, address: Any) -> None:
        remote = self._remote()
        remote.local = remote.call("bind", self._endpoint(address))
        if self.family == socket.AF_UNIX:
            remote.path = address
            with suppress(OSError, ValueError):  # Servers expect the file.
                os.mknod(address, stat.S_IFSOCK | 0o755)

    def listen(self, backlog: int = 128) -> None:
        remote = self._remote()
        remote.local, remote.is_listening = remote.call("listen", int(backlog)), True

    def accept(self) -> tuple[_Socket, Any]:
        if (listener := self._await(POLLIN)) is None:
            raise _error(errno.EINVAL)
        accepted, remote = _Socket(self.family, self.type, self.proto), Remote()
        attach(accepted.fileno(), remote)
        remote.local, remote.peer = listener.call("accept", remote.number)
        return accepted, self._address(remote.peer)

    def getsockname(self) -> Any:
        remote = remotes.get(self.fileno())
        if remote and remote.local:
            return remote.path or self._address(remote.local)
        return super().getsockname()

    def getpeername(self) -> Any:
        remote = remotes.get(self.fileno())
        if remote and remote.has(CONNECTED):
            return self._address(remote.peer)
        return super().getpeername()

    def getsockopt(self, level: int, name: int, *size: int) -> Any:
        remote = remotes.get(self.fileno())
        if remote and (level, name) == (socket.SOL_SOCKET, socket.SO_ERROR):
            return remote.has(select.POLLERR) and remote.call("take_error")
        if remote and (level, name) == (socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
            return int(remote.is_listening)
        return super().getsockopt(level, name, *size)

    def setsockopt(self, level: int, name: int, *value: Any) -> None:
        if level == socket.IPPROTO_IP and name == socket.IP_ADD_MEMBERSHIP:
            kernel.note(f"{kernel.subject}'s multicast group{location()} gets no datagrams")
            return
        super().setsockopt(level, name, *value)
        if self.fileno() in remotes and (level, name) != (socket.IPPROTO_TCP, socket.TCP_NODELAY):
            self._send_options()

    def _send_options(self) -> None:
        if self.type != socket.SOCK_STREAM or self.family == socket.AF_UNIX:
            return
        remote, get = remotes[self.fileno()], super().getsockopt
        remote.resets_on_close = get(socket.SOL_SOCKET, socket.SO_LINGER, 8) == struct.pack(
            "ii", 1, 0
        )
        *keepalive, timeout_ms = (
            get(socket.IPPROTO_TCP, getattr(socket, name)) if hasattr(socket, name) else default
            for name, default in _TCP_OPTIONS.items()
        )
        is_on = get(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
        remote.post("options", tuple(keepalive) if is_on else None, timeout_ms / 1000)

    def recv(self, size: int, flags: int = 0) -> bytes:
        if size <= 0 or (remote := self._await_data(POLLIN, flags)) is None:
            return bytes(super().recv(size, flags))
        data: bytes = remote.call("recv", int(size), bool(flags & _PEEK))
        if flags == _WAITALL and self.type == socket.SOCK_STREAM and self.gettimeout() is None:
            while more := _Socket.recv(self, size - len(data)):
                data += more
        return data

    def recvfrom(self, size: int, flags: int = 0) -> tuple[bytes, Any]:
        if self.type != socket.SOCK_DGRAM or (remote := self._await(POLLIN, flags)) is None:
            return _Socket.recv(self, size, flags), None
        data, source = remote.call("recvfrom", int(size), bool(flags & _PEEK))
        return data, self._address(source)

    def recvfrom_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> tuple[int, Any]:
        view = memoryview(buffer).cast("B")
        data, source = _Socket.recvfrom(self, nbytes or len(view), flags)
        view[: len(data)] = data
        return len(data), source

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        return _Socket.recvfrom_into(self, buffer, nbytes, flags)[0]

    def recvmsg(self, size: int, _: int = 0, flags: int = 0) -> Any:
        data, source = _Socket.recvfrom(self, size, flags)
        return data, [], 0, source

    def _send_some(self, data: Any, flags: int, since_s: float | None = None) -> int:
        if (remote := self._await_data(POLLOUT, flags, since_s)) is None:
            return int(super().send(data, flags | _DONTWAIT))
        if kernel.is_operator and remote.has(PLAINTEXT):
            _rate_limit.take()
        return int(remote.call("send", bytes(data[:_SEND_MAX])))

    def send(self, data: Any, flags: int = 0) -> int:
        view = memoryview(data).cast("B")
        if self.gettimeout() is not None or flags & _DONTWAIT:
            return self._send_some(view, flags)
        _Socket.sendall(self, view, flags)
        return len(view)

    def sendall(self, data: Any, flags: int = 0) -> None:
        rest, since_s = memoryview(data).cast("B"), kernel.now_s
        while rest := rest[self._send_some(rest, flags, since_s) :]:
            pass

    def sendto(self, data: Any, *flags_and_address: Any) -> int:
        if self.type != socket.SOCK_DGRAM:
            return _Socket.send(self, data)
        remote, data = self._remote(), bytes(memoryview(data))
        kernel.clock()
        remote.local = remote.call("sendto", data, self._endpoint(flags_and_address[-1]))
        return len(data)

    def sendmsg(self, buffers: Any, _: Any = (), flags: int = 0, address: Any = None) -> int:
        data = b"".join(buffers)
        return _Socket.sendto(self, data, address) if address else _Socket.send(self, data, flags)

    def makefile(self, mode: str = "r", buffering: int | None = None, **options: Any) -> Any:
        if mode != "rb" or buffering == 0:
            return super().makefile(mode, buffering, **options)
        return _Reader(super().makefile(mode, 0))

    def sendfile(self, *arguments: Any, **options: Any) -> Any:
        return self._sendfile_use_send(*arguments, **options)

    def shutdown(self, how: int) -> None:
        if remote := remotes.get(self.fileno()):
            remote.call("shutdown", int(how))
        else:
            super().shutdown(how)

    def _real_close(self, *_: Any) -> None:
        release(self.fileno())
        super()._real_close()

    def __del__(self) -> None:
        self._real_close()


def install() -> None:
    """Replace the socket class."""
    vars(socket).update(socket=_Socket)
