"""Makes SIGTERM and SIGHUP stop a campaign as Ctrl-C does, so that it reports and cleans up."""

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from types import FrameType


def termination_signals() -> list[signal.Signals]:
    """Return SIGTERM, and SIGHUP unless the platform lacks it or ``nohup`` has it ignored."""
    if hasattr(signal, "SIGHUP") and signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:
        return [signal.SIGTERM, signal.SIGHUP]
    return [signal.SIGTERM]


@contextmanager
def sigterm_as_interrupt(on_sigterm: Callable[[], None]) -> Iterator[None]:
    """Pass the first SIGTERM or SIGHUP to the workers and to SIGINT's handler; ignore the rest.

    ``timeout`` and systemd send it to a process and to its group, which must count as one request.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    owner, stopping = os.getpid(), set[int]()

    def handle(number: int, frame: FrameType | None) -> None:
        import multiprocessing

        pid, parent = os.getpid(), multiprocessing.parent_process()
        if pid != owner and not (parent and parent.pid == os.getppid()):
            signal.signal(number, signal.SIG_DFL)  # A fork that is no worker has inherited this.
            signal.raise_signal(number)
        if pid in stopping:
            return
        stopping.add(pid)
        on_sigterm()
        for worker in multiprocessing.active_children():
            with suppress(OSError):
                worker.terminate()
        interrupt = signal.getsignal(signal.SIGINT)
        (interrupt if callable(interrupt) else signal.default_int_handler)(signal.SIGINT, frame)

    before = {number: signal.signal(number, handle) for number in termination_signals()}
    # A shell's background job ignores SIGINT, and an event loop then has no orderly way to stop.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        before[signal.SIGINT] = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
