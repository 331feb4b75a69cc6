"""Finds the sockets and other descriptors of traced processes that forbid skipping idle time.

A connection to an untraced peer forbids jumps, since that peer runs on the machine's clock. So do
bytes that wait for a kernel timer, and pending requests in an io_uring.
"""

import os
import socket
import struct
from collections.abc import Collection, Iterable
from contextlib import closing, suppress
from typing import Final

from kube_actors.host.time_skipping import tcp
from kube_actors.host.time_skipping.processes import NEVER, SECOND, Process, field, read_file
from kube_actors.host.time_skipping.waits import WORKS

KERNEL: Final = "a TCP connection waits for a timer of the kernel"
_RING, _TIMERFD = "anon_inode:[io_uring]", "anon_inode:[timerfd]"
_SO_PEERCRED, _SO_NETNS_COOKIE = 17, 71
# How long a new connection can go unnoticed, if it took the place of a closed file and the seccomp
# filter did not report its connect. Linux before 6.2 does not report the number of descriptors, so
# there all descriptors are read each time.
_ROOT_SCAN_NS, _SCAN_NS = 2 * SECOND, 30 * SECOND
_BACKLOG: Final = slice(11 * 9, 12 * 9 - 1)
"""The position of the backlog length, the twelfth column, in a row of /proc/net/softnet_stat."""
_INTERNET: Final = (socket.AF_INET, socket.AF_INET6)


def _network_of(opened: socket.SocketType) -> bytes:
    """Identify a socket's network namespace. Before Linux 5.14, all namespaces look the same."""
    try:
        return opened.getsockopt(socket.SOL_SOCKET, _SO_NETNS_COOKIE, 8)
    except OSError:
        return b""


class _Socket:
    """A socket of a traced process, and one of the file descriptors that refer to it."""

    def __init__(self, process: Process, descriptor: int) -> None:
        self.process, self.descriptor = process, descriptor
        self.holders: set[int] = set()
        self.connection: tcp.Connection | None = None
        self.is_settled = self.is_listener = self.was_established = False
        self.kind = (-1, -1, -1)
        self.port, self.network = 0, b""
        self.peer: tuple[str, int] | None = None
        self.is_peer_local = False

    @property
    def awaits_kernel(self) -> bool:
        """True if the socket has a TCP timer in the kernel that the tracer must track."""
        timers = self.connection
        return timers is not None and (timers.holds or timers.due_ns != NEVER)

    def standing(self) -> tuple[object, ...]:
        """Return the socket's port, its peer, and whether a kernel TCP timer is pending.

        These three values decide whether the socket prevents clock jumps.
        """
        return self.port, self.peer, self.awaits_kernel


class Descriptors:
    """Tracks the sockets of all traced processes.

    Args:
        root: The process that started the tracer. Its timers are left to the kernel.
        foreign: The descriptors that the root had before tracing began.
        traced: Every process ID that has been traced.
    """

    def __init__(self, root: int, foreign: Collection[str], traced: Collection[int]) -> None:
        self._root, self._foreign, self._traced = root, foreign, traced
        self._is_cut, self._softnet = False, -1
        with suppress(OSError):
            self._softnet = os.open("/proc/net/softnet_stat", os.O_RDONLY)
        with socket.socket(socket.AF_UNIX) as own:
            self._host_network = _network_of(own)
        self._sockets: dict[str, _Socket] = {}
        self._held: dict[int, dict[str, int]] = {}
        self._rings: dict[int, list[int]] = {}
        self._scans: dict[int, tuple[int, int]] = {}
        self._processes: dict[int, Process] = {}
        self._notable: dict[str, _Socket] = {}
        self._outside: dict[str, str] = {}
        self._is_stale = self._may_be_deferred = False
        self.due_ns = NEVER

    def forget(self, process: Process) -> None:
        """Stop tracking the sockets of a process that has ended."""
        for name in self._held.pop(process.pid, {}):
            self._release(name, process.pid)
        for table in (self._rings, self._scans, self._processes):
            table.pop(process.pid, None)

    def links_changed(
        self, processes: Iterable[Process], now_ns: int, *, is_cut: bool | None
    ) -> None:
        """Update the TCP timers after a network fault has begun or ended.

        ``is_cut`` says whether some link drops all packets; None keeps the previous value.
        """
        for process in processes:
            with suppress(OSError):
                self._scan(process, now_ns)
        self._is_cut, self._is_stale = self._is_cut if is_cut is None else is_cut, True
        for name, known in self._sockets.items():
            if known.connection:
                with suppress(OSError), closing(self._open(name, known)) as opened:
                    known.connection.links_changed(opened, now_ns)

    def hold(self, processes: Iterable[Process], now_ns: int) -> str:
        """Return why the traced processes' descriptors prevent a clock jump, or "" if they do not.

        Call this while all threads sleep. It checks sockets, io_urings, and the timerfds of the
        tracer's parent. It also sets ``self.due_ns`` to the time of the next TCP timer.
        """
        for process in processes:
            if process.has_run:
                try:
                    self._refresh(process, now_ns)
                except OSError:
                    return f"the descriptors of {process.name} cannot be read"
                process.has_run = False
        for name, known in self._notable.items():
            timers = known.connection
            if name in self._outside or (timers and (timers.holds or timers.due_ns <= now_ns)):
                self._read(name, known, now_ns)
        if self._is_stale:
            self._take_stock()
        if self._outside:
            return next(iter(self._outside.values()))
        connections = [known.connection for known in self._notable.values() if known.connection]
        self.due_ns = min([connection.due_ns for connection in connections], default=NEVER)
        if any(connection.holds for connection in connections) or self._is_deferred():
            return KERNEL
        return WORKS if self._has_backlog() else self._busy_ring()

    def _is_deferred(self) -> bool:
        """Check for a connection that ``TCP_DEFER_ACCEPT`` holds until a kernel timer fires."""
        if self._may_be_deferred:
            for name, known in self._sockets.items():
                if known.is_listener:
                    with suppress(OSError), closing(self._open(name, known)) as opened:
                        if tcp.defers_a_connection(opened, known.process.pid):
                            return True
            self._may_be_deferred = False
        return False

    def _has_backlog(self) -> bool:
        """Check for packets that a busy kernel has queued for later delivery."""
        rows = os.pread(self._softnet, 1 << 16, 0).splitlines() if self._softnet >= 0 else []
        return any(row[_BACKLOG].strip(b"0") for row in rows)

    def _refresh(self, process: Process, now_ns: int) -> None:
        """Reread the known sockets of a process that has run, and look for new ones if needed."""
        count, scanned_ns = self._scans.get(process.pid, (0, 0))
        period_ns = _ROOT_SCAN_NS if process.pid == self._root else _SCAN_NS
        is_recent = count and now_ns < scanned_ns + period_ns and not process.has_connected
        is_same = is_recent and os.stat(f"/proc/{process.pid}/fd").st_size == count
        if not (is_same and self._read_connections(process, now_ns)):
            self._scan(process, now_ns)
            process.has_connected = False

    def _read_connections(self, process: Process, now_ns: int) -> bool:
        """Reread the state of a process's known TCP connections; False if any has been closed."""
        for name, number in self._held[process.pid].items():
            if (known := self._sockets[name]).connection:
                known.process, known.descriptor = process, number
                if not self._read(name, known, now_ns):
                    return False
        return True

    def _scan(self, process: Process, now_ns: int) -> None:
        pid, targets = process.pid, process.descriptors()
        self._scans[pid], self._processes[pid] = (
            (os.stat(f"/proc/{pid}/fd").st_size, now_ns),
            process,
        )
        held = {name: number for number, name in targets.items() if name.startswith("socket:")}
        before, self._held[pid] = self._held.get(pid, {}), held
        for name in before.keys() - held.keys():
            self._release(name, pid)
        for name, number in held.items():
            known = self._sockets.get(name) or self._sockets.setdefault(
                name, _Socket(process, number)
            )
            known.process, known.descriptor = process, number
            known.holders.add(pid)
            if not known.is_settled:
                self._read(name, known, now_ns)
        kinds = (_RING, _TIMERFD) if pid == self._root else (_RING,)
        self._rings[pid] = [number for number, name in targets.items() if name in kinds]

    def _release(self, name: str, pid: int) -> None:
        known, self._is_stale = self._sockets[name], True
        known.holders.discard(pid)
        if not known.holders:
            del self._sockets[name]
            self._notable.pop(name, None)
        elif known.process.pid == pid:
            other = next(iter(known.holders))
            known.process, known.descriptor = self._processes[other], self._held[other][name]

    def _open(self, name: str, known: _Socket) -> socket.SocketType:
        borrowed = known.process.borrow(known.descriptor)
        if f"socket:[{os.fstat(borrowed).st_ino}]" != name:
            os.close(borrowed)
            raise FileNotFoundError("the socket is closed")
        # socket.socket, the subclass, is slow to create.
        opened = socket.SocketType(*known.kind, borrowed)
        known.kind = (opened.family, opened.type, opened.proto)
        return opened

    def _read(self, name: str, known: _Socket, now_ns: int) -> bool:
        """Read a socket's current state from the kernel. Return False if it has been closed."""
        try:
            with closing(self._open(name, known)) as opened:
                if known.connection and known.connection.is_at_rest(opened):
                    return True
                before = known.standing()
                if known.connection:
                    self._read_internet(known, opened, now_ns)
                elif opened.family == socket.AF_UNIX:
                    self._read_unix(name, known, opened)
                elif opened.family in _INTERNET and opened.type != socket.SOCK_RAW:
                    self._read_internet(known, opened, now_ns)
                else:
                    known.is_settled = True
        except OSError:
            # The next scan will drop the socket.
            known.process.has_run = known.process.has_connected = True
            return False
        self._is_stale |= known.standing() != before
        return True

    def _read_unix(self, name: str, known: _Socket, opened: socket.SocketType) -> None:
        pid = struct.unpack("<i8x", opened.getsockopt(socket.SOL_SOCKET, _SO_PEERCRED, 12))[0]
        if pid and pid not in self._traced and name not in self._foreign:
            known.peer = ("a Unix socket", 0)
        known.is_settled = pid != 0 or opened.type == socket.SOCK_DGRAM

    def _read_internet(self, known: _Socket, opened: socket.SocketType, now_ns: int) -> None:
        state = tcp.ESTABLISHED
        if known.connection or opened.type == socket.SOCK_STREAM:
            known.connection = known.connection or tcp.Connection(tcp.Info.of(opened), now_ns)
            known.connection.update(opened, now_ns, is_cut=self._is_cut)
            if (state := known.connection.info.state) == tcp.LISTENING:
                known.connection, known.is_settled, known.is_listener = None, True, True
            elif state == tcp.ESTABLISHED and not known.was_established:
                known.was_established = True
                # The SYN counts as one byte.
                self._may_be_deferred |= known.connection.info.acknowledged_bytes <= 1
        if state not in (tcp.ESTABLISHED, tcp.SYN_SENT):
            known.peer = None
        known.network = known.network or _network_of(opened)
        if known.peer or known.network != self._host_network:
            return
        address, known.port = opened.getsockname()[:2]
        if state == tcp.ESTABLISHED:
            with suppress(OSError):
                host, _ = known.peer = opened.getpeername()[:2]
                known.is_peer_local = host == address or host.removeprefix("::ffff:")[:4] == "127."
        elif state == tcp.SYN_SENT and known.connection:
            known.connection.holds = True  # Injected faults do not affect the machine's network.

    def _take_stock(self) -> None:
        """Find the sockets with an untraced peer, and the sockets that wait for a kernel timer."""
        self._is_stale, self._outside, self._notable = False, {}, {}
        ports = {known.port for known in self._sockets.values()} - {0}
        for name, known in self._sockets.items():
            if known.peer and not (known.is_peer_local and known.peer[1] in ports):
                host, port = known.peer
                peer = f"{host} port {port}" if port else host
                self._outside[name] = (
                    f"{known.process.name} is connected to {peer}, outside the cluster"
                )
            if name in self._outside or known.awaits_kernel:
                self._notable[name] = known

    def _busy_ring(self) -> str:
        for pid, numbers in self._rings.items():
            for number in numbers:
                with suppress(OSError):
                    text, name = (
                        read_file(f"/proc/{pid}/fdinfo/{number}"),
                        self._processes[pid].name,
                    )
                    if b"it_value" in text:
                        if b"it_value: (0, 0)" not in text:
                            return f"{name} has set a timerfd, which runs on the machine's clock"
                    elif b"SqHead" not in text or field(text, b"SqHead") != field(text, b"CqTail"):
                        return f"{name} has requests in an io_uring, which is not understood"
        return ""
