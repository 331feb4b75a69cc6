"""Detects whether asyncio or trio is running, and selects the matching loop primitives."""

import sniffio

from kube_actors.actor.loop.asyncio_wait_queue import AsyncioLibrary
from kube_actors.actor.loop.wait_queue import Library


def running_library() -> Library:
    """Return the running loop's backend; raises AsyncLibraryNotFoundError if none is running."""
    if sniffio.current_async_library() == "trio":
        # Only a process that runs on trio pays for its import.
        from kube_actors.actor.loop.trio_wait_queue import TrioLibrary

        return TrioLibrary()
    return AsyncioLibrary()
