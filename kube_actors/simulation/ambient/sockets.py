"""``socket.socket`` on the simulated network.

A socket that a run creates stays an instance of the standard class, as trio demands, but has no
file descriptor: its methods go to a ``SimulatedSocket``.
"""

import errno
import os
import socket
import sys
import weakref
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final

from kube_actors.machine.network import (
    CURRENT_PROGRAM,
    ERROR,
    HANG_UP,
    READABLE,
    WRITABLE,
    Host,
    OutsideAddress,
    OutsideName,
    is_loopback,
)
from kube_actors.simulation.ambient.interception import (
    SIMULATOR,
    Function,
    Interceptions,
    dispatcher,
    module_of,
)
from kube_actors.simulation.ambient.state import Run
from kube_actors.simulation.determinism import Nondeterminism

_INTERNET: Final = (socket.AF_INET, socket.AF_INET6)
_PROTOCOLS: Final = {socket.SOCK_STREAM: socket.IPPROTO_TCP, socket.SOCK_DGRAM: socket.IPPROTO_UDP}
_IO_METHOD_PREFIXES: Final = ("accept", "connect", "recv", "send")
_WAKE_UP_CALLS: Final = ("_write_to_self", "_read_from_self")
_simulated: Final["dict[int, SimulatedSocket]"] = {}
"""The simulated sockets, by the ``id`` of the standard socket that each one backs."""


class UnreachableAddress(OutsideAddress, Nondeterminism):
    """A run dialled an address outside the simulation."""


class UnknownName(OutsideName, Nondeterminism):
    """A run looked up a name outside the simulation."""


def _error(code: int) -> OSError:
    return OSError(code, os.strerror(code))


def _host(run: Run, name: str) -> Host:
    """Return the simulated host from which the caller reaches ``name``; a pod uses its own."""
    if program := CURRENT_PROGRAM.get():
        return program.host
    if not run.hosts or name in ("", "localhost") or is_loopback(name):
        return run.loopback
    return run.scheduler.in_loop_thread(run.hosts[-1])


def _resolve(run: Run, name: str | bytes) -> list[str]:
    name = name if isinstance(name, str) else name.decode()
    try:
        return run.scheduler.in_loop_thread(_host(run, name).resolve, name or "0.0.0.0")
    except OutsideName as error:
        if name == socket.gethostname():
            return ["127.0.0.1"]
        raise UnknownName(*error.args) from None


class SimulatedSocket:
    """The state behind a standard socket. ``watchers`` are called when its events may change."""

    def __init__(self, run: Run, family: int, kind: int, proto: int) -> None:
        self.family = socket.AddressFamily(family)
        self.type = socket.SocketKind(kind)
        self.proto = proto
        self.timeout = socket.getdefaulttimeout()
        self.watchers: dict[int, Callable[[], object]] = {}
        self._run = run
        self._descriptor = next(run.descriptors)
        self._options: dict[tuple[int, int], Any] = {}
        self._inner: Any = None
        run.sockets[self._descriptor] = self

    @property
    def is_open(self) -> bool:
        """True once it has an address, until it is closed."""
        return self._inner is not None and not self._inner.is_closed

    def is_ready(self, events: int) -> bool:
        """Check whether the socket has one of ``events``, has failed or is closed."""
        return not self.is_open or bool(self._inner.events() & (events | ERROR | HANG_UP))

    def abandon(self) -> None:
        """Close the socket without touching the event loop, which has ended."""
        self._descriptor = -1
        self._inner = None

    def _notify_watchers(self) -> None:
        for watcher in [*self.watchers.values()]:
            watcher()

    def _attach(self, address: tuple[Any, ...]) -> tuple[str, int]:
        """Resolve an address to (IP, port). The first call also places the socket on a host."""
        ip = _resolve(self._run, address[0])[0]
        if self._inner is None and self._descriptor >= 0:
            host = _host(self._run, ip)
            self._adopt(host.stream() if self.type == socket.SOCK_STREAM else host.datagram())
        return ip, address[1]

    def _adopt(self, inner: Any) -> None:
        self._inner = inner
        inner.on_change = self._notify_watchers
        if program := CURRENT_PROGRAM.get():
            program.add_socket(inner)

    def _call(self, name: str, *args: Any, wait: int = 0) -> Any:
        """Call method ``name`` of the simulated network's socket, in the event loop's thread.

        A blocking socket first waits for one of the events in the mask ``wait``.
        """
        if wait and self.timeout != 0:
            self._wait(wait)
        if not self.is_open:
            raise _error(errno.EBADF if self._inner or self._descriptor < 0 else errno.ENOTCONN)
        try:
            return self._run.scheduler.in_loop_thread(getattr(self._inner, name), *args)
        except OutsideAddress as error:
            raise UnreachableAddress(*error.args) from None

    def _wait(self, events: int) -> None:
        if not self.is_ready(events) and not self._run.scheduler.current:
            self._run.refuse_blocking()
        if not self._run.scheduler.wait(partial(self.is_ready, events), self.timeout):
            raise TimeoutError("timed out")

    def _address(self, endpoint: tuple[str, int] | None) -> tuple[Any, ...]:
        if self.family == socket.AF_INET6:
            return *(endpoint or ("::", 0)), 0, 0
        return endpoint or ("0.0.0.0", 0)


class _Methods(SimulatedSocket):
    """The methods of ``socket.socket``."""

    def fileno(self) -> int:
        return self._descriptor

    def gettimeout(self) -> float | None:
        return self.timeout

    def settimeout(self, timeout_s: float | None) -> None:
        self.timeout = timeout_s

    def getblocking(self) -> bool:
        return self.timeout != 0

    def setblocking(self, blocking: bool) -> None:
        self.timeout = None if blocking else 0.0

    def set_inheritable(self, _: bool) -> None:
        pass

    def setsockopt(self, level: int, option: int, value: Any) -> None:
        self._options[level, option] = value

    def getsockopt(self, level: int, option: int, *_: int) -> Any:
        if (level, option) == (socket.SOL_SOCKET, socket.SO_ERROR):
            error = self._inner and self._inner.take_error()
            return error.errno if error else 0
        if (level, option) == (socket.SOL_SOCKET, socket.SO_TYPE):
            return self.type
        return self._options.get((level, option), 0)

    def getsockname(self) -> tuple[Any, ...]:
        return self._address(self._inner and self._inner.local)

    def getpeername(self) -> tuple[Any, ...]:
        if not (self._inner and self._inner.peer):
            raise _error(errno.ENOTCONN)
        return self._address(self._inner.peer)

    def bind(self, address: tuple[Any, ...]) -> None:
        self._call("bind", self._attach((address[0] or self._address(None)[0], address[1])))

    def listen(self, backlog: int = 128) -> None:
        self._attach(("", 0))
        self._call("listen", backlog)
        self._options[socket.SOL_SOCKET, socket.SO_ACCEPTCONN] = 1

    def accept(self) -> tuple[socket.socket, Any]:
        inner = self._call("accept", wait=READABLE)
        accepted = socket.socket(self.family, self.type, self.proto)
        _simulated[id(accepted)]._adopt(inner)
        return accepted, self._address(inner.peer)

    def connect(self, address: tuple[Any, ...]) -> None:
        self._call("connect", self._attach(address))
        if self.type == socket.SOCK_STREAM:
            if self.timeout == 0:
                raise BlockingIOError(errno.EINPROGRESS, "Operation now in progress")
            if error := self._call("take_error", wait=WRITABLE):
                raise error

    def connect_ex(self, address: tuple[Any, ...]) -> int:
        try:
            self.connect(address)
        except OSError as error:
            return error.errno or errno.EAGAIN
        return 0

    def send(self, data: Any, _flags: int = 0) -> int:
        data = memoryview(data).cast("B")
        count: int = self._call("send", data, wait=WRITABLE)
        if self._run.on_send:
            self._run.on_send(bytes(data[:count]))
        return count

    def sendall(self, data: Any, _flags: int = 0) -> None:
        unsent = memoryview(data).cast("B")
        while unsent:
            unsent = unsent[self.send(unsent) :]

    def sendmsg(self, buffers: Iterable[Any]) -> int:
        return self.send(b"".join(buffers))

    def sendto(self, data: Any, *flags_and_address: Any) -> Any:
        return self._call("sendto", bytes(data), self._attach(flags_and_address[-1]))

    def recv(self, size: int, flags: int = 0) -> Any:
        return self._call("recv", size, bool(flags & socket.MSG_PEEK), wait=READABLE)

    def recvfrom(self, size: int, flags: int = 0) -> tuple[bytes, Any]:
        if self.type == socket.SOCK_STREAM:
            return self.recv(size, flags), None
        data, source = self._call("recvfrom", size, bool(flags & socket.MSG_PEEK), wait=READABLE)
        return data, self._address(source)

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        return self.recvfrom_into(buffer, nbytes, flags)[0]

    def recvfrom_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> tuple[int, Any]:
        with memoryview(buffer).cast("B") as view:
            data, source = self.recvfrom(nbytes or len(view), flags)
            view[: len(data)] = data
        return len(data), source

    def shutdown(self, how: int) -> None:
        self._call("shutdown", how)

    def _real_close(self) -> None:
        if self.is_open:
            self._call("close")
        self.abandon()


def _create(
    run: Run,
    _: Function,
    sock: Any,
    family: int = -1,
    type: int = -1,
    proto: int = -1,
    fileno: int | None = None,
) -> None:
    """Stand in for ``socket.__init__``: back ``sock`` with a simulated TCP or UDP socket.

    Any other kind of socket, and an existing ``fileno``, is rejected.
    """
    family = socket.AF_INET if family == -1 else family
    type = socket.SOCK_STREAM if type == -1 else type
    sock._io_refs = 0
    sock._closed = False
    if fileno is not None or family not in _INTERNET or type not in _PROTOCOLS:
        run.refuse("it opens a real socket", "only TCP and UDP are simulated")
    _simulated[id(sock)] = _Methods(run, family, type, max(proto, 0))
    weakref.finalize(sock, _close_collected, id(sock))


def _close_collected(key: int) -> None:
    simulated: Any = _simulated.pop(key)
    if simulated.fileno() >= 0:
        simulated._run.scheduler.after(0, simulated._real_close)


def _guard_real_io(run: Run, real: Function, *args: Any, **kwargs: Any) -> Any:
    caller = sys._getframe(3)
    is_wake_up = caller.f_code.co_name in _WAKE_UP_CALLS
    if is_wake_up or module_of(caller).startswith(("trio._core.", "logging")):
        return real(*args, **kwargs)
    if not real.__name__.startswith(("send", "recv")):
        run.refuse("it uses a real socket", "create clients and servers inside the run")
    run.note("it uses a real socket", "that takes no virtual time, and no seed decides the replies")
    return real(*args, **kwargs)


def _dispatching_method(name: str, real: Function) -> Function:
    """Wrap the socket method ``name``, so that a simulated socket uses its simulated version.

    Other sockets use ``real``, but inside a run they may only send and receive.
    """
    if name.startswith(_IO_METHOD_PREFIXES):
        real = dispatcher(_guard_real_io, SIMULATOR, real)

    def dispatch(sock: socket.socket, *args: Any, **kwargs: Any) -> Any:
        if simulated := _simulated.get(id(sock)):
            return getattr(simulated, name)(*args, **kwargs)
        return real(sock, *args, **kwargs)

    dispatch.__name__ = name
    return dispatch


def _attribute(name: str, real: Any, sock: socket.socket) -> Any:
    simulated = _simulated.get(id(sock))
    return getattr(simulated, name) if simulated else real.__get__(sock)


def _getaddrinfo(
    run: Run, real: Function, host: Any, port: Any, family: int, kind: int, proto: int, flags: int
) -> list[Any]:
    """Resolve the name here, and let the C library expand the addresses, without any lookup."""
    is_name = host and not flags & socket.AI_NUMERICHOST
    ips = _resolve(run, host) if is_name else [host]
    if is_name and family:
        ips = [ip for ip in ips if (":" in ip) == (family == socket.AF_INET6)] or ips
    flags = flags & socket.AI_PASSIVE | socket.AI_NUMERICHOST
    return [
        address_info for ip in ips for address_info in real(ip, port, family, kind, proto, flags)
    ]


def _getnameinfo(_: Run, real: Function, address: Any, flags: int) -> Any:
    return real(address, flags | socket.NI_NUMERICHOST)


def _gethostbyname_ex(run: Run, _: Function, name: str) -> tuple[str, list[str], list[str]]:
    return name, [], _resolve(run, name)


def install(patches: Interceptions) -> None:
    """Intercept sockets and name lookups."""
    socket_class = socket.socket
    native = vars(socket)["_socket"]
    patches.intercept(socket_class, "__init__", _create)
    for name in vars(_Methods):
        if not name.startswith("__") and hasattr(socket_class, name):
            patches.replace(
                socket_class, name, _dispatching_method(name, getattr(socket_class, name))
            )
    for name in ("family", "type", "proto", "timeout"):
        patches.replace(
            socket_class, name, property(partial(_attribute, name, getattr(socket_class, name)))
        )
    patches.intercept(native, "getaddrinfo", _getaddrinfo)
    patches.intercept(native, "getnameinfo", _getnameinfo)
    patches.intercept(native, "gethostbyname", lambda run, _, name: _resolve(run, name)[0])
    patches.intercept(native, "gethostbyname_ex", _gethostbyname_ex)
    patches.intercept(native, "gethostbyaddr", _gethostbyname_ex)
    # aiohttp prefers aiodns, which would ask real name servers from C.
    if connector := sys.modules.get("aiohttp.connector"):
        threaded = sys.modules["aiohttp.resolver"].ThreadedResolver
        patches.replace(connector, "DefaultResolver", threaded)
    if "aiodns" not in sys.modules:
        sys.modules["aiodns"] = None  # type: ignore[assignment]
        patches.callback(sys.modules.pop, "aiodns", None)
