"""Checks the clients' history for linearizability, using the log's order as the witness.

If every response matches the log's order and that order respects real time, the history is
linearizable; this costs one sort. The general checker, which sees no log, is a second opinion.
"""

from bisect import bisect_right
from collections.abc import Container, Sequence

from kube_actors.checkers.linearizability import (
    CasRegister,
    Linearizability,
    check_operations,
    explain,
)
from kube_actors.checkers.linearizability import Operation as CheckedOperation
from kube_actors.selftest.raft.checkers.invariants import Ledger
from kube_actors.selftest.raft.checkers.properties import violated
from kube_actors.selftest.raft.registers import CAS, READ, Operation


def check_history(ledger: Ledger, history: Sequence[Operation]) -> None:
    """Raise InvariantViolation unless the log's order explains every response."""
    ordered: list[tuple[int, int, int, Operation]] = []
    for operation in history:
        position = _position(ledger, operation)
        if position is not None:
            ordered.append((*position, operation.invoked_us, operation))
    ordered.sort(key=lambda item: item[:3])
    latest_us = -1
    latest: Operation | None = None
    for _, _, invoked_us, operation in ordered:
        if operation.outcome == "ok" and operation.returned_us < latest_us:
            raise violated(
                "linearizable history",
                f"{operation!r} was answered at {operation.returned_us} µs, and comes in the log "
                f"after {latest!r}, asked at {latest_us} µs",
            )
        if invoked_us > latest_us:
            latest_us = invoked_us
            latest = operation


def _position(ledger: Ledger, operation: Operation) -> tuple[int, int] | None:
    """Check a request's response, and return where it took effect; None if it did not.

    The position is a log index, then 0 for a write or 1 for a read, which follows that write.
    """
    if operation.kind == READ:
        if operation.outcome != "ok":
            return None
        expected = value_at(ledger, operation.key, operation.position)
        if operation.result != expected:
            raise violated(
                "linearizable history",
                f"{operation!r} saw {operation.result}, at {operation.position} it was {expected}",
            )
        return operation.position, 1
    execution = ledger.executed.get(operation.number)
    if execution is None:
        if operation.outcome == "ok":
            raise violated("acknowledged write", f"{operation!r} is not in the log")
        return None
    if operation.outcome == "fail":
        raise violated("linearizable history", f"{operation!r} failed, and took effect")
    index, result = execution
    if operation.outcome == "ok" and operation.result != result:
        raise violated(
            "linearizable history", f"{operation!r} got {operation.result}, not {result}"
        )
    return index, 0


def value_at(ledger: Ledger, key: int, index: int) -> int:
    """Return what a register held once everything up to ``index`` was applied."""
    versions = ledger.history.get(key, ())
    position = bisect_right(versions, index, key=lambda version: version[0])
    return versions[position - 1][1] if position else 0


def check_linearizable(
    history: Sequence[Operation], executed: Container[int] = (), *, steps_max: int = 200_000
) -> None:
    """Raise InvariantViolation unless the general checker, which sees no log, agrees.

    It first leaves out the timed-out requests that are not in ``executed``, which is much faster:
    an order without them is also one of the whole history.
    A history that is too hard for ``steps_max`` configurations is let pass.
    """
    model = CasRegister()
    effective = [
        operation
        for operation in history
        if operation.outcome == "ok" or operation.number in executed
    ]
    judgement = check_operations(
        to_operations(effective), model, steps_max=steps_max, explain=False
    )
    if judgement.verdict is Linearizability.NOT:
        judgement = check_operations(to_operations(history), model, steps_max=steps_max)
    if judgement.verdict is Linearizability.NOT:
        raise violated("linearizable history", explain(judgement, model))


def to_operations(history: Sequence[Operation]) -> list[CheckedOperation]:
    """Convert requests for the general checker: times become positions, and 0 becomes None."""
    invocation = 0
    completion = 1
    events = [(operation.invoked_us, invocation, index) for index, operation in enumerate(history)]
    events += [
        (operation.returned_us, completion, index)
        for index, operation in enumerate(history)
        if operation.outcome == "ok"
    ]
    positions: dict[tuple[int, int], int] = {}
    for position, (_, event_type, index) in enumerate(sorted(events)):
        positions[index, event_type] = position
    converted = []
    for index, operation in enumerate(history):
        known = operation.outcome == "ok"
        if not known and (operation.kind == READ or operation.outcome == "fail"):
            continue
        argument: object = operation.value
        result: object = operation.result or None
        if operation.kind == CAS:
            argument = (operation.expected or None, operation.value)
            result = bool(operation.result)
        converted.append(
            CheckedOperation(
                operation.client,
                operation.kind,
                None if operation.kind == READ else argument,
                result if known else None,
                positions[index, invocation],
                positions[index, completion] if known else None,
                operation.key,
            )
        )
    return sorted(converted, key=lambda operation: operation.invoked)
