"""The linearizability check as an assertion for tests."""

from kube_actors.checkers.linearizability.checker import (
    Judgement,
    Linearizability,
    check_operations,
)
from kube_actors.checkers.linearizability.explanation import explain
from kube_actors.checkers.linearizability.history import HistoryError, operations
from kube_actors.checkers.linearizability.models import Model
from kube_actors.checkers.linearizability.reading import read_history


def assert_linearizable(history: str, model: Model, *, steps_max: int = 5_000_000) -> Judgement:
    """Check the text of a history against a model, such as ``Register()``; return the judgement.

    Raises:
        AssertionError: The history is not linearizable, or ``steps_max`` did not suffice to tell.
        HistoryError: The text is not a history, or none of its operations completed.
        TypeError: ``model`` is a name or a class.
    """
    if isinstance(model, str | type):
        raise TypeError(f"expected a model such as Register() or MODELS['set'], got {model!r}")
    paired = operations(read_history(history), model)
    if not any(operation.known for operation in paired):
        raise HistoryError("line 1", "no operation completed with ok, so there is nothing to check")
    judgement = check_operations(paired, model, steps_max=steps_max)
    if judgement.verdict is not Linearizability.LINEARIZABLE:
        raise AssertionError(explain(judgement, model))
    return judgement
