"""The operations of a run's clients, and their check by the workload."""

from bisect import bisect_left
from collections import deque
from collections.abc import Mapping, MappingView, Sequence, Set
from typing import Any, Final

from attrs import define

from kube_actors._base.invariants import Violation
from kube_actors.checkers.linearizability import HistoryError
from kube_actors.consensus import USER_ERRORS, LabError, Request, describe_error
from kube_actors.workloads import Anomaly, Call, LinearizableWorkload, Workload, run_checker

OUTCOMES: Final = {"ok": "ok", "rejected": "fail", "timeout": "info"}


@define
class Operation:
    """One request with its outcome: ``ok``, ``rejected``, ``timeout``, or empty while open.

    ``final`` marks the last round of reads after the faults and the load have ended.
    """

    request: Request
    client: int
    node: int
    invoked_s: float
    returned_s: float | None = None
    outcome: str = ""
    result: Any = None
    final: bool = False


def snapshot(value: Any) -> Any:
    """Copy a reply, which the node may go on changing; lists become tuples, sets frozensets."""
    if value is None or type(value) is int:
        return value
    if isinstance(value, list | deque | MappingView) or type(value) is tuple:
        items: Any = value
        return tuple([item if type(item) is int else snapshot(item) for item in items])
    if isinstance(value, Mapping):
        return {key: snapshot(item) for key, item in value.items()}
    return frozenset(value) if isinstance(value, Set) else value


def check_history(workload: Workload, order: Sequence[Operation]) -> Violation | None:
    """Return the violation in the clients' history, or None.

    If the workload sets ``checks_prefixes``, the violation is that of the shortest failing prefix.

    Args:
        workload: Provides the checker.
        order: Each operation once for its invocation and once more for its outcome.

    Raises:
        LabError: The checker failed, or ran out of steps.
    """
    if not order or not is_violated(workload, order):
        return None
    if workload.checks_prefixes:
        shortest = bisect_left(
            range(len(order)), True, lo=1, key=lambda length: is_violated(workload, order[:length])
        )
        order = order[:shortest]
    try:
        anomaly = run_checker(workload, _calls(order))
    except HistoryError as error:
        name = workload.name if isinstance(workload, LinearizableWorkload) else "validity"
        anomaly = Anomaly(name, f"the reply to the request of {error}")
    if anomaly is None:
        raise LabError(f"{type(workload).__name__} gave two verdicts for the same history")
    return Violation(anomaly.name, anomaly.text, order[-1].returned_s or order[-1].invoked_s)


def is_violated(workload: Workload, order: Sequence[Operation]) -> bool:
    """Return True if the clients' history fails the workload's checker. Raises LabError.

    Unlike ``check_history``, this does not describe the violation.
    """
    try:
        return workload.is_violated(_calls(order))
    except HistoryError:
        return True
    except LabError:
        raise
    except USER_ERRORS as error:
        raise LabError(describe_error(error)) from error


def _calls(order: Sequence[Operation]) -> list[Call]:
    """Convert operations to the checker's calls, with positions in ``order`` as their times.

    A call that timed out stays open, since it may still take effect.
    """
    calls: dict[int, Call] = {}
    for position, operation in enumerate(order):
        request = operation.request
        if (call := calls.get(request.id)) is None:
            function = request.function
            value = (request.expected, request.value) if function == "cas" else request.value
            location = f"{operation.invoked_s:.3f} s at node/{operation.node}"
            calls[request.id] = Call(
                operation.client,
                function,
                value,
                request.key,
                position,
                location,
                final=operation.final,
            )
        elif operation.outcome != "timeout":
            call.outcome = OUTCOMES[operation.outcome]
            call.result = operation.result
            call.returned = position
    return list(calls.values())
