"""The workload of transactions that append to lists and read them."""

from random import Random
from typing import Final

from kube_actors.consensus import Request
from kube_actors.workloads.workload import Mix, ModelWorkload

_KEYS_MIN: Final = 3
_STEPS_MAX: Final = 4
_APPENDS_PER_KEY: Final = 24
"""A key is then replaced by a new one, so that reads stay short."""


class ListAppendWorkload(ModelWorkload):
    """Transactions of one to four steps on a few keys at a time."""

    name = "list-append"
    functions = ("txn",)

    def __init__(self, mix: Mix) -> None:
        super().__init__(mix)
        self._appends: dict[int, int] = {}

    def generate(self, random: Random, id: int, client: int) -> Request:
        """Draw a transaction, whose elements are unique within their keys."""
        slots = max(self.mix.keys, _KEYS_MIN)
        steps: list[tuple[str, int, int | None]] = []
        for _ in range(random.randint(1, _STEPS_MAX)):
            slot = random.randrange(slots)
            generation, length = divmod(self._appends.setdefault(slot, 0), _APPENDS_PER_KEY)
            key = self.mix.first_key + slot + slots * generation
            if random.random() < self.mix.reads:
                steps.append(("r", key, None))
            else:
                self._appends[slot] += 1
                steps.append(("append", key, length + 1))
        return Request(id, "txn", tuple(steps))
