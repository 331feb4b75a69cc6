"""The thread scheduler, locks and clocks of virtual time, for guests and for the run's own process.

Threads are real, and run one at a time until they wait. ``THREAD_FUNCTIONS``, ``CLOCK_FUNCTIONS``,
``DATE_METHODS`` and ``lock_methods`` list the replacements, each of which is called as
``simulated(process, real, *args, **kwargs)``. Importing this package installs none of them.

The run's own process installs them for the length of the run, for the thread that called ``run``
and the threads that it starts. Time comes from the event loop, and each thread runs once between
two iterations of the loop. A guest installs them for good, for every thread, before the program's
first import. Its threads run until all of them wait, and it then asks the run's process for the
time.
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
