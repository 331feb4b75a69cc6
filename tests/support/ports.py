"""Ports for processes that bind them later.

One that the kernel has chosen may be given to anybody meanwhile: these are below its range, and
each worker has its own.
"""

import os
import socket
from itertools import cycle, islice

_EACH = 300
_FIRST = 10_000 + int(os.environ.get("PYTEST_XDIST_WORKER", "gw0")[2:]) % 64 * _EACH
_ports = cycle(range(_FIRST, _FIRST + _EACH))


def free_ports(count: int) -> list[int]:
    """Return ports of the loopback address that nobody uses now."""
    return list(islice(filter(_is_free, _ports), count))


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True
