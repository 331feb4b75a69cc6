"""Selects the asyncio or the trio implementation of socket readiness callbacks."""

import sniffio
from anyio.abc import TaskGroup

from kube_actors.actor.tcp.events.asyncio_events import AsyncioEvents
from kube_actors.actor.tcp.events.events import Events


def running_events(tasks: TaskGroup) -> Events:
    """Return the socket callback implementation for the running loop, asyncio or trio.

    Any tasks that it needs run in the task group ``tasks``.
    """
    if sniffio.current_async_library() == "trio":
        # Only a process that runs on trio pays for its import.
        from kube_actors.actor.tcp.events.trio_events import TrioEvents

        return TrioEvents(tasks)
    return AsyncioEvents(tasks)
