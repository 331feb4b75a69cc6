"""Describes the result of a check for a human reader."""

import textwrap

from attrs import evolve

from kube_actors.checkers.linearizability.checker import Judgement, Linearizability
from kube_actors.checkers.linearizability.history import Operation
from kube_actors.checkers.linearizability.models import Model, format_value
from kube_actors.checkers.linearizability.shrink import BadPart
from kube_actors.serialization import printable

WIDTH = 48
UNKNOWN_DRAWN = 8
CUT = 60
SHOWN_MAX = 100
"""The most operations shown. Of a longer part, those just before the violation are kept."""


def explain(judgement: Judgement, model: Model, *, names_processes: bool = True) -> str:
    """Format the verdict and, for a non-linearizable history, its smallest bad part.

    Without ``names_processes``, an operation is identified by its ``where`` alone.
    """
    summary = f"{judgement.operations} operations"
    if judgement.keys > 1:
        summary += f" on {judgement.keys} keys"
    if judgement.verdict is Linearizability.LINEARIZABLE:
        return f"linearizable: {summary}, as {_with_article(model.name)}"
    if judgement.verdict is Linearizability.UNDECIDED:
        keys = ", ".join(format_value(key) for key in judgement.undecided[:5] if key is not None)
        key_note = f" (undecided: key {keys})" if keys else ""
        return printable(
            f"unknown: {summary}, {judgement.steps} configurations looked at{key_note}"
        )
    lines = [f"NOT linearizable: {summary}, as {_with_article(model.name)}"]
    if judgement.bad is not None:
        lines += _explain_bad(judgement.bad, model, names_processes)
    return "\n".join(map(printable, lines))


def _with_article(name: str) -> str:
    return f"an {name}" if name[0] in "aeiou" else f"a {name}"


def _explain_bad(bad: BadPart, model: Model, names_processes: bool) -> list[str]:
    """Return the lines that explain the smallest non-linearizable part of a history.

    They show its timeline, its longest valid order, and the operations that cannot come next.
    """
    key = bad.operations[0].key
    key_note = "" if key is None else f" of key {format_value(key)}"
    known = tuple(operation for operation in bad.operations if operation.known)
    unknown = [operation for operation in bad.operations if not operation.known]
    lists_unknown = len(unknown) > UNKNOWN_DRAWN
    count = len(known) if lists_unknown else len(bad.operations)
    subject = f"these {count} operations{key_note} are"
    if count == 1:
        subject = f"this one operation{key_note} is"
    caveat = "" if bad.smallest else " (perhaps not the fewest: the search for them was cut short)"
    lines = ["", f"{subject} enough, whatever else happened before{caveat}:", ""]
    shown = known if lists_unknown else bad.operations
    if len(shown) > SHOWN_MAX:
        end = max((culprit.invoked for culprit in bad.culprits), default=shown[-1].invoked)
        shown = tuple(operation for operation in shown if operation.invoked <= end)[-SHOWN_MAX:]
        lines.append(f"  (only the last {len(shown)} before the violation are shown)")
    if shown:
        lines += _timeline(evolve(bad, operations=shown), model, names_processes)
    if not lists_unknown and any(operation.repeats for operation in unknown):
        lines.append("  (? marks an outcome that is unknown, or that makes no difference)")
    if lists_unknown:
        lines += [
            "",
            "these may have happened any time from then on, often or never; none helps:",
        ]
        texts = (
            f"{_describe(model, operation)} ({operation.where})"
            for operation in unknown[:SHOWN_MAX]
        )
        ellipsis = ", …" if len(unknown) > SHOWN_MAX else ""
        lines += _wrapped("  " + ", ".join(texts) + ellipsis)
    order = "… " if len(bad.placed) > SHOWN_MAX else ""
    order += " · ".join(_describe(model, operation) for operation in bad.placed[-SHOWN_MAX:])
    state = _truncate(model.describe_state(bad.state))
    lines += ["", *_wrapped(f"the longest order that fits: {order or '(none)'}")]
    if not lists_unknown and len({*map(id, bad.placed)}) < len(bad.placed):
        lines.append("(an operation with the outcome ? may count twice, which only helps an order)")
    lines.append(f"then the value is {state},")
    for culprit in bad.culprits:
        place = f"process {culprit.process}, {culprit.where}" if names_processes else culprit.where
        lines.append(f"so that it cannot be: {_truncate(model.describe(culprit))} ({place})")
    lines.append(
        f"in the whole history{key_note}, at most {bad.placed_of_all} of {bad.total} completed "
        "operations can be put in order before that"
    )
    return lines


def _timeline(bad: BadPart, model: Model, names_processes: bool) -> list[str]:
    """Draw one line for each operation, with a bar from its invocation to its return."""
    positions = sorted(
        {operation.invoked for operation in bad.operations}
        | {operation.returned or 0 for operation in bad.operations}
    )
    column = {
        position: index * (WIDTH - 1) // max(1, len(positions) - 1)
        for index, position in enumerate(positions)
    }
    texts = [_truncate(model.describe(operation)) for operation in bad.operations]
    processes = [
        f"process {operation.process}  " if names_processes else "" for operation in bad.operations
    ]
    where_width = max(len(operation.where) for operation in bad.operations)
    text_width = max(map(len, texts))
    process_width = max(map(len, processes))
    lines = []
    for operation, text, client in zip(bad.operations, texts, processes, strict=True):
        mark = "  ✗" if operation in bad.culprits else ""
        lines.append(
            f"  {operation.where:<{where_width}}  {client:<{process_width}}{text:<{text_width}}  "
            f"{_bar(operation, column):<{WIDTH}}{mark}".rstrip()
        )
    return lines


def _bar(operation: Operation, column: dict[int, int]) -> str:
    begin = column[operation.invoked]
    if operation.returned is None:
        return " " * begin + "├" + "┄" * (WIDTH - begin - 2) + "?"
    end = max(begin + 1, column[operation.returned])
    return " " * begin + "├" + "─" * (end - begin - 1) + "┤"


def _wrapped(text: str) -> list[str]:
    return textwrap.wrap(text, width=100, subsequent_indent="  ", break_on_hyphens=False)


def _describe(model: Model, operation: Operation) -> str:
    return _truncate(model.describe(operation).removesuffix(" → ?"))


def _truncate(text: str) -> str:
    text = printable(text)
    return text if len(text) <= CUT else f"{text[: CUT - 1]}…"
