"""Describes a sequence of steps as a message diagram, in JSON data for the web UI."""

from collections.abc import Sequence
from itertools import pairwise
from typing import Any, Final

from kube_actors.lab.stepper import Moment, parse_step
from kube_actors.lab.stepper_ui.disks import describe_writes

_TEXT_MAX: Final = 300


def describe_diagram(moments: Sequence[Moment]) -> dict[str, Any]:
    """Return a sequence diagram: a column per step, an arrow per message, and the disk writes.

    An arrow's ``sent`` and ``ended`` are step numbers. A message that was sent before the first of
    ``moments`` is drawn as if sent at that first moment. It is shown only if it is delivered or
    dropped within ``moments``.
    """
    columns = []
    arrows = []
    sent = dict.fromkeys(moments[0].state.messages, moments[0].depth)

    def add_arrow(message: Any, fate: str, ended: int | None) -> None:
        ends = {"source": message.source, "target": message.target, "ended": ended, "fate": fate}
        arrows.append({**ends, "sent": sent.pop(message), "text": str(message)[:_TEXT_MAX]})

    for before, moment in pairwise(moments):
        step = parse_step(moment.step)
        state = moment.state
        arguments = step.arguments[1:] if step.node else step.arguments
        label = " ".join(map(str, (step.action, *arguments)))
        label = label.removeprefix("timeout ")
        for message in sent.keys() - state.messages:
            add_arrow(message, "dropped" if step.action == "drop" else "delivered", moment.depth)
            label = message.kind if step.action == "deliver" else "drop"
        for message in state.messages:
            sent.setdefault(message, moment.depth)
        outcomes = state.observer.history[len(before.state.observer.history) :]
        columns.append(
            {
                "depth": moment.depth,
                "node": step.node,
                "label": label[:_TEXT_MAX],
                "text": moment.note[:_TEXT_MAX],
                "replies": [request.id for kind, request, _ in outcomes if kind == "ok"],
                "down": [process.id for process in state.processes if process.node is None],
                "partitioned": bool(state.cut),
                "violates": bool(state.violation and not before.state.violation),
            }
        )
    for message, depth in list(sent.items()):
        if depth > moments[0].depth or not depth:
            add_arrow(message, "in-flight", None)
    disks = describe_writes(moments)
    return {"first": moments[0].depth, "columns": columns, "arrows": arrows, **disks}
