"""Maps Maelstrom's workloads to the lab's workloads."""

import math
from collections.abc import Sequence
from random import Random
from typing import Final

from kube_actors.consensus import LabError, Request
from kube_actors.workloads import WORKLOADS, Call, LogWorkload, Workload, find_workload


class _Echo(Workload):
    name = "echo"
    functions = ("echo",)

    def generate(self, random: Random, id: int, client: int) -> Request:
        return Request(id, "echo", f"echo {id}")

    def check(self, history: Sequence[Call]) -> str | None:
        for call in history:
            if call.outcome == "ok" and call.result != call.value:
                return f"{call} returned {call.result!r:.60}"
        return None


class _Kafka(LogWorkload):
    """The log workload, with consumers that commit their offsets."""

    functions = (*LogWorkload.functions, "commit", "committed")

    def generate(self, random: Random, id: int, client: int) -> Request:
        request = super().generate(random, id, client)
        draw = random.random()
        if draw < 0.1 and request.key in self.offsets:
            return Request(id, "commit", max(self.offsets[request.key]), request.key)
        return Request(id, "committed", None, request.key) if draw > 0.9 else request


_NAMED: Final = {
    "lin-kv": WORKLOADS["register"],
    "echo": _Echo,
    "kafka": _Kafka,
    **{f"txn-{name}": kind for name, kind in WORKLOADS.items() if name.startswith("list-append")},
}


def maelstrom_workload(source: str | type | None) -> type[Workload]:
    """Find a workload by its name in Maelstrom or in the lab. Raises LabError.

    ``source`` may also be a class or ``file.py:Class``. The default is ``lin-kv``.
    """
    source = source or "lin-kv"
    if not isinstance(source, str) or ":" in source or source in WORKLOADS:
        return find_workload(source)
    if source not in _NAMED:
        known = ", ".join([*_NAMED, *(name for name in WORKLOADS if "list-append" not in name)])
        raise LabError(f"unknown workload {source!r}; use file.py:Class or {known}")
    return _NAMED[source]


def grid(names: Sequence[str]) -> dict[str, list[str]]:
    """Return each node's neighbours in a square grid, the topology for ``broadcast``."""
    side = math.ceil(math.sqrt(len(names)))
    positions = {name: divmod(index, side) for index, name in enumerate(names)}
    return {
        name: [other for other in names if math.dist(positions[name], positions[other]) == 1]
        for name in names
    }
