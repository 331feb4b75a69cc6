"""Checkers for histories of sets, counters, identifiers, logs, queues and transactions.

A checker is a pure function from the calls of a history to its first ``Anomaly``, or None. It
reports only what no outcome of the unanswered calls can explain, and raises ``HistoryError`` for a
value of the wrong shape. None of them searches over orders, as the linearizability checker does.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from kube_actors.checkers.consistency.calls import Anomaly, Call, pair_events
from kube_actors.checkers.consistency.convergence import (
    check_broadcast,
    check_counter,
    check_counter_bounds,
    check_set,
    with_final_reads,
)
from kube_actors.checkers.consistency.drawing import describe_call
from kube_actors.checkers.consistency.identifiers import check_unique
from kube_actors.checkers.consistency.list_append import LEVELS, check_list_append
from kube_actors.checkers.consistency.log import check_log
from kube_actors.checkers.consistency.queue import QueueAudit, audit_queue, check_queue
from kube_actors.checkers.consistency.writing import write_history

__all__ = [
    "CHECKERS",
    "CONVERGENT",
    "LEVELS",
    "Anomaly",
    "Call",
    "QueueAudit",
    "audit_queue",
    "describe_call",
    "pair_events",
    "with_final_reads",
    "write_history",
]

CHECKERS: Final[dict[str, Callable[[Sequence[Call]], Anomaly | None]]] = {
    "g-set": check_set,
    "g-counter": check_counter,
    "pn-counter": check_counter,
    "counter": check_counter_bounds,
    "broadcast": check_broadcast,
    "unique-ids": check_unique,
    "log": check_log,
    "queue": check_queue,
    "list-append": check_list_append,
    **{f"list-append/{level}": partial(check_list_append, level=level) for level in LEVELS},
}
"""Every checker by the name of its model."""

CONVERGENT: Final = ("g-set", "g-counter", "pn-counter", "broadcast")
"""The models that need final reads."""
