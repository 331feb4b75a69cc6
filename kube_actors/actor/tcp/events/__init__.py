"""Socket readiness callbacks for asyncio and trio, avoiding a task switch per message.

On asyncio, the event loop runs callbacks directly. Trio has no callbacks, so one task waits for
each watched socket and another runs deferred callbacks. ``running_events`` selects the backend.
This package is independent of the wire protocol.
"""
