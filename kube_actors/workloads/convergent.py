"""Workloads that need no coordination: a set, broadcast, counters and unique identifiers."""

from collections.abc import Sequence
from random import Random
from typing import ClassVar

from kube_actors.consensus import Request
from kube_actors.workloads.workload import ModelWorkload


class SetWorkload(ModelWorkload):
    """One grow-only set of unique integers."""

    name = "g-set"
    functions = ("add", "read")

    def generate(self, random: Random, id: int, client: int) -> Request:
        """Read, or add the request's ID."""
        if random.random() < self.mix.reads:
            return Request(id, "read")
        return Request(id, self.functions[0], id)

    def final_reads(self) -> Sequence[Request]:
        """Read the set."""
        return [Request(0, "read")]


class BroadcastWorkload(SetWorkload):
    """Unique messages, and reads of those that a node has delivered."""

    name = "broadcast"
    functions = ("broadcast", "read")


class GCounterWorkload(ModelWorkload):
    """One counter that only grows."""

    name = "g-counter"
    functions = ("increment", "read")
    deltas: ClassVar[Sequence[int]] = range(1, 6)

    def generate(self, random: Random, id: int, client: int) -> Request:
        """Read, or add one of ``deltas``."""
        if random.random() < self.mix.reads:
            return Request(id, "read")
        return Request(id, "increment", random.choice(self.deltas))

    def final_reads(self) -> Sequence[Request]:
        """Read the counter."""
        return [Request(0, "read")]


class PnCounterWorkload(GCounterWorkload):
    """One counter that grows and shrinks."""

    name = "pn-counter"
    deltas = (*range(-5, 0), *range(1, 6))


class UniqueIdsWorkload(ModelWorkload):
    """Requests for identifiers of any type."""

    name = "unique-ids"
    functions = ("generate",)

    def generate(self, random: Random, id: int, client: int) -> Request:
        """Ask for an identifier."""
        return Request(id, "generate")
