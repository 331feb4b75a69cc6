"""Detects actor crashes in the supervisors' log."""

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from kube_actors.invariants import Violations
from kube_actors.raft import SafetyViolation
from kube_actors.store import DiskError

EXPECTED = (DiskError,)
ESCALATED = "Escalated"


class CrashMonitor(logging.Handler):
    """``crash``: hears from the supervisors what actors died of, and keeps it off the screen.

    A member that lost its disk before its group had heard that it had a log finds out by what its
    leader says, and that ends it: ``hurt`` names the members of whom that is expected.
    """

    def __init__(self, violations: Violations, hurt: Callable[[], tuple[int, ...]]) -> None:
        super().__init__()
        self._violations = violations
        self._hurt = hurt

    def emit(self, record: logging.LogRecord) -> None:
        """Take an unexpected exception in a log record for a violation of ``crash``."""
        error = record.exc_info[1] if record.exc_info else None
        if error is None or isinstance(error, EXPECTED) or type(error).__name__ == ESCALATED:
            return
        who = record.getMessage().partition(" ")[0].rstrip(":")
        if isinstance(error, SafetyViolation) and who in map("store/{}".format, self._hurt()):
            return
        self._violations.report("crash", f"{record.getMessage()} ({describe_exception(error)})")

    @contextmanager
    def listening(self) -> Iterator[None]:
        """Capture the library's log inside the block, and keep it from other handlers."""
        logger = logging.getLogger("kube_actors")
        before = logger.propagate
        logger.addHandler(self)
        logger.propagate = False
        try:
            yield
        finally:
            logger.removeHandler(self)
            logger.propagate = before


def describe_exception(error: BaseException) -> str:
    """Describe an exception and the innermost frame of its traceback."""
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    trace: Any = error.__traceback__
    while trace is not None and trace.tb_next is not None:
        trace = trace.tb_next
    where = ""
    if trace is not None:
        code = trace.tb_frame.f_code
        file = code.co_filename.rpartition("kube_actors/")[2]
        where = f" at {file}:{trace.tb_lineno} in {code.co_name}"
    return f"{type(error).__name__}: {error}{where}"
