"""The machine code that adds the skipped time to a read of the cycle counter."""

import ctypes
import mmap
import struct
import time
from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Final

from kube_actors.host.time_skipping.counter_reads import Window
from kube_actors.host.time_skipping.instructions import JUMP_SIZE, READS_COUNTER, branch

_READ: Final = bytes.fromhex("0f31 48c1e220 4809d0 c3")  # rdtsc; shl rdx, 32; or rax, rdx; ret
_CONSTANT: Final = struct.Struct("<Q").pack
_BELOW_RED_ZONE, _BACK = bytes.fromhex("488d642480"), bytes.fromhex("488da42480000000")
_JMP, _CALL, _TRAP = b"\xe9", b"\xe8", b"\xcc"
_BASELINE_NS: Final = 20_000_000


class Frequency:
    """Measures the counter against the machine's clock, from now until the first use."""

    def __init__(self) -> None:
        self._code = mmap.mmap(-1, mmap.PAGESIZE, mmap.MAP_PRIVATE)
        self._code.write(_READ)
        address = ctypes.addressof(ctypes.c_char.from_buffer(self._code))
        protection = mmap.PROT_READ | mmap.PROT_EXEC
        is_refused = ctypes.CDLL(None).mprotect(ctypes.c_void_p(address), len(_READ), protection)
        self._read: Callable[[], int] = ctypes.CFUNCTYPE(ctypes.c_uint64)(address)
        self._first = None if is_refused else self._sample()

    def _sample(self) -> tuple[int, int]:
        """Return a time and the count at that time, from the quickest of some attempts."""
        attempts = [(time.monotonic_ns(), self._read(), time.monotonic_ns()) for _ in range(8)]
        before_ns, count, after_ns = min(attempts, key=lambda each: each[2] - each[0])
        return (before_ns + after_ns) // 2, count

    @cached_property
    def scaled(self) -> int:
        """The cycles in 2**32 nanoseconds. Raises OSError."""
        if not self._first:
            raise PermissionError("this machine allows no executable memory")
        first_ns, first_count = self._first
        time.sleep(max(0, first_ns + _BASELINE_NS - time.monotonic_ns()) / 1e9)
        now_ns, count = self._sample()
        return (count - first_count << 32) // (now_ns - first_ns)


def adder(skipped_at: int, skipped_ns: int, frequency: int) -> bytes:
    """Return a function that adds to EDX:EAX what is skipped from now on, and changes no more.

    ``skipped_at`` is where the process has the skipped time, which is ``skipped_ns`` now.
    """
    return b"".join(
        (
            bytes.fromhex("9c 51 48c1e220 488d0c10"),  # pushf; push rcx; rcx = edx:eax
            b"\x48\xa1" + _CONSTANT(skipped_at),  # mov rax, [skipped_at]
            b"\x48\xba" + _CONSTANT(skipped_ns) + bytes.fromhex("4829d0"),  # rax -= skipped_ns
            b"\x48\xba" + _CONSTANT(frequency) + bytes.fromhex("48f7e2"),  # rdx:rax *= frequency
            bytes.fromhex("480facd020 4801c8"),  # shrd rax, rdx, 32; add rax, rcx
            bytes.fromhex("4889c2 48c1ea20 89c0 59 9d c3"),  # edx:eax = rax; pop rcx; popf; ret
        )
    )


def detours(windows: Sequence[Window], function: bytes, start: int) -> tuple[bytes, list[bytes]]:
    """Return the code for position ``start``, and the jump to it that replaces each window.

    It runs the window's instructions, and ``function`` after each read. Raises OverflowError.
    """
    code, jumps = bytearray(function), []
    for window in windows:
        jump = branch(_JMP, window[0].start, start + len(code))
        jumps.append(jump + _TRAP * (window[-1].end - window[0].start - JUMP_SIZE))
        for instruction in window:
            code += instruction.moved(start + len(code))
            if instruction.code in READS_COUNTER:
                code += _BELOW_RED_ZONE
                code += branch(_CALL, start + len(code), start) + _BACK
        code += branch(_JMP, start + len(code), window[-1].end)
    return bytes(code), jumps
