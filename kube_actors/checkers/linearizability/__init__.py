"""A linearizability checker for histories of concurrent operations.

``check(events, model)`` checks a history and ``explain(judgement, model)`` describes the result.
``read_history(text)`` reads Jepsen's EDN or log, or JSON lines; ``read_value(text)`` reads one EDN
value. The package imports nothing of Kubernetes and can be used alone.
"""

from kube_actors.checkers.linearizability.assertion import assert_linearizable
from kube_actors.checkers.linearizability.checker import (
    Judgement,
    Linearizability,
    check,
    check_operations,
)
from kube_actors.checkers.linearizability.edn import EdnError, read_value
from kube_actors.checkers.linearizability.explanation import explain
from kube_actors.checkers.linearizability.generated import linearizable_history, with_altered_read
from kube_actors.checkers.linearizability.growing import AppendList, GrowingSet
from kube_actors.checkers.linearizability.history import Event, HistoryError, Operation, operations
from kube_actors.checkers.linearizability.lock import Lock
from kube_actors.checkers.linearizability.models import REFUSED, IllTyped, Model
from kube_actors.checkers.linearizability.reading import read_history
from kube_actors.checkers.linearizability.registers import CasRegister, KeyValue, Register
from kube_actors.checkers.linearizability.serializable import Replay, RevisionRead, RevisionWrite
from kube_actors.checkers.linearizability.shrink import BadPart

__all__ = [
    "MODELS",
    "REFUSED",
    "AppendList",
    "BadPart",
    "CasRegister",
    "EdnError",
    "Event",
    "GrowingSet",
    "HistoryError",
    "IllTyped",
    "Judgement",
    "KeyValue",
    "Lock",
    "Model",
    "Operation",
    "Register",
    "Replay",
    "RevisionRead",
    "RevisionWrite",
    "Linearizability",
    "assert_linearizable",
    "check",
    "check_operations",
    "explain",
    "linearizable_history",
    "operations",
    "read_history",
    "read_value",
    "with_altered_read",
]

MODELS: dict[str, Model] = {
    model.name: model
    for model in (Register(), CasRegister(), KeyValue(), GrowingSet(), AppendList(), Lock())
}
"""Every model by its name."""
