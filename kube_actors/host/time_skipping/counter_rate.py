"""Reads the machine's cycle counter, and converts time into cycles."""

import ctypes
import mmap
import time
from collections.abc import Callable
from functools import cached_property
from typing import Final

_READ: Final = bytes.fromhex("0f31 48c1e220 4809d0 c3")  # rdtsc; shl rdx, 32; or rax, rdx; ret
_BASELINE_NS: Final = 20_000_000


class MachineCounter:
    """The CPU's cycle counter. Its rate is measured between construction and the first conversion.

    Raises OSError if this machine allows no executable memory.
    """

    def __init__(self) -> None:
        protection = mmap.PROT_READ | mmap.PROT_WRITE
        self._code = mmap.mmap(-1, mmap.PAGESIZE, mmap.MAP_PRIVATE, protection)
        self._code.write(_READ)
        address = ctypes.addressof(ctypes.c_char.from_buffer(self._code))
        protection = mmap.PROT_READ | mmap.PROT_EXEC
        if ctypes.CDLL(None).mprotect(ctypes.c_void_p(address), len(_READ), protection):
            raise PermissionError(0, "executable memory is forbidden")
        self.read: Callable[[], int] = ctypes.CFUNCTYPE(ctypes.c_uint64)(address)
        self._first = self._sample()

    def cycles(self, duration_ns: int) -> int:
        """Return how many cycles the counter advances in ``duration_ns``."""
        return duration_ns * self._rate >> 32 if duration_ns else 0

    def _sample(self) -> tuple[int, int]:
        """Read the monotonic time and the cycle counter at nearly the same instant; return both.

        Of several attempts, the fastest is used.
        """
        attempts = [(time.monotonic_ns(), self.read(), time.monotonic_ns()) for _ in range(8)]
        before_ns, count, after_ns = min(attempts, key=lambda each: each[2] - each[0])
        return (before_ns + after_ns) // 2, count

    @cached_property
    def _rate(self) -> int:
        """The number of cycles in 2**32 nanoseconds."""
        first_ns, first_count = self._first
        time.sleep(max(0, first_ns + _BASELINE_NS - time.monotonic_ns()) / 1e9)
        now_ns, count = self._sample()
        return (count - first_count << 32) // (now_ns - first_ns)
