"""The workload of append-only logs in Kafka's style."""

from collections.abc import Sequence
from random import Random
from typing import Any

from kube_actors.consensus import Request
from kube_actors.workloads.workload import Mix, ModelWorkload


class LogWorkload(ModelWorkload):
    """Sends unique messages to one log for each key, and polls from recent and old offsets.

    Attributes:
        offsets: The acknowledged offsets of each key.
    """

    name = "log"
    functions: Sequence[str] = ("send", "poll")

    def __init__(self, mix: Mix) -> None:
        super().__init__(mix)
        self.offsets: dict[int, list[int]] = {}

    def generate(self, random: Random, id: int, client: int) -> Request:
        """Send the request's ID, or poll."""
        key = random.randrange(self.mix.keys)
        if random.random() >= self.mix.reads:
            return Request(id, "send", id, key)
        starts = [0, *self.offsets.get(key, ())]
        start = random.choice(starts if random.random() < 0.2 else starts[-5:])
        return Request(id, "poll", start, key)

    def on_outcome(self, client: int, request: Request, outcome: str, result: Any) -> None:
        """Remember an acknowledged offset."""
        if request.function == "send" and type(result) is int:
            self.offsets.setdefault(request.key, []).append(result)

    def final_reads(self) -> Sequence[Request]:
        """Poll each log from its start, and from its last acknowledged offset."""
        return [
            Request(0, "poll", start, key)
            for key, offsets in self.offsets.items()
            for start in (0, max(offsets))
        ]
