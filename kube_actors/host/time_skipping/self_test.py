"""A process that tries to skip its own idle time, to find out whether this machine allows it."""

import os
import signal
import sys
import time
from contextlib import closing
from typing import Final

from kube_actors.host.time_skipping.processes import Process, SharedClock, read_file
from kube_actors.host.time_skipping.session import Session

_WAIT_S: Final = 1000
_PATIENCE_S: Final = 20


def main() -> None:
    """Test time skipping on a child process that waits for an alarm signal.

    Prints "skipped" if the clock jumped over that wait, and otherwise exits with the reason.
    """
    try:
        os.close(Process(os.getpid(), SharedClock()).borrow(1))
    except OSError as error:
        sys.exit(
            f"it needs pidfd_getfd: Linux 5.6, and in a container SYS_PTRACE ({error.strerror})"
        )
    try:
        read_file("/proc/self/schedstat")
        read_file("/proc/self/timers")
        with closing(Session()):
            signal.alarm(_PATIENCE_S)  # This process's own alarm is on the machine's clock.
            began_s = time.monotonic()
            if not (child := os.fork()):
                signal.alarm(_WAIT_S)
                signal.pause()
            os.waitpid(child, 0)
            is_skipped = time.monotonic() - began_s >= _WAIT_S
    except OSError as error:
        sys.exit(str(error))
    sys.stdout.write("skipped\n" if is_skipped else "")
