"""Counts the failed connections of a process that has its own network namespace."""

import math
import os
from collections.abc import Callable, Collection
from contextlib import suppress
from itertools import count
from pathlib import Path

import anyio

from kube_actors.node.runtimes.process import group_members
from kube_actors.serialization import InputError, read_text

A_POD = "a pod or Service"
"""The target of a failed connection inside the network of real pods, which is no missing server."""
_PERIOD_S = 1.0
_REFUSED, _NO_ROUTE = "AttemptFails", "OutNoRoutes"


async def watch_refusals(group: int, refused: Callable[[str], None], is_joined: bool) -> None:
    """Call ``refused`` whenever the kernel counts another failed connection of a process group.

    With ``is_joined``, the group shares the pods' network: the counters do not start at zero, and
    only ``A_POD`` can refuse.
    """
    outside = "a server outside the API"
    counters = {outside: [_NO_ROUTE]}
    counters.setdefault(A_POD if is_joined else outside, []).append(_REFUSED)
    failures = dict.fromkeys(counters, math.inf if is_joined else 0)
    pid = None
    for attempt in count():
        await anyio.sleep(_PERIOD_S)
        # The search reads all of /proc and may never succeed, so it runs only at powers of two.
        if pid is None and attempt.bit_count() <= 1:
            pid = _isolated_member(group)
        for target, previous in failures.items():
            with suppress(InputError):
                failures[target] = _failures(pid, counters[target]) if pid else previous
                if failures[target] > previous:
                    refused(target)


def _isolated_member(group: int) -> int | None:
    """Return the PID of a member of a process group that is in a private network namespace.

    The group's leader may not be such a member, as it may be a tracer.
    """
    for pid in sorted(group_members(group)):
        with suppress(OSError):
            if not os.path.samefile(f"/proc/{pid}/ns/net", "/proc/self/ns/net"):
                return pid
    return None


def _failures(pid: int, counters: Collection[str]) -> int:
    # A line of names is followed by a line of their values.
    lines = read_text(Path(f"/proc/{pid}/net/snmp")).splitlines()
    names, values = (" ".join(lines[first::2]).split() for first in (0, 1))
    return sum(int(value) for name, value in zip(names, values, strict=False) if name in counters)
