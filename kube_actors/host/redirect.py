"""Lets processes of the host connect to addresses that exist only in network namespaces.

A seccomp filter suspends each ``connect`` call and notifies a supervisor (seccomp_unotify(2)). If
the destination is in a routed range, the supervisor replaces the caller's socket with one from the
namespace. The call then goes on in the kernel. This needs no root, changes no route of the host,
and covers statically linked programs. It needs Linux 5.14, and is not a security boundary.

The supervisor is a process of its own, so this module imports only the standard library.
"""

import ctypes
import errno
import json
import os
import select
import socket
import struct
import sys
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from ipaddress import IPv4Address, IPv6Address, ip_network

_MACHINES = {"x86_64": (0xC000003E, 42, 317), "aarch64": (0xC00000B7, 203, 277)}
"""Each machine's AUDIT_ARCH, and its numbers of the system calls connect and seccomp."""
_PIDFD_OPEN, _PIDFD_GETFD = 434, 438
_SET_MODE_FILTER, _SPEC_ALLOW, _NEW_LISTENER, _WAIT_KILLABLE_RECV = 1, 4, 8, 32
_NOTIF_RECV, _NOTIF_SEND, _NOTIF_ADDFD = 0xC0502100, 0xC0182101, 0x40182103
_FLAG_CONTINUE = _FLAG_SETFD = 1
_PR_SET_NO_NEW_PRIVS, _PR_SET_PTRACER = 38, 0x59616D61
_SO_NETNS_COOKIE = 71
_NOTIFICATION = struct.Struct("QI20xQQQ24x")
"""Of ``struct seccomp_notif``: the ID, the thread and the first three arguments."""
_COPIED_OPTIONS = {
    socket.SOL_SOCKET: ("SO_KEEPALIVE", "SO_LINGER", "SO_RCVTIMEO", "SO_SNDTIMEO"),
    socket.IPPROTO_TCP: (
        *("TCP_NODELAY", "TCP_USER_TIMEOUT"),
        *("TCP_KEEPIDLE", "TCP_KEEPINTVL", "TCP_KEEPCNT"),
    ),
}

_libc = ctypes.CDLL(None, use_errno=True) if sys.platform == "linux" else None


def call(function: str, *arguments: object) -> int:
    """Call a function of the C library, with integers as longs. Raises OSError."""
    values = (ctypes.c_long(value) if isinstance(value, int) else value for value in arguments)
    result: int = getattr(_libc, function)(*values)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def install_filter() -> int:
    """Install a seccomp filter that suspends ``connect`` in this thread and its descendants.

    Returns the descriptor from which a ``Supervisor`` must read the suspended calls. The filter
    cannot be removed. Without root it disables set-user-ID programs. Raises OSError with the
    reason.
    """
    machine = os.uname().machine
    if machine not in _MACHINES or struct.calcsize("P") != 8:
        raise OSError("that needs a 64-bit Python on x86-64 or arm64")
    try:
        with socket.socket() as probe, _borrow(os.getpid(), probe.fileno()) as borrowed:
            _namespace_of(borrowed)
    except OSError as error:
        raise OSError(f"that needs Linux 5.14 and pidfd_getfd ({error.strerror})") from None
    architecture, connect, seccomp = _MACHINES[machine]
    load, jump_if_equal, verdict = 0x20, 0x15, 0x06
    instructions = (
        (load, 0, 0, 4),
        (jump_if_equal, 0, 3, architecture),
        (load, 0, 0, 0),
        (jump_if_equal, 0, 1, connect),
        (verdict, 0, 0, 0x7FC00000),  # SECCOMP_RET_USER_NOTIF
        (verdict, 0, 0, 0x7FFF0000),  # SECCOMP_RET_ALLOW
    )
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *i) for i in instructions))
    program = struct.pack("HP", len(instructions), ctypes.addressof(code))
    flags, privileged = _NEW_LISTENER | _SPEC_ALLOW | _WAIT_KILLABLE_RECV, True
    while True:
        try:
            return call("syscall", seccomp, _SET_MODE_FILTER, flags, program)
        except OSError as error:
            if error.errno == errno.EINVAL and flags & _WAIT_KILLABLE_RECV:
                flags &= ~_WAIT_KILLABLE_RECV  # Before Linux 5.19.
            elif error.errno == errno.EACCES and privileged:
                call("prctl", _PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
                privileged = False
            elif error.errno == errno.EBUSY:
                raise OSError("another supervisor already handles its system calls") from None
            else:
                raise OSError(f"seccomp: {error.strerror}") from None


class Supervisor:
    """Handles ``connect`` calls that ``install_filter`` suspends, and redirects those to pods.

    ``routes`` maps CIDRs to numbers of namespaces, and ``holder`` is a channel to the process that
    creates sockets in them. Both come from ``ClusterNetwork``.
    """

    def __init__(self, listener: int, holder: socket.socket, routes: Mapping[str, int]) -> None:
        self._listener, self._holder = listener, holder
        self._routes = {ip_network(cidr): number for cidr, number in routes.items()}
        with socket.socket() as probe:
            self._host_namespace = _namespace_of(probe)

    def run(self) -> None:
        """Answer ``connect`` calls until all processes under the seccomp filter have exited."""
        poller = select.poll()
        poller.register(self._listener, select.POLLIN)
        while poller.poll()[0][1] & select.POLLIN:
            # Each step fails if the caller has been killed meanwhile.
            with suppress(OSError):
                self._answer()

    def _answer(self) -> None:
        notification = ctypes.create_string_buffer(_NOTIFICATION.size)
        call("ioctl", self._listener, _NOTIF_RECV, notification)
        request, thread, descriptor, pointer, length = _NOTIFICATION.unpack(notification.raw)
        error, flags = 0, _FLAG_CONTINUE
        address = destination(_read_memory(thread, pointer, min(length, 28)))
        matching = [cidr for cidr in self._routes if address is not None and address in cidr]
        if matching:
            namespace = self._routes[max(matching, key=lambda cidr: cidr.prefixlen)]
            try:
                self._replace(request, thread, descriptor, namespace)
            except OSError:
                # Letting the call continue would send the packets to the host's gateway.
                error, flags = -errno.ENETUNREACH, 0
        call("ioctl", self._listener, _NOTIF_SEND, struct.pack("QqiI", request, 0, error, flags))

    def _replace(self, request: int, thread: int, descriptor: int, namespace: int) -> None:
        with _borrow(int(_proc_field(f"/proc/{thread}/status", "Tgid")), descriptor) as old:
            if _namespace_of(old) != self._host_namespace:
                return  # A pod's socket, or one that an earlier call has replaced.
            self._holder.send(b"socket %d %d %d %d" % (namespace, old.family, old.type, old.proto))
            reason, received, _, _ = socket.recv_fds(self._holder, 1024, 1)
            if not received:
                raise OSError(reason)
            flags = int(_proc_field(f"/proc/{thread}/fdinfo/{descriptor}", "flags"), 8)
            with socket.socket(fileno=received[0]) as new:
                new.setblocking(not flags & os.O_NONBLOCK)
                _copy_options(old, new)
                fields = (request, _FLAG_SETFD, new.fileno(), descriptor, flags & os.O_CLOEXEC)
                call("ioctl", self._listener, _NOTIF_ADDFD, struct.pack("QIIII", *fields))


def destination(sockaddr: bytes) -> IPv4Address | IPv6Address | None:
    """Return the IP address in a ``struct sockaddr``, or None if it has none."""
    family = int.from_bytes(sockaddr[:2], sys.byteorder)
    if family == socket.AF_INET and len(sockaddr) >= 8:
        return IPv4Address(sockaddr[4:8])
    if family == socket.AF_INET6 and len(sockaddr) >= 24:
        address = IPv6Address(sockaddr[8:24])
        return address.ipv4_mapped or address
    return None


def _read_memory(thread: int, pointer: int, length: int) -> bytes:
    """Read another process's memory; the result is empty if that is not allowed."""
    buffer = ctypes.create_string_buffer(length)
    local, remote = (struct.pack("PN", at, length) for at in (ctypes.addressof(buffer), pointer))
    try:
        count = call("process_vm_readv", thread, local, 1, remote, 1, 0)
    except OSError:
        return b""
    return buffer.raw[:count]


def _borrow(pid: int, descriptor: int) -> socket.socket:
    """Duplicate a socket of another process."""
    with ExitStack() as stack:
        stack.callback(os.close, process := call("syscall", _PIDFD_OPEN, pid, 0))
        return socket.socket(fileno=call("syscall", _PIDFD_GETFD, process, descriptor, 0))


def _namespace_of(sock: socket.socket) -> bytes:
    return sock.getsockopt(socket.SOL_SOCKET, _SO_NETNS_COOKIE, 8)


def _proc_field(path: str, name: str) -> bytes:
    with open(path, "rb") as file:
        for line in file:
            if line.startswith(f"{name}:".encode()):
                return line.split()[1]
    raise OSError(f"{path} has no {name}")


def _copy_options(old: socket.socket, new: socket.socket) -> None:
    for level, names in _COPIED_OPTIONS.items():
        for name in names:
            option = getattr(socket, name)
            with suppress(OSError):  # A UDP socket has no TCP options.
                new.setsockopt(level, option, old.getsockopt(level, option, 16))


def redirect_this_thread(holder: socket.socket, routes: Mapping[str, int]) -> None:
    """Redirect this thread's connections to the addresses in ``routes`` into network namespaces.

    Threads and processes that this thread starts later are redirected too. A child process, the
    supervisor, does the redirecting, and exits after all the redirected processes. The supervisor
    cannot be a thread, because C code may call ``connect`` while it holds the GIL. Raises OSError.
    """
    ours, theirs = socket.socketpair()
    with ours, theirs:
        ours.setblocking(True)
        theirs.setblocking(True)
        argv = [sys.executable, "-I", "-S", __file__, json.dumps(routes)]
        # The supervisor must not keep our pipes open: their readers would wait for it to exit.
        actions = [(os.POSIX_SPAWN_DUP2, theirs.fileno(), number) for number in (0, 1, 2)]
        pid = os.posix_spawn(argv[0], argv, os.environ, file_actions=actions)
        theirs.close()
        if (greeting := ours.recv(1024)) != b"ready":
            raise OSError(f"the supervisor did not start: {greeting!r}")
        with suppress(OSError):  # Only kernels with Yama need and support this call.
            call("prctl", _PR_SET_PTRACER, pid, 0, 0, 0)
        listener = install_filter()
        socket.send_fds(ours, [b"."], [listener, holder.fileno()])
        os.close(listener)


def _main() -> None:
    # Not through posix_spawn: builds for an old glibc, such as conda's, lack its setsid option.
    os.setsid()
    os.closerange(3, 1024)
    os.chdir("/")
    parent = socket.socket(fileno=0)
    parent.send(b"ready")
    if received := socket.recv_fds(parent, 1, 2)[1]:
        Supervisor(received[0], socket.socket(fileno=received[1]), json.loads(sys.argv[1])).run()


if __name__ == "__main__":
    _main()
