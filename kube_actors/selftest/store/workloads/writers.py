"""Clients that write and read a few keys: registers, multi-key transactions and old revisions."""

from random import Random

import anyio
from attrs import Factory, define

from kube_actors.actor import Blob
from kube_actors.selftest.store.history import History
from kube_actors.selftest.store.swarm import SwarmConfig
from kube_actors.selftest.store.workloads.requests import RequestRecorder
from kube_actors.store import (
    Compare,
    CompareResult,
    CompareTarget,
    DeleteRange,
    KeyValue,
    OutcomeUnknown,
    Put,
    Range,
    StoreClient,
    Txn,
)

REGISTERS = 3
TXN_RANGE = (b"t/", b"t0")
"""The keys that transactions change together."""


@define
class Writer:
    """A client that writes unique values."""

    _requests: RequestRecorder
    _history: History
    _swarm: SwarmConfig
    _client_name: str
    _client: StoreClient
    _random: Random
    _write_count: int = 0
    _last_read: dict[bytes, KeyValue] = Factory(dict)

    async def run(self) -> None:
        """Use the store until cancelled."""
        random = self._random
        weighted_operations = (
            (self._read_register, 25),
            (self._write_register, 20),
            (self._swap_register, 20),
            (self._write_two_keys, 15),
            (self._scan, 10),
            (self._delete, 4),
            (self._read_old_revision, 6),
        )
        operations, weights = zip(*weighted_operations, strict=True)
        while True:
            await anyio.sleep(random.uniform(0, 2 * self._swarm.think_s))
            operation = random.choices(operations, weights)[0]
            try:
                await operation()
            except OutcomeUnknown:
                continue

    def _next_value(self) -> bytes:
        self._write_count += 1
        pad = self._random.randint(0, self._swarm.pad_bytes) if self._swarm.pad_bytes else 0
        client = self._client_name.rpartition("/")[2].encode()
        return b"%s/%d" % (client, self._write_count) + b"." * pad

    def _random_register(self) -> bytes:
        return b"r/%d" % self._random.randrange(REGISTERS)

    async def _read_register(self) -> None:
        """Read a random register, record the operation, and keep the result for a later swap."""
        key = self._random_register()
        requests = self._requests
        process = requests.process(self._client_name)
        requests.note(process, "invoke", "read", None, key.decode())
        response = await requests.range(self._client, self._client_name, Range(key))
        if response is None:
            requests.note(process, "fail", "read", None, key.decode())
            return
        value = None
        if response.kvs:
            self._last_read[key] = response.kvs[0]
            value = _without_padding(bytes(response.kvs[0].value))
        requests.note(process, "ok", "read", value, key.decode())

    async def _write_register(self) -> None:
        key = self._random_register()
        value = self._next_value()
        await self._put(
            Txn((), (Put(key, Blob(value), prev_kv=True),)), "write", _without_padding(value), key
        )

    async def _swap_register(self) -> None:
        """Compare-and-swap against the last value seen."""
        key = self._random_register()
        last_read = self._last_read.pop(key, None)
        if last_read is None:
            await self._read_register()
            return
        value = self._next_value()
        guard = Compare(key, CompareTarget.MOD, CompareResult.EQUAL, last_read.mod_revision)
        old_and_new = (_without_padding(bytes(last_read.value)), _without_padding(value))
        await self._put(
            Txn((guard,), (Put(key, Blob(value)),), (Range(key),)), "cas", old_and_new, key
        )

    async def _put(self, request: Txn, function: str, value: object, key: bytes) -> None:
        """Send a register write or swap, and record it for the linearizability check.

        An unknown outcome is recorded as "info", as in Jepsen, and re-raised.
        """
        requests = self._requests
        process = requests.process(self._client_name)
        requests.note(process, "invoke", function, value, key.decode())
        try:
            response = await requests.txn(self._client, self._client_name, request)
        except OutcomeUnknown:
            requests.note(process, "info", function, value, key.decode())
            raise
        outcome = "ok" if response is not None and response.succeeded else "fail"
        requests.note(process, outcome, function, value, key.decode())

    async def _write_two_keys(self) -> None:
        """Change two keys, if one of them is still as it was seen."""
        first, second = (b"t/%d" % number for number in self._random.sample(range(5), 2))
        last_read = self._last_read.get(first)
        guard = Compare(
            first,
            CompareTarget.MOD,
            CompareResult.EQUAL,
            last_read.mod_revision if last_read else 0,
        )
        value = self._next_value()
        puts = (Put(first, Blob(value)), Put(second, Blob(value), prev_kv=True))
        request = Txn((guard,), puts, (Range(*TXN_RANGE),))
        response = await self._requests.txn(self._client, self._client_name, request)
        if response is not None and not response.succeeded:
            self._remember_range(response.responses[0].kvs)  # type: ignore[union-attr]

    async def _scan(self) -> None:
        serializable = self._random.random() < 0.5
        request = Range(*TXN_RANGE, serializable=serializable)
        response = await self._requests.range(self._client, self._client_name, request)
        if response is not None:
            self._remember_range(response.kvs)

    def _remember_range(self, kvs: tuple[KeyValue, ...]) -> None:
        for number in range(5):
            self._last_read.pop(b"t/%d" % number, None)
        self._last_read.update((kv.key, kv) for kv in kvs)

    async def _delete(self) -> None:
        first = self._random.randrange(5)
        delete = DeleteRange(b"t/%d" % first, b"t/%d" % (first + 2), prev_kv=True)
        await self._requests.txn(self._client, self._client_name, Txn((), (delete,)))

    async def _read_old_revision(self) -> None:
        """Read at an old revision, which may have been compacted."""
        revision = max(1, self._history.revision - self._random.choice((0, 5, 30)))
        serializable = self._random.random() < 0.3
        request = Range(*TXN_RANGE, revision=revision, serializable=serializable)
        await self._requests.range(self._client, self._client_name, request)


def _without_padding(value: bytes) -> str:
    return value.rstrip(b".").decode()
