"""The workload of a queue."""

from collections.abc import Sequence
from random import Random

from kube_actors.consensus import Request
from kube_actors.workloads.workload import ModelWorkload


class QueueWorkload(ModelWorkload):
    """One queue of unique integers, which is drained at the end."""

    name = "queue"
    functions = ("enqueue", "dequeue")
    drains = True
    checks_prefixes = False  # An element that is missing from a prefix may be delivered later.

    def generate(self, random: Random, id: int, client: int) -> Request:
        """Dequeue, or enqueue the request's ID."""
        if random.random() < self.mix.reads:
            return Request(id, "dequeue")
        return Request(id, "enqueue", id)

    def final_reads(self) -> Sequence[Request]:
        """Dequeue."""
        return [Request(0, "dequeue")]
