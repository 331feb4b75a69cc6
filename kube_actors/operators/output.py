"""Captures the operator's output during a run, and keeps secrets out of the run's record."""

from collections.abc import Callable
from typing import Any

from attrs import evolve

from kube_actors.operators.record import Record, Remark
from kube_actors.operators.runners import Output


def redact(record: Record, secret: str, replacement: str) -> None:
    """Replace a secret in a record's log, violations and remarks."""
    record.log = record.log.replace(secret, replacement)
    record.violations = {
        name: evolve(violation, text=violation.text.replace(secret, replacement))
        for name, violation in record.violations.items()
    }
    moments = []
    for moment in record.moments:
        if isinstance(moment.what, Remark):
            text = moment.what.text.replace(secret, replacement)
            moment = moment._replace(what=evolve(moment.what, text=text))
        moments.append(moment)
    record.moments = moments


class TimedOutput(Output):
    """Captures the operator's output, and notes when each write came and where in the record."""

    def __init__(self, record: Record) -> None:
        super().__init__()
        self._record = record
        self.clock: Callable[[], float] = lambda: 0.0
        self.writes: list[tuple[int, float, int]] = []

    def write(self, data: Any) -> int:
        """Append ``data``, and note its time."""
        offset = self.tell()
        count = super().write(data)
        if self.tell() > offset:
            self.writes.append((offset, round(self.clock(), 4), len(self._record.moments)))
        return count
