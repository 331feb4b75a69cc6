"""Finds which library's event loop runs: the one place of ``loop`` that knows both."""

import sniffio

from kube_actors.actor.loop.asyncio_wait_queue import AsyncioLibrary
from kube_actors.actor.loop.wait_queue import Library


def running_library() -> Library:
    """Find the library of the running event loop; AsyncLibraryNotFoundError when none runs."""
    if sniffio.current_async_library() == "trio":
        # Only a process that runs on trio pays for its import.
        from kube_actors.actor.loop.trio_wait_queue import TrioLibrary

        return TrioLibrary()
    return AsyncioLibrary()
