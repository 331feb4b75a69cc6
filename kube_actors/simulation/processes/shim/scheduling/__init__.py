"""The thread scheduler, locks and clocks of virtual time, for guests and for the run's own process.

Threads are real, and run one at a time until they wait. ``THREAD_FUNCTIONS``, ``CLOCK_FUNCTIONS``,
``DATE_METHODS`` and ``lock_methods`` list the replacements, each of which is called as
``simulated(process, real, *args, **kwargs)``. Importing this package installs none of them.
"""

from .clocks import CLOCK_FUNCTIONS, DATE_METHODS
from .coroutines import in_start_order
from .process import Process
from .scheduler import ScheduledThread, Scheduler, never
from .threads import THREAD_FUNCTIONS, lock_methods

__all__ = [
    "CLOCK_FUNCTIONS",
    "DATE_METHODS",
    "in_start_order",
    "lock_methods",
    "never",
    "Process",
    "ScheduledThread",
    "Scheduler",
    "THREAD_FUNCTIONS",
]
