"""Memory that was freed goes back to the system, where the C library keeps it and can be asked.

glibc keeps what lies between living blocks for ever. Letting go takes it about half a millisecond
for each MB, and whoever allocates meanwhile waits for it, in whichever thread: so it is asked when
much lies idle, and before it is very much. Where a library has no such call, nothing happens.
"""

import ctypes
from collections.abc import Callable
from functools import cache

IDLE_BYTES = 32 << 20
"""So much may be free and kept: the next writes take it again."""


class _Counts(ctypes.Structure):
    """``struct mallinfo2`` of <malloc.h>; ``fordblks`` is what is free."""

    _fields_ = (
        *((name, ctypes.c_size_t) for name in ("arena", "ordblks", "smblks", "hblks", "hblkhd")),
        *((name, ctypes.c_size_t) for name in ("usmblks", "fsmblks", "uordblks", "fordblks")),
        ("keepcost", ctypes.c_size_t),
    )


@cache
def _library() -> tuple[Callable[[], _Counts], Callable[[int], int]] | None:
    try:
        library = ctypes.CDLL(None)
        count, trim = library.mallinfo2, library.malloc_trim
    except (OSError, AttributeError, TypeError):  # Windows rejects None with a TypeError.
        return None
    count.restype = _Counts
    trim.argtypes = (ctypes.c_size_t,)
    return count, trim


def give_back() -> bool:
    """Return idle memory to the system if there is much; say whether that was asked for."""
    found = _library()
    if found is None:
        return False
    count, trim = found
    if count().fordblks < IDLE_BYTES:
        return False
    trim(0)
    return True
