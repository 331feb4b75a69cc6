"""Checks agreement and linearizability after each step, with immutable state."""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from enum import Enum
from typing import Any, Final, cast

from attrs import frozen

from kube_actors._base.invariants import Violation
from kube_actors.checkers.linearizability import (
    CasRegister,
    Event,
    HistoryError,
    Linearizability,
    check,
    explain,
)
from kube_actors.consensus import USER_ERRORS, LabError, Request, Status, describe_error, locate
from kube_actors.lab.untimed.logs import check_comparable
from kube_actors.lab.untimed.process import Output
from kube_actors.lab.untimed.values import show

CHECK_STEPS_MAX: Final = 1_000_000
_REGISTER: Final = CasRegister(strict=True)


class _Gap(Enum):
    """A placeholder for a log entry that was compacted before any node reported it as committed."""

    UNSEEN = 0


@frozen
class Observer:
    """The clients' history and the committed log of a run so far, and its first violation.

    Attributes:
        history: Tuples of ``invoke``, ``ok`` or ``fail``, a request, and the value of the reply.
        committed: The entries that any node has reported as committed, from the first index.
        violation: The first violation.
    """

    history: tuple[tuple[str, Request, Any], ...] = ()
    committed: tuple[Hashable, ...] = ()
    violation: Violation | None = None

    def after(self, node: int, request: Request | None, output: Output) -> "Observer":
        """Return a new observer that has also recorded and checked one step of ``node``.

        ``request`` is the client request that the node handled, or None for any other input.
        """
        history = self.history if request is None else (*self.history, ("invoke", request, None))
        first_outcome = len(history)
        outcomes = [("ok", *reply) for reply in output.replies]
        outcomes += [("fail", request_id, None) for request_id in output.rejections]
        for kind, request_id, value in outcomes:
            occurrences = [sent for _, sent, _ in history if sent.id == request_id]
            if len(occurrences) == 1:  # It was invoked, and has no outcome yet.
                history = (*history, (kind, occurrences[0], value))
        committed, disagreement = _merge_committed(self.committed, node, output.status)
        violation = self.violation
        if violation is None and output.error:
            violation = Violation("exception", output.error)
        violation = violation or disagreement
        # A write that has just succeeded fits at the end of any order, and a rejected read is void.
        harmless = (("ok", "write"), ("fail", "read"))
        keys = {
            completed.key
            for kind, completed, _ in history[first_outcome:]
            if (kind, completed.function) not in harmless
        }
        if violation is None and keys:
            violation = _check_history(history, keys)
        return Observer(history, committed, violation)


def _merge_committed(
    known: tuple[Hashable, ...], node: int, status: Status
) -> tuple[tuple[Hashable, ...], Violation | None]:
    """Merge a node's committed entries with those seen on any node; report the first conflict."""
    start = status.compacted
    log = tuple(status.log[: max(0, status.committed - start)])
    if log == known[start : start + len(log)]:
        return known, None
    merged = [*known, *[_Gap.UNSEEN] * (start + len(log) - len(known))]
    violation = None
    for index, entry in enumerate(log, start):
        if merged[index] is _Gap.UNSEEN:
            merged[index] = entry
        elif violation is None and entry != merged[index]:
            check_comparable(entry, merged[index])
            text = (
                f"node/{node} committed {show(entry)} at index {index + 1}, "
                f"where {show(merged[index])} was committed before"
            )
            violation = Violation("agreement", text)
    return tuple(merged), violation


def _check_history(history: Sequence[tuple[str, Request, Any]], keys: set[int]) -> Violation | None:
    """Check the requests on ``keys`` for linearizability, ignoring rejected requests.

    Returns None if they pass. Raises LabError if the checker runs out of steps.
    """
    rejected = {request.id for kind, request, _ in history if kind == "fail"}
    events = []
    for kind, request, result in history:
        if request.id in rejected or request.key not in keys:
            continue
        value: Any = result if request.function == "read" else request.value
        if request.function == "cas":
            value = (request.expected, request.value)
            kind = "fail" if kind == "ok" and not result else kind
        location = f"request {request.id}"
        events.append(Event(request.id, kind, request.function, value, request.key, location))
    try:
        checked = check(events, _REGISTER, steps_max=CHECK_STEPS_MAX)
    except HistoryError as error:
        return Violation("linearizability", str(error))
    if checked.verdict is Linearizability.UNDECIDED:
        raise LabError("the history is too hard to check: use fewer requests")
    if checked.verdict is Linearizability.NOT:
        return Violation("linearizability", explain(checked, _REGISTER))
    return None


def check_invariants(
    invariants: Iterable[Callable[[Any], str | None]], state: Any
) -> Violation | None:
    """Check the invariants in order, and return the first violation.

    Raises:
        LabError: An invariant raised an exception, or returned something other than a string.
    """
    for invariant in invariants:
        if problem := check_invariant(invariant, state):
            return Violation(invariant.__name__, problem)
    return None


def check_invariant(invariant: Callable[[Any], Any], state: Any) -> str | None:
    """Run a user's invariant on a state; return None if it holds, or else its description.

    Raises LabError if the function raises or returns anything else.
    """
    try:
        problem = invariant(state)
    except USER_ERRORS as error:
        raise LabError(describe_error(error)) from error
    if problem is None or isinstance(problem, str):
        return problem
    raise LabError(
        f"{locate(invariant)} returned {problem!r}; an invariant returns None if it holds, and "
        "otherwise a string that describes the violation"
    )


def check_property(holds: Callable[[Any], object], state: object) -> object:
    """Return the result of a ``sometimes`` or ``eventually`` property on a state.

    Raises:
        LabError: The property returned a value that is truthy only because the user forgot ``all``
            or ``any``.
    """
    result = holds(state)
    if type(result) is bool:
        return result
    has_flags = isinstance(result, list | tuple | set) and {*map(type, result)} == {bool}
    if isinstance(result, Iterator) or (has_flags and not all(cast(Any, result))):
        raise LabError(
            f"{locate(getattr(holds, '__wrapped__', holds))} returned a {type(result).__name__}, "
            "which counts as true whatever it holds; wrap it in all() or any()"
        )
    return result
