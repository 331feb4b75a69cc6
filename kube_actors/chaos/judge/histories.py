"""Checks the consistency of operation histories, from the ``--client`` file or logged by pods."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any, Final

from attrs import evolve

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.exemptions import DUPLICATE_DELIVERY, UNKNOWN_OUTCOME
from kube_actors.chaos.judge.findings import (
    HistoryAudit,
    Lack,
    Observations,
    RunFinding,
    Untested,
    WrongHistory,
)
from kube_actors.chaos.plan import Plan, checker_class, is_class
from kube_actors.chaos.record import Operation, OperationHistory, Record
from kube_actors.checkers import consistency, linearizability
from kube_actors.checkers.consistency import Anomaly, Call
from kube_actors.checkers.linearizability import MODELS, HistoryError, Linearizability
from kube_actors.consensus import LabError
from kube_actors.workloads import Mix, Undecided, run_checker

INVALID_HISTORY: Final = "consistency"
UNKNOWN_HISTORY: Final = "unchecked-history"
_SUCCESSES_MIN: Final = 20
_SUCCESS_SHARE_MIN: Final = 0.02
_OVERLAPS_MIN: Final = 10
_EXCUSED_MAX: Final = 2
"""How many lost queue elements may be blamed on dequeues with an unknown outcome.

One dequeue may be hit by the faults, and one of the final dequeues may use a dead connection.
"""
_OTHER_MODELS: Final = {"generate": "unique-ids", "enqueue": "queue"}
"""The model to use if a history that pods logged has one of these functions."""
_TOO_HARD: Final = "the checker could not decide: too many operations have an unknown outcome"
_NOT_DRAINED: Final = "the final dequeues never found the queue empty, so elements may be missing"


def calls_of(history: OperationHistory) -> list[Call]:
    """Convert a history to the consistency checker's ``Call`` objects.

    Operations that earlier runs made on the same application come first.
    """

    def call(each: Operation, when: str) -> Call:
        member = f" at {each.member.rpartition('/')[2]}" if each.member else ""
        return Call(
            each.client,
            each.function,
            _frozen(each.value),
            each.key,
            each.invoked,
            f"{when}, client {each.client}{member}",
            each.outcome,
            _frozen(each.result),
            each.returned or math.inf,
            each.final,
            each.began_s,
            each.ended_s,
        )

    return [
        *(call(each, "in an earlier run") for each in history.earlier),
        *(call(each, f"{each.began_s:.3f} s") for each in history.operations),
    ]


def _frozen(value: Any) -> Any:
    """Convert nested lists to tuples, since saving a record as JSON turns its tuples into lists."""
    return tuple(map(_frozen, value)) if isinstance(value, list | tuple) else value


def _find_anomaly(model: str, calls: Sequence[Call]) -> Anomaly | None:
    """Check ``calls`` against the consistency model ``model``, and return any anomaly.

    Raises Undecided if the checker cannot decide, or ValueError if a user's checker fails.
    """
    try:
        return run_checker(checker_class(model)(Mix()), calls)
    except Undecided:
        raise
    except (LabError, HistoryError) as error:
        raise ValueError(f"--model {model}: {error}") from None


def final_reads_left_s(settle_s: float, history: OperationHistory) -> float:
    """Return for how much longer to repeat the reads that check the data after the faults.

    Returns 0 once the result of those reads is conclusive.
    """
    if _missing_final_reads(history):
        return math.inf
    calls = calls_of(history)
    is_drained = history.model != "queue" or consistency.audit_queue(calls).is_drained
    with suppress(Undecided):
        if is_drained and not _may_settle(history.model, calls):
            return 0
        final = [each for each in history.operations if each.final]
        reads = {_request(each) for each in final}
        others = (each for each in history.operations if _request(each) not in reads)
        since_s = max((each.ended_s for each in others), default=final[0].began_s)
        return max(since_s + settle_s - final[0].began_s, 0)
    return 0


def _may_settle(model: str, calls: Sequence[Call]) -> bool:
    """Check whether only the final reads show an anomaly, which a later read may then resolve."""
    if not _find_anomaly(model, calls):
        return False
    return not _find_anomaly(model, [evolve(call, final=False) for call in calls])


def _request(operation: Operation) -> tuple[str, int, str]:
    return operation.function, operation.key, repr(operation.value)


def _missing_final_reads(history: OperationHistory) -> int:
    final = (each for each in history.operations if each.final and each.outcome == "ok")
    return max(history.final_reads - len({(each.member, _request(each)) for each in final}), 0)


def judge_operations(record: Record) -> tuple[HistoryAudit | None, Observations]:
    """Check the client operations of a run for consistency, and return the findings.

    A history that the checker cannot decide is a finding too.
    """
    history = record.operations
    if history is None or not history.operations:
        return None, []
    calls, outcomes = calls_of(history), Counter(each.outcome for each in history.operations)
    overlapping = _count_overlapping(history.operations)
    anomaly, doubt = None, _doubt(history, overlapping)
    try:
        anomaly = _find_anomaly(history.model, calls)
    except Undecided:
        doubt = _TOO_HARD
    found: Observations = []
    duplicates = 0
    if history.model == "queue":
        queue = consistency.audit_queue(calls)
        duplicates = len(queue.duplicated)
        found += [Exempted(DUPLICATE_DELIVERY, history.subject)] if duplicates else []
        if len(queue.excused) > (_EXCUSED_MAX if record.injections else 0):
            doubt = doubt or _describe_excused(history, len(queue.excused))
        elif queue.excused:
            found.append(Exempted(UNKNOWN_OUTCOME, history.subject))
        if not queue.is_drained:
            doubt = doubt or _NOT_DRAINED
    counts = outcomes["ok"], outcomes["fail"], outcomes["info"], overlapping
    audit = HistoryAudit(history.model, *counts, anomaly, "" if anomaly else doubt, duplicates)
    if anomaly:
        time_s = max((call.ended_s for call in anomaly.calls), default=record.end_s)
        found.insert(0, RunFinding(INVALID_HISTORY, history.subject, max(time_s, 0), audit))
    elif doubt and not (record.stop or record.lacks_majority):
        found.insert(0, RunFinding(UNKNOWN_HISTORY, history.subject, record.end_s, audit))
    return audit, found


def _describe_excused(history: OperationHistory, count: int) -> str:
    errors = Counter(each.error for each in history.operations if each.function == "dequeue")
    del errors[""]
    reason = max(errors, key=errors.__getitem__, default="did not return")
    return (
        f"{count:,} of the acknowledged elements never came out, "
        "and may have been taken by dequeues "
        f"that {reason}"
    )


def _doubt(history: OperationHistory, overlapping: int) -> str:
    """Return why a history without an anomaly proves nothing, such as too few successes, or ""."""
    operations = history.operations
    successes = Counter(each.function for each in operations if each.outcome == "ok")
    if missing := [name for name in history.functions if not successes[name]]:
        return f"no {missing[0]} succeeded"
    if successes.total() < max(_SUCCESSES_MIN, _SUCCESS_SHARE_MIN * len(operations)):
        return f"only {successes.total():,} of {len(operations):,} operations succeeded"
    if overlapping < _OVERLAPS_MIN:
        return (
            f"only {overlapping} of {len(operations):,} operations overlapped with another, "
            "too few to show an anomaly"
        )
    if unread := _missing_final_reads(history):
        return f"{unread:,} of {history.final_reads:,} final reads never succeeded"
    if history.model.startswith("list-append"):
        steps = [step for each in operations if each.outcome == "ok" for step in each.result]
        if not any(step[0] == "r" and step[2] for step in steps):
            return "no transaction read a non-empty list, so no order could be checked"
    if history.model == "register" and not any(
        each.function == "read" and each.result is not None for each in operations
    ):
        return "no read returned a value"
    return ""


def _count_overlapping(operations: Iterable[Operation]) -> int:
    """Count the answered operations that began while another on the same key was running."""
    running_until: dict[object, int] = {}
    overlapping = 0
    for each in operations:
        if each.outcome == "info":
            continue
        keys = {step[1] for step in each.value} if each.function == "txn" else {each.key}
        overlapping += any(running_until.get(key, 0) > each.invoked for key in keys)
        running_until |= {key: max(running_until.get(key, 0), each.returned) for key in keys}
    return overlapping


def judge_pods_history(plan: Plan, record: Record) -> tuple[str, Observations]:
    """Check the consistency of the operations that the application's pods wrote to their logs.

    Returns the name of the check ("" if the history could not be judged), and the findings and
    exemptions.

    Raises:
        ValueError: The history does not fit the model, or there is none for ``--model``.
    """
    name = "" if plan.workload else plan.model
    if not record.history:
        if name and not record.stop:
            problem = "--model has nothing to check: no pod wrote to $KUBE_ACTORS_HISTORY"
            if plan.client:
                problem += f", and the client file lacks the functions of {name}"
            raise ValueError(problem)
        return "", []
    if name and name not in MODELS:
        return _judge_calls_of_pods(name, record)
    events = linearizability.read_history(record.history)
    other = next((_OTHER_MODELS[e.function] for e in events if e.function in _OTHER_MODELS), "")
    if other and not name:
        return _judge_calls_of_pods(other, record)
    for model in [MODELS[name]] if name else MODELS.values():
        with suppress(*() if name else (HistoryError,)):
            operations = linearizability.operations(events, model)
            break
    else:
        problem = f"the pods' history fits none of {', '.join(MODELS)}"
        raise ValueError(f"{problem}; name a model with --model to see why")
    judgement = linearizability.check_operations(operations, model)
    is_judged = judgement.verdict is not Linearizability.UNDECIDED and any(
        op.known for op in operations
    )
    reads = {event.type for event in events if model.is_read(event.function)}
    if reads and "ok" not in reads and judgement.verdict is not Linearizability.NOT:
        is_judged = False  # Writes alone are linearizable in any system.
    if not is_judged:
        return "", [Untested(Lack.DECISION, model.name)]
    check = f"linearizability ({model.name})"
    if judgement.verdict is Linearizability.LINEARIZABLE:
        return check, []
    detail = WrongHistory(model, judgement)
    return check, [RunFinding("linearizability", model.name, record.end_s, detail)]


def _judge_calls_of_pods(model: str, record: Record) -> tuple[str, Observations]:
    """Check the operations that pods logged against a model other than linearizability."""
    has_transactions = model.startswith("list-append") or is_class(model)
    events = linearizability.read_history(record.history, transactions=has_transactions)
    calls = consistency.pair_events(events)
    outcomes = Counter(call.outcome for call in calls)
    unproven = {call.function for call in calls} - {c.function for c in calls if c.outcome == "ok"}
    anomaly, doubt = None, f"no {min(unproven)} succeeded" if unproven else ""
    if model == "queue" and not consistency.audit_queue(calls).is_drained:
        doubt = doubt or _NOT_DRAINED
    try:
        anomaly = _find_anomaly(model, calls)
    except Undecided:
        doubt = _TOO_HARD
    check = f"{INVALID_HISTORY} ({model})" if anomaly or not doubt else ""
    if not (anomaly or doubt):
        return check, []
    counts = outcomes["ok"], outcomes["fail"], outcomes["info"], 0
    audit = HistoryAudit(model, *counts, anomaly, "" if anomaly else doubt)
    invariant = INVALID_HISTORY if anomaly else UNKNOWN_HISTORY
    return check, [RunFinding(invariant, "the pods' history", record.end_s, audit)]
