"""Writes unique values through a Service, and reads them back from every ready replica."""

import re
from collections import Counter
from collections.abc import Callable, Sequence
from typing import Final

import anyio

from kube_actors.chaos.plan import Requests
from kube_actors.chaos.record import NoFirstResponse, Read, Rejection, WriteHistory
from kube_actors.chaos.run.dialer import Backend
from kube_actors.chaos.run.exchange import Exchange
from kube_actors.chaos.run.load import Load
from kube_actors.checkers import Write

ReadsLeft = Callable[[Requests, WriteHistory], float]
"""Returns for how many more seconds the final reads must go on."""

_WRITE_S: Final = 10.0
"""Longer than the load waits, because a late acknowledgement is a promise too."""
_READ_S: Final = 30.0
_POLL_S: Final = 5.0
_LEAD_WRITES: Final = 5
_EXCERPT_CHARACTERS: Final = 120


class Writer:
    """The client of ``--requests``. It never repeats a write.

    ``tag`` is in each value, to tell them from those of other runs. ``now_s`` is the run's clock.
    """

    def __init__(
        self, requests: Requests, load: Load, tag: str, now_s: Callable[[], float]
    ) -> None:
        self._requests, self._load, self._now_s = requests, load, now_s
        self._prefix = f"w{tag}n"
        self._writes: dict[str, Write] = {}
        self._pending: list[anyio.Event] = []
        self._before: tuple[Read, ...] = ()
        self._results: dict[frozenset[tuple[str, int]], frozenset[tuple[str, int]]] = {}
        """Most reads have one of a few results, which then share their memory."""

    async def write(self) -> str:
        """Write a new value. Return why that was not acknowledged, or ""."""
        rejection = await self._write()
        return rejection.reason if rejection else ""

    async def _write(self) -> Rejection | None:
        request, value = self._requests.write, f"{self._prefix}{len(self._writes) + 1:08d}"
        self._writes[value] = Write(value, self._now_s(), False)
        exchange = Exchange(request, value)
        self._pending.append(ended := anyio.Event())
        try:
            reason = await self._load.send(request.target, exchange.talk, _WRITE_S)
        finally:
            self._pending.remove(ended)
            ended.set()
        if exchange.status not in self._requests.acknowledgements:
            return _rejection(exchange, reason)
        self._writes[value] = self._writes[value]._replace(acknowledged=True)
        return None

    async def begin(self, timeout_s: float) -> NoFirstResponse | None:
        """Give the first fault something to lose: a few acknowledged writes, one a second.

        Returns the request that did not succeed within ``timeout_s``, if any.

        Raises:
            ValueError: The read shows values that were never written.
        """
        deadline_s = anyio.current_time() + timeout_s
        while rejection := await self._write():
            if anyio.current_time() >= deadline_s:
                return NoFirstResponse("write", rejection)
            await anyio.sleep(1)
        if rejection := await self._await_first_write(deadline_s):
            return NoFirstResponse("read", rejection)
        if self._requests.read.has_value and any(
            read.counts for read in await self._read_replicas([f"{self._prefix}{0:08d}"])
        ):
            raise ValueError(
                "--requests: the read's response has a value that was never written, so no "
                "loss could be seen: use a read that does not repeat its request"
            )
        for _ in range(_LEAD_WRITES):
            await anyio.sleep(1)
            await self._write()
        await anyio.sleep(1)
        # The run's clock starts again now.
        origin_s = self._now_s()
        for value, write in self._writes.items():
            self._writes[value] = write._replace(sent_s=write.sent_s - origin_s)
        return None

    async def _await_first_write(self, deadline_s: float) -> Rejection | None:
        """Wait until a read has the last write, since a worker may be ready before it works.

        If it stays missing, that is left to the final reads.
        """
        value = next(reversed(self._writes))
        while True:
            reads = await self._read_replicas([value])
            if any(read.counts is not None for read in reads):
                self._before = reads
            if any(value in dict(read.counts or ()) for read in reads):
                return None
            if anyio.current_time() >= deadline_s:
                return None if self._before else reads[-1].rejection
            await anyio.sleep(1)

    async def read_back(self, timeout_s: float, reads_left_s: ReadsLeft) -> WriteHistory:
        """Read from every replica in rounds, until ``reads_left_s`` or the time is up."""
        while self._pending:
            await self._pending[0].wait()
        requests, deadline_s = self._requests, anyio.current_time() + timeout_s
        writes, rounds = tuple(self._writes.values()), list[tuple[Read, ...]]()
        while True:
            is_last = anyio.current_time() >= deadline_s
            rounds.append(await self._read_replicas([w.value for w in writes if w.acknowledged]))
            history = WriteHistory(writes, self._before, tuple(rounds))
            if not (left_s := reads_left_s(requests, history)) or is_last:
                return history
            # With a read of one value, each round costs one request for each write.
            longer_s = min(left_s, requests.settle_s / 4) if requests.read.has_value else 0
            await anyio.sleep(max(_POLL_S, longer_s))

    async def _read_replicas(self, values: Sequence[str]) -> tuple[Read, ...]:
        """Read all values or, if the request names one, each of ``values``."""
        values = values if self._requests.read.has_value else [""]
        replicas = self._load.replicas(self._requests.read.target)
        reads = [await self._read(replica, values) for replica in replicas]
        return tuple(reads or [await self._read(None, values)])

    async def _read(self, replica: Backend | None, values: Sequence[str]) -> Read:
        request, began_s, counts = self._requests.read, self._now_s(), Counter[str]()
        name = replica.pod if replica else ""
        for value in values:
            exchange = Exchange(request, value)
            reason = await self._load.send(request.target, exchange.talk, _READ_S, replica)
            if value and exchange.status == 404:
                continue
            if reason or not 200 <= exchange.status < 300:
                return Read(name, began_s, self._now_s(), None, _rejection(exchange, reason))
            pattern = (value or f"{self._prefix}[0-9]{{8}}").encode()
            counts.update(found.decode() for found in re.findall(pattern, exchange.body))
        result = frozenset(counts.items())
        return Read(name, began_s, self._now_s(), self._results.setdefault(result, result))


def _rejection(exchange: Exchange, reason: str) -> Rejection:
    excerpt = " ".join(exchange.body[:_EXCERPT_CHARACTERS].decode(errors="replace").split())
    return Rejection(reason or f"got status {exchange.status}", excerpt)
