"""What of the event loop the actors use: its clock, timers in one heap, and parked tasks.

Each is there for asyncio and for trio under one promise, without a task, scope or event per
message: ``running_library`` chooses between the two. Everything is given the loop's own time, so
virtual time moves it too. Threads are beside it, and what to do where there are none; what keeps
every loop from running, the garbage collector, can be kept short. Nothing here knows what an actor
or a message is.
"""

from kube_actors.actor.loop.clock import Clock, loop_time
from kube_actors.actor.loop.collector import growing, serving, short_collections
from kube_actors.actor.loop.exception_groups import only
from kube_actors.actor.loop.host_clock import HostClock
from kube_actors.actor.loop.resource_exhaustion import (
    MEMORY,
    RESERVE,
    ROOM_BYTES,
    has_room,
    run_aside,
    shortage,
)
from kube_actors.actor.loop.running import running_library
from kube_actors.actor.loop.timers import Timer, Timers
from kube_actors.actor.loop.wait_queue import Library, Slot, WaitQueue

__all__ = [
    "serving",
    "growing",
    "loop_time",
    "Slot",
    "Clock",
    "HostClock",
    "Library",
    "MEMORY",
    "WaitQueue",
    "RESERVE",
    "ROOM_BYTES",
    "Timer",
    "Timers",
    "has_room",
    "only",
    "run_aside",
    "running_library",
    "short_collections",
    "shortage",
]
