"""The descriptors of this process, on Linux and macOS."""

import os
import stat
from contextlib import suppress


def descriptor_types() -> list[str]:
    """Return the type of each, as ``ls -l`` shows it: ``s`` is a socket, and ``p`` a pipe."""
    found = []
    for name in os.listdir("/dev/fd"):
        with suppress(OSError):  # One was that of the listing.
            found.append(stat.filemode(os.fstat(int(name)).st_mode)[0])
    return sorted(found)
