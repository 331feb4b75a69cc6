"""``socket.socket`` on the simulated network.

A socket that a run creates stays an instance of the standard class, as trio demands, but has no
file descriptor: its methods go to the shim's sockets.
"""

import _socket
import errno
import operator
import socket
import ssl
import sys
import weakref
from functools import partial
from typing import Any, Final

from kube_actors.simulation.in_process import descriptors
from kube_actors.simulation.in_process.backend import new_socket, with_backend
from kube_actors.simulation.in_process.interception import (
    SIMULATOR,
    Function,
    Interceptions,
    dispatcher,
    frames,
    module_of,
)
from kube_actors.simulation.in_process.state import FIRST_DESCRIPTOR, Run
from kube_actors.simulation.processes.shim import net
from kube_actors.simulation.processes.shim.net import tls

_IO_METHOD_PREFIXES: Final = ("_accept", "connect", "recv", "send")
_WAKE_UP_CALLS: Final = ("_write_to_self", "_read_from_self")
_NONBLOCK: Final = getattr(_socket, "SOCK_NONBLOCK", 0)
_TYPE_FLAGS: Final = _NONBLOCK | getattr(_socket, "SOCK_CLOEXEC", 0)
_REAL_SOCKET: Final = "it opens a real socket", "only TCP, UDP and Unix sockets are simulated"
_simulated: Final["dict[int, _Handle]"] = {}
"""By the ``id`` of the standard socket that each one backs."""


class _Handle:
    """The descriptor and timeout that a socket object keeps in C, and its methods for them."""

    def __init__(self, run: Run, descriptor: int) -> None:
        self.run, self._descriptor = run, descriptor
        self.sock = sock = run.sockets[descriptor]
        self.family, self.type = socket.AddressFamily(sock.family), socket.SocketKind(sock.type)
        self.proto = sock.proto
        self.timeout = socket.getdefaulttimeout()
        sock.blocks &= self.timeout is None

    def fileno(self) -> int:
        return -1 if self.run.has_ended else self._descriptor

    def gettimeout(self) -> float | None:
        return self.timeout

    def settimeout(self, timeout_s: float | None) -> None:
        if timeout_s is not None and not timeout_s >= 0:
            raise ValueError("Timeout value out of range")
        self.timeout = None if timeout_s is None else float(timeout_s)
        self.sock.blocks = timeout_s is None

    def getblocking(self) -> bool:
        return self.timeout != 0

    def setblocking(self, blocking: bool) -> None:
        self.settimeout(None if blocking else 0)

    def get_inheritable(self) -> bool:
        return False

    def set_inheritable(self, _: bool) -> None:
        """Do nothing: a child process cannot reach the simulated network, as its note says."""

    def detach(self) -> int:
        descriptor, self._descriptor = self._descriptor, -1
        return descriptor

    def _real_close(self) -> None:
        self.sock.backend.release(self.detach())


def _on_network(method: Function, handle: _Handle, *args: Any, **kwargs: Any) -> Any:
    if (descriptor := handle.fileno()) not in handle.run.sockets:
        raise net.os_error(errno.EBADF)
    return method(net.Socket(handle.sock, descriptor, handle.timeout), *args, **kwargs)


def _create(
    run: Run,
    _: Function,
    sock: Any,
    family: int = -1,
    type: int = -1,
    proto: int = -1,
    fileno: int | None = None,
) -> None:
    """Stand in for ``socket.__init__``. Other kinds of sockets, and real ones, are rejected."""
    family = socket.AF_INET if family == -1 else family
    type = socket.SOCK_STREAM if type == -1 else type
    sock._io_refs = 0
    sock._closed = False
    kind = family, type & ~_TYPE_FLAGS, max(proto, 0)
    if fileno is None and net.is_simulated(*kind):
        fileno = new_socket(run, *kind)
    if fileno is None or operator.index(fileno) < FIRST_DESCRIPTOR:
        run.refuse(*_REAL_SOCKET)
    if fileno not in run.sockets:
        raise net.os_error(errno.EBADF)
    handle = _simulated[id(sock)] = _Handle(run, fileno)
    if type & _NONBLOCK:
        handle.settimeout(0)
    weakref.finalize(sock, _close_collected, id(sock))


def _close_collected(key: int) -> None:
    handle = _simulated.pop(key)
    if handle.fileno() >= 0:
        handle.run.scheduler.after(0, handle._real_close)


def _socketpair(run: Run, _: Function, family: int = 1, kind: int = 1, proto: int = 0) -> Any:
    if family != socket.AF_UNIX:
        raise net.os_error(errno.EOPNOTSUPP)
    if any(module_of(frame) == "multiprocessing.connection" for frame in frames()):
        run.refuse("it opens a socket for another process", "use Pipe(duplex=False)")
    first = socket.socket(family, kind, proto)
    other = run.sockets[first.fileno()].pair()
    descriptor = other.backend.attach(next(run.descriptors), other)
    return first, socket.socket(family, kind, proto, descriptor)


def _makefile(_: Run, real: Function, sock: Any, *args: Any, **kwargs: Any) -> Any:
    return net.makefile(partial(real, sock), *args, **kwargs)


def _start_tls(run: Run, _: Function, context: Any, sock: Any, *args: Any, **kwargs: Any) -> Any:
    if id(sock) not in _simulated:
        run.refuse("it starts TLS on a real socket", "create clients and servers inside the run")
    return tls.wrap_socket(context, sock, *args, **kwargs)


def _guard_real_io(run: Run, real: Function, *args: Any, **kwargs: Any) -> Any:
    caller = sys._getframe(3)
    is_wake_up = caller.f_code.co_name in _WAKE_UP_CALLS
    if is_wake_up or f"{module_of(caller)}.".startswith(("trio._core.", "logging.")):
        return real(*args, **kwargs)
    if not real.__name__.startswith(("send", "recv")):
        run.refuse("it uses a real socket", "create clients and servers inside the run")
    run.note("it uses a real socket", "that takes no virtual time, and no seed decides the replies")
    return real(*args, **kwargs)


def _dispatching_method(name: str, simulated: Function, real: Function) -> Function:
    """Wrap the socket method ``name``, so that a simulated socket uses its simulated version.

    Other sockets use ``real``, but inside a run they may only send and receive.
    """
    if name.startswith(_IO_METHOD_PREFIXES):
        real = dispatcher(_guard_real_io, SIMULATOR, real)

    def dispatch(sock: socket.socket, *args: Any, **kwargs: Any) -> Any:
        if handle := _simulated.get(id(sock)):
            return simulated(handle, *args, **kwargs)
        return real(sock, *args, **kwargs)

    dispatch.__name__ = name
    return dispatch


def _attribute(name: str, real: Any, sock: socket.socket) -> Any:
    simulated = _simulated.get(id(sock))
    return getattr(simulated, name) if simulated else real.__get__(sock)


def install(patches: Interceptions) -> None:
    """Intercept sockets and name lookups."""
    socket_class = socket.socket
    patches.intercept(socket_class, "__init__", _create)
    patches.intercept(socket_class, "makefile", _makefile)
    methods = {name: partial(_on_network, method) for name, method in net.METHODS.items()}
    for name, method in (vars(_Handle) | methods).items():
        if not name.startswith("__") and (real := getattr(socket_class, name, None)):
            patches.replace(socket_class, name, _dispatching_method(name, method, real))
    for name in ("family", "type", "proto", "timeout"):
        patches.replace(
            socket_class, name, property(partial(_attribute, name, getattr(socket_class, name)))
        )
    patches.intercept(_socket, "socketpair", _socketpair)
    patches.intercept(ssl.SSLContext, "_wrap_socket", _start_tls)
    for name, lookup in net.LOOKUPS.items():
        patches.intercept(_socket, name, with_backend(lookup))
    descriptors.install(patches)
    # aiohttp prefers aiodns, which would ask real name servers from C.
    if connector := sys.modules.get("aiohttp.connector"):
        threaded = sys.modules["aiohttp.resolver"].ThreadedResolver
        patches.replace(connector, "DefaultResolver", threaded)
    if "aiodns" not in sys.modules:
        sys.modules["aiodns"] = None  # type: ignore[assignment]
        patches.callback(sys.modules.pop, "aiodns", None)
