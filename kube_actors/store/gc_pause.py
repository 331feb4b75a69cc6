"""Pauses the garbage collector during bulk allocation of long-lived objects.

WAL replay creates millions of small objects, none of them garbage or in a cycle. Scanning them
repeatedly would take half the time of a restart. The pause is process-wide and reference-counted,
because several members may recover at once.
"""

import gc
from collections.abc import Iterator
from contextlib import contextmanager
from threading import Lock

_lock = Lock()
_holders = 0
_was_enabled = False


@contextmanager
def gc_disabled() -> Iterator[None]:
    """Disable the garbage collector for a block; the last holder to leave restores it."""
    global _holders, _was_enabled  # noqa: PLW0603
    with _lock:
        if not _holders:
            _was_enabled = gc.isenabled()
            gc.disable()
        _holders += 1
    try:
        yield
    finally:
        with _lock:
            _holders -= 1
            if not _holders and _was_enabled:
                gc.enable()
