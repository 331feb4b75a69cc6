"""Socket readiness callbacks for asyncio and trio, avoiding a task switch per message.

On asyncio, the event loop runs callbacks directly. Trio has no callbacks, so one task waits for
each watched socket and another runs deferred callbacks. ``running_events`` selects the backend.
This package is independent of the wire protocol.
"""

from kube_actors.actor.tcp.events.events import CallbackQueue, Events
from kube_actors.actor.tcp.events.read_waiters import ReadWaiter, create_read_waiter
from kube_actors.actor.tcp.events.running import running_events

__all__ = ["CallbackQueue", "Events", "ReadWaiter", "create_read_waiter", "running_events"]
