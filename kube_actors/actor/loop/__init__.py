"""Event loop primitives for actors: clocks, a timer heap and wait queues.

Each has one interface for asyncio and trio, and needs no task, cancel scope or event per message;
``running_library`` selects the backend. Everything uses the loop's own time, so virtual time
applies. The package also offloads work to threads (with a fallback when none can start),
shortens garbage collector pauses, and watches helper processes. It knows nothing about actors or
messages.
"""

from kube_actors.actor.loop.clock import Clock, loop_time
from kube_actors.actor.loop.collector import growing, serving, short_collections
from kube_actors.actor.loop.exception_groups import unwrap_single
from kube_actors.actor.loop.helper_watch import (
    HelperWatch,
    check_helpers,
    helper_ended,
    watch_helper,
)
from kube_actors.actor.loop.host_clock import STEP_MIN_S, HostClock
from kube_actors.actor.loop.resource_exhaustion import (
    MEMORY,
    RESERVE,
    ROOM_BYTES,
    has_room,
    shortage,
)
from kube_actors.actor.loop.running import running_library
from kube_actors.actor.loop.threads import run_in_thread, run_in_thread_or_inline
from kube_actors.actor.loop.time_slice import TimeSlice, work_takes_time
from kube_actors.actor.loop.timers import Timer, Timers
from kube_actors.actor.loop.wait_queue import Library, Slot, WaitQueue

__all__ = [
    "HelperWatch",
    "check_helpers",
    "helper_ended",
    "watch_helper",
    "MEMORY",
    "RESERVE",
    "ROOM_BYTES",
    "STEP_MIN_S",
    "Clock",
    "HostClock",
    "Library",
    "Slot",
    "TimeSlice",
    "Timer",
    "Timers",
    "WaitQueue",
    "growing",
    "has_room",
    "loop_time",
    "run_in_thread",
    "run_in_thread_or_inline",
    "running_library",
    "serving",
    "short_collections",
    "shortage",
    "unwrap_single",
    "work_takes_time",
]
