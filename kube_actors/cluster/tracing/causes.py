"""Finds the messages that one change of an object caused, and orders them as a tree. Pure.

Messages carry no trace ID, since actors batch the work of many requests. A message belongs to a
change if it carries the object or one that the object owns, or if it is the matching request or
reply of such a call or Raft append. Its parent is the last message of the change that its sender
had received.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final

from attrs import frozen

from kube_actors.api import BUILTIN, UnknownKind
from kube_actors.cluster.tracing.observed import ActorMessage, ObjectVersion

_ROUTINE: Final = ("Lease", "Event", "Node", "Endpoints")
_ANSWERS: Final = ("reply", "fail")
_NAMED: Final = 10


@frozen
class Change:
    """A write of a new generation of a Kubernetes object, at which a causal trace can start.

    ``index`` is the position of the write among the recorded messages.
    """

    index: int
    object: ObjectVersion


@frozen
class Step:
    """One message in a causal trace.

    ``parent`` is the index of the step that caused it, or None for the first step.
    """

    message: ActorMessage
    parent: int | None


def changes(messages: Iterable[ActorMessage]) -> list[Change]:
    """Find the object changes in recorded messages at which a causal trace can start.

    A change is a store write of a new generation of an object that has no owner. Leases, Events,
    Nodes and Endpoints are skipped, because they are written routinely.
    """
    seen: set[tuple[str, int]] = set()
    found = []
    for index, message in enumerate(messages):
        for each in message.objects:
            is_write = message.kind == "call" and message.type.startswith("store.")
            is_request = message.kind == "call" and not is_write
            if not each.uid or is_request or (each.uid, each.generation) in seen:
                continue
            seen.add((each.uid, each.generation))
            if is_write and not each.owners and each.kind not in _ROUTINE:
                found.append(Change(index, each))
    return found


def causal_trace(messages: Sequence[ActorMessage], change: Change | str) -> list[Step]:
    """Select the messages that a change caused, up to the object's next change.

    Args:
        messages: All messages of a period, in order, such as ``stream.drain()``.
        change: One of ``changes(messages)``, or ``KIND/NAME`` for that object's last change.

    Raises:
        ValueError: The messages hold no change of that object.
    """
    if isinstance(change, str):
        every = changes(messages)
        kind, _, name = change.partition("/")
        with suppress(UnknownKind):
            kind = BUILTIN.find(kind).kind
        named = [each for each in every if str(each.object) == f"{kind.lower()}/{name}"]
        if not named:
            latest = list(dict.fromkeys(str(each.object) for each in reversed(every)))
            known = (
                ", ".join(latest[:_NAMED] + (["…"] if len(latest) > _NAMED else [])) or "nothing"
            )
            raise ValueError(f"no change of {change} was recorded, only of {known}")
        change = named[-1]
    return _link([messages[index] for index in sorted(_select(messages, change))])


def _select(messages: Sequence[ActorMessage], change: Change) -> set[int]:
    root, family, chosen = change.object, {change.object.uid}, set()
    calls: dict[tuple[str, int], int] = {}
    appended: set[tuple[str, str]] = set()
    for index, message in enumerate(messages):
        source, target = message.source, message.target
        if message.kind == "call":
            calls[source, message.number] = index
        if index < change.index:
            continue
        if any(o.uid == root.uid and o.generation > root.generation for o in message.objects):
            break
        own = [each for each in message.objects if not family.isdisjoint((each.uid, *each.owners))]
        family.update(each.uid for each in own if each.uid)
        call = calls.get((target, message.number)) if message.kind in _ANSWERS else None
        if call is not None and (own or call in chosen):
            chosen |= {call, index}
        elif own:
            chosen.add(index)
            if message.type == "raft.append":
                appended.add((target, source))
        elif message.type == "raft.append_reply" and (source, target) in appended:
            appended.remove((source, target))
            chosen.add(index)
    return chosen


def _link(messages: Sequence[ActorMessage]) -> list[Step]:
    received: dict[str, int] = {}
    steps = []
    for index, message in enumerate(messages):
        steps.append(Step(message, received.get(message.source, 0) if index else None))
        received[message.target] = index
    return steps
