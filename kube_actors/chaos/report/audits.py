"""Formats a checker's result for a history of client operations. Pure."""

import zlib
from collections.abc import Iterator, Sequence
from typing import Final

from kube_actors.chaos.judge.findings import HistoryAudit
from kube_actors.chaos.judge.histories import calls_of
from kube_actors.chaos.record import OperationHistory
from kube_actors.checkers.consistency import LEVELS, Anomaly, write_history

_LONG_HOLD_S: Final = 1.0


def describe_audit(audit: HistoryAudit) -> str:
    """Describe the consistency anomaly in a run's operations, or why they prove nothing."""
    if (anomaly := audit.anomaly) is None:
        return (
            f"the history of operations could not be checked against {audit.model}: {audit.doubt}"
        )
    text = f"{anomaly.name}: {anomaly.text}"
    if audit.model.startswith("list-append") and anomaly.name != "lost-append":
        level = audit.model.partition("/")[2] or LEVELS[-1]
        text = f"{anomaly.name}, which {level} forbids: {anomaly.text}"
    elif anomaly.name == "linearizability":
        text = anomaly.text
    return "\n".join((text, *_advice(anomaly)))


def _advice(anomaly: Anomaly) -> Iterator[str]:
    grants = [call.ended_s for call in anomaly.calls if call.function == "acquire"]
    held_s = max(grants, default=0) - min(grants, default=0)
    if anomaly.name == "mutual-exclusion" and held_s >= _LONG_HOLD_S:
        yield (
            f"The first holder had kept the lock for {held_s:.0f} s. The lock may have "
            "expired, ended with its session, or been lost in a crash or a failover, "
            "without the holder knowing."
        )


def summarize_operations(audits: Sequence[HistoryAudit]) -> str:
    """Return one line that counts the client operations of several runs, by outcome."""
    text = (
        f"operations ({audits[0].model}): {sum(audit.ok for audit in audits):,} succeeded, "
        f"{sum(audit.failed for audit in audits):,} had no effect and "
        f"{sum(audit.unknown for audit in audits):,} an unknown outcome; "
        f"{sum(audit.overlapping for audit in audits):,} overlapped with another on its key"
    )
    if duplicates := sum(audit.duplicates for audit in audits):
        text += f"; {duplicates:,} of the elements were delivered more than once"
    return text


def compressed_history(history: OperationHistory | None) -> bytes:
    """Return a history as Jepsen's EDN, in a form that is small enough to keep for each run."""
    return zlib.compress(write_history(calls_of(history)).encode()) if history else b""
