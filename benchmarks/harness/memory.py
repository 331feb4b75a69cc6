"""How much memory this process holds, as the kernel counts it."""

import gc
from pathlib import Path

MB = 1_000_000
_STATUS = Path("/proc/self/status")


def held_bytes() -> int:
    """Return what is resident now."""
    return _figure("VmRSS")


def peak_bytes() -> int:
    """Return the most that was resident since ``forget_peak``."""
    return _figure("VmHWM")


def forget_peak() -> None:
    """Collect what is garbage and let the peak begin here."""
    gc.collect()
    Path("/proc/self/clear_refs").write_text("5")


def _figure(name: str) -> int:
    for line in _STATUS.read_text().splitlines():
        if line.startswith(name + ":"):
            return int(line.split()[1]) * 1024
    raise LookupError(name)
