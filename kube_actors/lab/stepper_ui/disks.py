"""Tracks the nodes' disk writes through a sequence of steps, as JSON data for the web UI."""

from collections.abc import Sequence
from itertools import pairwise
from typing import Any, Final

from kube_actors.lab.stepper import Moment, parse_step
from kube_actors.lab.untimed import show

_TEXT_MAX: Final = 200
_RECORDS_NAMED: Final = 3


def describe_writes(moments: Sequence[Moment]) -> dict[str, list[dict[str, Any]]]:
    """Return the nodes' disk ``writes`` and the ``losses`` of records during ``moments``.

    Each write has the steps at which it began and ended, and its fate, such as ``lost``. A write
    that is older than the first moment is shown as starting at that moment.
    """
    writes: list[dict[str, Any]] = []
    losses = []
    pending: dict[int, list[dict[str, Any]]] = {}

    def begin(node: int, records: Sequence[object], depth: int) -> None:
        for record in records:
            steps = {"begin": depth, "end": moments[-1].depth}
            writes.append({"node": node, **steps, "fate": "unsynced", "text": _text(record)})
            pending.setdefault(node, []).append(writes[-1])

    def end(node: int, count: int, fate: str, depth: int) -> None:
        for _ in range(count):
            pending[node].pop(0).update(fate=fate, end=depth)

    for process in moments[0].state.processes:
        begin(process.id, [record for record, _ in process.writes], moments[0].depth)
    for before, moment in pairwise(moments):
        depth, step = moment.depth, parse_step(moment.step)
        for old, new in zip(before.state.processes, moment.state.processes, strict=True):
            if len(new.disk) < len(old.disk):
                losses.append(_loss(new.id, depth, old.disk[len(new.disk) :], "durable"))
                continue
            stored = new.disk[len(old.disk) :]
            unsynced = [record for record, _ in old.writes]
            if step.action == "power-loss":
                end(new.id, len(stored), "kept", depth)
                unsynced, stored = unsynced[len(stored) :], ()
            is_restarted = step.action == "restart" and step.node == new.id
            if unsynced and (new.node is None or is_restarted):
                end(new.id, len(unsynced), "lost", depth)
                losses.append(_loss(new.id, depth, unsynced, "unsynced"))
                unsynced = []
            begin(new.id, [*stored, *(record for record, _ in new.writes)][len(unsynced) :], depth)
            end(new.id, len(stored), "durable", depth)
    return {"writes": writes, "losses": losses}


def _text(record: object) -> str:
    return show(record)[:_TEXT_MAX]


def _loss(node: int, depth: int, records: Sequence[object], state: str) -> dict[str, Any]:
    label = f"lost {len(records):,} {state} record{'s' if len(records) > 1 else ''}"
    names = ["…"] if len(records) > _RECORDS_NAMED else []
    names += map(_text, records[-_RECORDS_NAMED:])
    text = f"node/{node} {label}: {', '.join(names)}"
    return {"node": node, "depth": depth, "label": label, "text": text}
