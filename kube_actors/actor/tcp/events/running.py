"""Selection of the ``Events`` backend; the only module in ``events`` that knows both."""

import sniffio
from anyio.abc import TaskGroup

from kube_actors.actor.tcp.events.asyncio_events import AsyncioEvents
from kube_actors.actor.tcp.events.events import Events


def running_events(tasks: TaskGroup) -> Events:
    """Return the ``Events`` for the running loop; on trio its tasks run in ``tasks``."""
    if sniffio.current_async_library() == "trio":
        # Only a process that runs on trio pays for its import.
        from kube_actors.actor.tcp.events.trio_events import TrioEvents

        return TrioEvents(tasks)
    return AsyncioEvents(tasks)
