"""Writes a history in Jepsen's EDN, which ``sim check``, Elle and Knossos read."""

import json
import math
import re
from bisect import bisect_right
from collections.abc import Hashable, Iterator, Mapping, Sequence, Set
from typing import Any, Final

from kube_actors.checkers.consistency.calls import Call

_CONDITIONAL: Final = ("cas", "acquire")
"""Jepsen records their refusal as a failure."""
_ECHOED: Final = ("write", "release", *_CONDITIONAL)
"""Their models expect the argument in the completion, whatever the client returned."""
_KEYWORD: Final = re.compile(r"[A-Za-z_][\w.?!-]*", re.ASCII)
_UNPRINTABLE: Final = re.compile("[\ud800-\udfff\x7f-\x9f\u2028\u2029]")


def write_history(calls: Sequence[Call]) -> str:
    """Return one line for each invocation and each outcome, with times in nanoseconds.

    A client continues as a new process after an unknown outcome, as in Jepsen. A call's key is the
    field ``:key``, so the lines of one key are a history of a single register or lock.

    An acknowledged release that may not have freed its lock gets the type that Knossos needs, and
    the field ``:acknowledged? true``, from which ``sim check`` restores the type ``ok``.
    """
    retyped = _release_types(calls)
    processes = _processes(calls, retyped)
    lines = []
    for index, (time_s, kind, call) in enumerate(_events(calls)):
        function = call.function
        value = _completion_value(call) if kind == "ok" else call.value
        is_retyped = kind == "ok" and call.invoked in retyped
        fields = [
            f":index {index}",
            f":time {round(time_s * 1e9)}",
            f":process {processes[call]}",
            f":type :{retyped[call.invoked] if is_retyped else kind}",
            f":f {_keyword(function)}",
        ]
        if call.key is not None and function != "txn":
            fields.append(f":key {_edn(call.key)}")
        fields.append(f":value {_transaction(value) if function == 'txn' else _edn(value)}")
        if call.final:
            fields.append(":final? true")
        if is_retyped:
            fields.append(":acknowledged? true")
        lines.append(f"{{{', '.join(fields)}}}\n")
    return "".join(lines)


def _release_types(calls: Sequence[Call]) -> dict[float, str]:
    """Return the types of the acknowledged releases that Knossos must not see as ``ok``.

    A release does nothing unless its token holds the lock. Knossos' mutex ignores tokens, so there
    each ``ok`` release frees the lock. Only one release of a token can take effect. If it is not
    known which, the first is ``info``, which may take effect at any later time, and so stands for
    the others. Those are ``fail``. The result is keyed by the position of the invocation.
    """
    acquires = {(call.key, repr(call.value)): call for call in calls if call.function == "acquire"}
    releases: dict[Call, list[Call]] = {}
    for call in sorted(calls, key=lambda call: call.invoked):
        is_release = call.function == "release" and call.outcome != "fail"
        acquire = acquires.get((call.key, repr(call.value)))
        if is_release and acquire and call.value is not None:
            releases.setdefault(acquire, []).append(call)
    types: dict[float, str] = {}
    for acquire, (first, *later) in releases.items():
        if acquire.returned > first.invoked or (later and later[0].invoked < first.returned):
            types[first.invoked] = "info"
        types |= {call.invoked: "fail" for call in later}
    return types


def _processes(calls: Sequence[Call], retyped: Mapping[float, str]) -> dict[Call, int]:
    """Give each call a process whose remainder, by the number of clients, identifies its client."""
    clients: list[Any] = list(dict.fromkeys(call.client for call in calls))
    if all(type(client) is int and client >= 0 for client in clients):
        current: dict[Hashable, int] = {client: client for client in clients}
    else:
        current = {client: number for number, client in enumerate(clients)}
    concurrency = max(current.values(), default=0) + 1
    processes = {}
    for call in sorted(calls, key=lambda call: call.invoked):
        processes[call] = current[call.client]
        if "info" in (call.outcome, retyped.get(call.invoked)):
            current[call.client] += concurrency
    return processes


def _events(calls: Sequence[Call]) -> Iterator[tuple[float, str, Call]]:
    """Yield the time, the type and the call of each event, in the order of their positions."""
    events: list[tuple[float, float, str, Call]] = []
    for call in calls:
        events.append((call.invoked, call.began_s, "invoke", call))
        if call.outcome != "info":
            is_refused = call.function in _CONDITIONAL and call.result is False
            kind = "fail" if is_refused else call.outcome
            events.append((call.returned, call.ended_s, kind, call))
    events.sort(key=lambda event: event[0])
    # An unknown outcome has no position. It goes where its client stopped waiting.
    times_s = [event[1] for event in events]
    for call in calls:
        if call.outcome == "info":
            ended_s = max(call.began_s, call.ended_s)
            previous = events[max(bisect_right(times_s, ended_s) - 1, 0)][0]
            events.append((max(previous, call.invoked) + 0.5, ended_s, "info", call))
    events.sort(key=lambda event: event[:2])
    return (event[1:] for event in events)


def _completion_value(call: Call) -> Any:
    is_echoed = call.function in _ECHOED
    is_update = call.function in ("add", "broadcast", "enqueue", "increment")
    return call.value if is_echoed or (is_update and call.result is None) else call.result


def _transaction(steps: Any) -> str:
    """Format steps with keywords for their functions, as Elle requires."""
    if not isinstance(steps, tuple | list):
        return _edn(steps)
    texts = []
    for step in steps:
        if isinstance(step, tuple | list) and step and isinstance(step[0], str):
            texts.append(f"[{' '.join([_keyword(step[0]), *map(_edn, step[1:])])}]")
        else:
            texts.append(_edn(step))
    return f"[{' '.join(texts)}]"


def _keyword(name: str) -> str:
    return f":{name}" if _KEYWORD.fullmatch(name) else _edn(name)


def _edn(value: Any) -> str:
    """Format a value on one line. An object that EDN lacks becomes the string of its ``repr``."""
    if value is None:
        return "nil"
    if isinstance(value, float) and not math.isfinite(value):
        return {math.inf: "##Inf", -math.inf: "##-Inf"}.get(value, "##NaN")
    if isinstance(value, int | float):
        return json.dumps(value)
    if isinstance(value, tuple | list):
        return f"[{' '.join(map(_edn, value))}]"
    if isinstance(value, Set):
        return f"#{{{' '.join(sorted(map(_edn, value)))}}}"
    if isinstance(value, Mapping):
        return f"{{{', '.join(f'{_edn(key)} {_edn(item)}' for key, item in value.items())}}}"
    text = json.dumps(value if isinstance(value, str) else repr(value), ensure_ascii=False)
    return _UNPRINTABLE.sub(lambda match: f"\\u{ord(match.group()):04x}", text)
