"""Draws calls as text: one call with its outcome, or a cycle with the evidence for each edge."""

from collections.abc import Sequence
from contextlib import suppress

from kube_actors.checkers.consistency.calls import Anomaly, Call, brief
from kube_actors.checkers.consistency.cycles import Edge


def draw_cycle(name: str, history: Sequence[Call], cycle: Sequence[Edge]) -> Anomaly:
    """Return an anomaly whose text is a drawing. The edges name transactions by their index."""
    # Real time is transitive, so a transaction between two such edges adds nothing.
    edges = [
        edge for index, edge in enumerate(cycle) if not edge.kind == cycle[index - 1].kind == "rt"
    ]
    first = min(range(len(edges)), key=lambda index: edges[index].source)
    edges = edges[first:] + edges[:first]
    lines = [f"each of these {len(edges)} transactions must precede the next, in a cycle"]
    for number, edge in enumerate(edges, 1):
        reason = _reason(edge, f"T{number}", f"T{number % len(edges) + 1}")
        margin = "┌─▶" if number == 1 else "│  "
        lines += [
            f"{margin} T{number} {_describe(history[edge.source])}",
            f"│   │  {edge.kind}: {reason}",
            "│   ▼" if number < len(edges) else "└───┘",
        ]
    return Anomaly(name, "\n".join(lines), tuple(history[edge.source] for edge in edges))


def describe_call(call: Call) -> str:
    """Return a call's request and outcome, such as ``read on key 1 → 5``."""
    outcome = {"fail": " → failed", "info": " → unknown"}.get(call.outcome, "")
    if call.function == "txn":
        with suppress(TypeError, ValueError):  # A user's workload may have other transactions.
            return _steps(call) + outcome
    if call.outcome == "ok":
        returns_nothing = call.result is None and call.value is not None
        outcome = " → ok" if returns_nothing or call.result is True else f" → {brief(call.result)}"
    argument = "" if call.value is None else f" {brief(call.value)}"
    key = "" if call.key in (None, 0) else f" on key {brief(call.key)}"
    return f"{'final ' if call.final else ''}{call.function}{argument}{key}{outcome}"


def _steps(call: Call) -> str:
    steps = call.result if call.outcome == "ok" else call.value
    return ", ".join(" ".join([name, *map(brief, arguments)]) for name, *arguments in steps)


def _describe(call: Call) -> str:
    suffix = "" if call.outcome == "ok" else ", unanswered"
    return f"({call.where}{suffix}): {_steps(call)}"


def _reason(edge: Edge, source: str, target: str) -> str:
    """Explain in words why the transaction labelled ``source`` must precede ``target``."""
    if edge.kind == "rt":
        return f"{source} ended before {target} began"
    key, earlier, later = map(brief, edge.evidence)
    if edge.kind == "ww":
        return f"{target} appended {later} to key {key} after {source} appended {earlier}"
    if edge.kind == "wr":
        return f"{target} read the {earlier} that {source} appended to key {key}"
    return f"{source} read key {key} without the {later} that {target} appended"
