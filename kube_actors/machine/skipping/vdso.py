"""Shifts the clocks of another process, on Linux for x86-64.

Programs read the time through the vDSO, a small library that the kernel maps into each process. A
write through /proc/PID/mem gives the process a private copy of a page. In that copy, the three
functions that read the time jump to a stub, which makes the system call and adds an offset.
"""

import ctypes
import os
import platform
import struct
import sys
from functools import cache
from pathlib import Path
from typing import Final, NamedTuple

WALL_CLOCKS: Final = (0, 5, 11)
"""The IDs of CLOCK_REALTIME, its coarse variant and CLOCK_TAI."""
ELAPSED_CLOCKS: Final = (*WALL_CLOCKS, 1, 4, 6, 7)
"""With the monotonic clocks too: all but those that count CPU time."""

_STUB: Final = bytes.fromhex(
    # clock_gettime(edi: clock, rsi: result)
    "b8e4000000 0f05"  # mov eax, SYS_clock_gettime; syscall
    "85c0 753e"  # test eax, eax; jnz return
    "83ff1f 7739"  # cmp edi, 31; ja return
    "488d1581000000"  # lea rdx, [offsets]
    "0fa37a24 732c"  # bt [clock mask], edi; jnc return
    "0fb64a20 4801ca"  # movzx ecx, byte [selector]; add rdx, rcx
    "488b0a 48010e"  # mov rcx, [rdx]; add [rsi], rcx
    "488b4a08 48034e08"  # mov rcx, [rdx+8]; add rcx, [rsi+8]
    "4881f900ca9a3b 7c0a"  # cmp rcx, 1e9; jl store
    "4881e900ca9a3b 48ff06"  # sub rcx, 1e9; inc qword [rsi]
    "48894e08 c3"  # store: mov [rsi+8], rcx; return: ret
    # gettimeofday(rdi: result)
    "4885ff 741a"  # test rdi, rdi; jz return
    "4889fe 31ff e8a7ffffff"  # mov rsi, rdi; xor edi, edi; call clock_gettime
    "8b4608 31d2 b9e8030000 f7f1 48894608"  # divide [rsi+8] by 1000
    "31c0 c3"  # return: xor eax, eax; ret
    # time(rdi: result)
    "57 4883ec10"  # push rdi; sub rsp, 16
    "4889e6 31ff e885ffffff"  # mov rsi, rsp; xor edi, edi; call clock_gettime
    "58 59 5f"  # pop rax; pop rcx; pop rdi
    "4885ff 7403 488907 c3"  # test rdi, rdi; jz return; mov [rdi], rax; return: ret
)
_FUNCTIONS: Final = {"clock_gettime": 0x00, "gettimeofday": 0x4A, "time": 0x6C}
# After the code come two offsets, the byte that selects one of them, and the mask of clocks.
_OFFSETS, _SELECTOR, _MASK, _SIZE = 152, 184, 188, 192
_TIMESPEC: Final = struct.Struct("<qq")
_JUMP: Final = struct.Struct("<Bi")
_JMP: Final = 0xE9


class _Layout(NamedTuple):
    """Positions from the start of the vDSO, which is the same in every 64-bit process."""

    header: bytes
    stub: int
    functions: dict[str, int]


def _mapping(pid: int | str) -> range:
    for line in Path(f"/proc/{pid}/maps").read_bytes().splitlines():
        if line.endswith(b" [vdso]"):
            return range(*(int(address, 16) for address in line.split()[0].split(b"-")))
    raise ProcessLookupError("the process has no vDSO")


@cache
def _layout() -> _Layout:
    mapping, library = _mapping("self"), ctypes.CDLL("linux-vdso.so.1")
    image = ctypes.string_at(mapping.start, len(mapping))
    (first_segment,) = struct.unpack_from("<Q", image, 32)
    (loaded_size,) = struct.unpack_from("<Q", image, first_segment + 32)
    if loaded_size > len(image) - _SIZE:
        raise OSError("this kernel's vDSO has no room")
    functions = {
        name: (ctypes.cast(library[f"__vdso_{name}"], ctypes.c_void_p).value or 0) - mapping.start
        for name in _FUNCTIONS
    }
    return _Layout(image[:64], len(image) - _SIZE, functions)


def shifting_obstacle() -> str:
    """Return why this machine cannot shift the clocks of a process; "" if it may."""
    if (sys.platform, platform.machine()) != ("linux", "x86_64"):
        return "it needs Linux on x86-64"
    try:
        _layout()
    except (OSError, AttributeError) as error:
        return f"the vDSO cannot be used: {error}"
    return ""


def can_shift_now(pid: int) -> bool:
    """Check that no thread of a process runs, or has stopped inside the vDSO. Raises OSError."""
    mapping = _mapping(pid)
    counters = (
        path.read_bytes().split()[-1] for path in Path(f"/proc/{pid}").glob("task/*/syscall")
    )
    return all(word != b"running" and int(word, 16) not in mapping for word in counters)


class ShiftedClocks:
    """The ``clocks`` of a process, which must be stopped while this is created.

    Its forks inherit the offset of that moment, and ``exec`` removes it. Raises OSError.
    """

    def __init__(self, pid: int, clocks: tuple[int, ...]) -> None:
        self._memory = os.open(f"/proc/{pid}/mem", os.O_RDWR)
        self._selected = 0
        try:
            layout, start = _layout(), _mapping(pid).start
            if self.read(start, len(layout.header)) != layout.header:
                raise OSError("the process is not a 64-bit one")
            self._stub = start + layout.stub
            mask = struct.pack("<I", sum(1 << clock for clock in clocks))
            os.pwrite(self._memory, _STUB.ljust(_MASK, b"\0") + mask, self._stub)
            for name, entry in layout.functions.items():
                distance = layout.stub + _FUNCTIONS[name] - entry - _JUMP.size
                os.pwrite(self._memory, _JUMP.pack(_JMP, distance), start + entry)
        except OSError:
            self.close()
            raise

    def shift(self, offset_s: float) -> None:
        """Put the clocks this far ahead of the machine's.

        The unused offset is written first and then selected, so no reader sees half of an update.
        """
        self._selected ^= _TIMESPEC.size
        offset = _TIMESPEC.pack(*divmod(round(offset_s * 1e9), 10**9))
        os.pwrite(self._memory, offset, self._stub + _OFFSETS + self._selected)
        os.pwrite(self._memory, bytes([self._selected]), self._stub + _SELECTOR)

    def read(self, address: int, size: int) -> bytes:
        """Read the memory of the process."""
        return os.pread(self._memory, size, address)

    def is_current(self) -> bool:
        """Check that the process has neither exited nor executed another program."""
        return bool(self.read(self._stub, 1))

    def close(self) -> None:
        """Leave the clocks as they are."""
        os.close(self._memory)
