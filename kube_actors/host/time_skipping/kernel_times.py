"""Adds skipped idle time to the timestamps that system calls return from the kernel's clock."""

import socket
import struct
import time
from collections.abc import Callable, Iterator
from typing import Final

from kube_actors.host.time_skipping import ptrace
from kube_actors.host.time_skipping.file_times import FileTimes
from kube_actors.host.time_skipping.processes import SECOND, Process, packed
from kube_actors.host.time_skipping.syscalls import Syscall

STAMP_REQUESTS: Final = {0x8906: 1000, 0x8907: 1, 0x80108906: 1000, 0x80108907: 1}
"""The old and new SIOCGSTAMP and SIOCGSTAMPNS, each with the nanoseconds of its fraction."""
_STAMP_MESSAGES: Final = {29: 1000, 35: 1, 37: 1, 63: 1000, 64: 1, 65: 1}
"""The old and new SO_TIMESTAMP, SO_TIMESTAMPNS and SO_TIMESTAMPING control messages.

Each maps to the nanoseconds in one unit of its fraction of a second.
"""
IPC_STATS: Final[dict[int, tuple[int, tuple[int, ...], tuple[int, ...]]]] = {
    Syscall.MSGCTL: (1, (2, 11, 13), (48, 56, 64)),
    Syscall.SEMCTL: (2, (2, 18, 20), (48, 64)),
    Syscall.SHMCTL: (1, (2, 13, 15), (56, 64, 72)),
}
"""The index of the command, the commands that report times, and where in the result those are."""
_TICK_NS: Final = 10_000_000
_LONG: Final = struct.Struct("<q")
_CONTROL, _CONTROL_HEADER = struct.Struct("<32xQQ"), struct.Struct("<Qii")
_MMSGHDR_SIZE, _TIMEX_STATUS, _TIMEX_TIME, _STA_NANO = 64, 40, 72, 0x2000


def may_get_stamps(process: Process, registers: ptrace.Registers) -> bool:
    """At the start of a ``recvmsg`` or ``recvmmsg`` call, check whether it may get a timestamp.

    A ``recvmsg`` needs a buffer for control messages. A ``recvmmsg`` is assumed to have one.
    """
    if registers.words[ptrace.ORIG_RAX] == Syscall.RECVMMSG:
        return True
    return all(_CONTROL.unpack(process.clocks.read(registers.arguments[1], _CONTROL.size)))


def correct_result(process: Process, registers: ptrace.Registers, history: FileTimes) -> None:
    """Convert the times in a system call's result to the process's clock. Raises OSError."""
    call, result = registers.words[ptrace.ORIG_RAX], registers.words[ptrace.RAX]
    arguments, clocks = registers.arguments, process.clocks
    if result < 0:
        return

    def own_time(stamp_ns: int) -> int:
        return process.adjustment.read(history.shared(stamp_ns), is_wall=True)

    if call == Syscall.TIMES:
        gained_ns = process.reading(time.CLOCK_MONOTONIC, is_wall=False) - time.monotonic_ns()
        registers.words[ptrace.RAX] += gained_ns // _TICK_NS
        registers.store()
    elif call == Syscall.SYSINFO:
        uptime_ns = process.reading(time.CLOCK_BOOTTIME, is_wall=False)
        clocks.write(arguments[0], _LONG.pack(-(-uptime_ns // SECOND)))
    elif call == Syscall.ADJTIMEX or (call == Syscall.CLOCK_ADJTIME and not arguments[0]):
        address = arguments[call == Syscall.CLOCK_ADJTIME]
        is_nano = _LONG.unpack(clocks.read(address + _TIMEX_STATUS, 8))[0] & _STA_NANO
        _convert(process, address + _TIMEX_TIME, 1 if is_nano else 1000, own_time)
    elif call == Syscall.IOCTL:
        _convert(process, arguments[2], STAMP_REQUESTS[arguments[1] & 0xFFFFFFFF], own_time)
    elif call in (Syscall.RECVMSG, Syscall.RECVMMSG):
        for index in range(result if call == Syscall.RECVMMSG else 1):
            for address, unit_ns in _stamps(process, arguments[1] + index * _MMSGHDR_SIZE):
                _convert(process, address, unit_ns, own_time)
    elif call in IPC_STATS:
        index, _, offsets = IPC_STATS[call]
        for address in (arguments[index + 1] + offset for offset in offsets):
            if seconds := _LONG.unpack(clocks.read(address, 8))[0]:
                latest_ns = min((seconds + 1) * SECOND - 1, time.time_ns())
                clocks.write(address, _LONG.pack(own_time(latest_ns) // SECOND))


def _convert(process: Process, address: int, unit_ns: int, convert: Callable[[int], int]) -> None:
    if stamp_ns := process.read_time(address, unit_ns):
        process.clocks.write(address, packed(convert(stamp_ns), unit_ns))


def _stamps(process: Process, header_at: int) -> Iterator[tuple[int, int]]:
    """Find the address and the unit of each timestamp in the control data of a ``msghdr``."""
    address, size = _CONTROL.unpack(process.clocks.read(header_at, _CONTROL.size))
    end = address + size
    while address + _CONTROL_HEADER.size <= end:
        header = process.clocks.read(address, _CONTROL_HEADER.size)
        length, level, kind = _CONTROL_HEADER.unpack(header)
        if level == socket.SOL_SOCKET and kind in _STAMP_MESSAGES and length >= len(header) + 16:
            yield address + len(header), _STAMP_MESSAGES[kind]
        address += max(length + -length % 8, len(header))
