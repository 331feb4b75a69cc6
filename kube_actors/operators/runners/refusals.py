"""Counts the connections that a process fails to make, if it has a network namespace of its own."""

import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import anyio

from kube_actors.serialization import InputError, read_text

_PERIOD_S = 1.0
_COUNTERS = ("AttemptFails", "OutNoRoutes")


async def watch_refusals(pid: int, refused: Callable[[str], None]) -> None:
    """Call ``refused`` whenever the kernel has counted more failures, until cancelled."""
    known = 0
    while True:
        await anyio.sleep(_PERIOD_S)
        with suppress(OSError, InputError):
            before, known = known, _failures(pid)
            if known > before:
                refused("a server outside the API")


def _failures(pid: int) -> int:
    if os.path.samefile(f"/proc/{pid}/ns/net", "/proc/self/ns/net"):
        return 0  # These counters are the whole machine's.
    # A line of names is followed by a line of their values.
    lines = read_text(Path(f"/proc/{pid}/net/snmp")).splitlines()
    names, values = (" ".join(lines[first::2]).split() for first in (0, 1))
    return sum(int(value) for name, value in zip(names, values, strict=False) if name in _COUNTERS)
