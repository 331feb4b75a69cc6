"""Generates client operations (register, lock, queue, …) and records their history. No I/O."""

from collections.abc import Iterator, Sequence
from itertools import count
from random import Random
from typing import Any, Final

from attrs import Factory, evolve, frozen

from kube_actors.chaos.plan import Functions, generator_class, is_class
from kube_actors.chaos.record import Operation, OperationHistory, Outcome
from kube_actors.chaos.run.clients.earlier_runs import EarlierOperations
from kube_actors.consensus import USER_ERRORS, Request, describe_error
from kube_actors.workloads import WORKLOADS, LockWorkload, Mix, Workload

KEYS: Final = 3
_READS: Final = 0.4
_CAS: Final = 0.25
_DEQUEUES: Final = 0.3
"""The share of dequeues. It is below half, so that the queue has elements when a fault begins."""
_REGISTERS, _LISTS = WORKLOADS["register"].generate, WORKLOADS["list-append"].generate
_KEYED: Final = {_REGISTERS, _LISTS, LockWorkload.generate}
"""The generators that can be moved to fresh keys through ``Mix.first_key``."""


@frozen
class _Source:
    """The source of operations that all runs on one installation share.

    Attributes:
        kind: The class that generates the operations.
        mix: The shares of the operations, with the keys of the first run.
        earlier: What the earlier runs left in the store, if the model is a built-in one.
        ids: The IDs of the requests.
        positions: The positions of invocations and responses in the history.
        answered: The clients whose latest operation was answered.
    """

    model: str
    kind: type[Workload]
    mix: Mix
    random: Random
    earlier: EarlierOperations
    ids: Iterator[int] = Factory(lambda: count(1))
    positions: Iterator[int] = Factory(lambda: count(1))
    answered: set[int] = Factory(set)


class OperationLog:
    """The history of one run's client operations. Times are on the event loop's clock.

    ``earlier`` has the operations of earlier runs that a user's checker needs.

    Attributes:
        operations: The run's operations, in the order of their invocation.
        is_disturbed: True once a fault of the run is due.
    """

    def __init__(
        self, source: _Source, workload: Workload, earlier: Sequence[Operation] = ()
    ) -> None:
        self._source, self._workload, self._earlier = source, workload, earlier
        self._final_count, self._old_keys = 0, source.earlier.keys_to_read()
        self.operations: list[Operation] = []
        self.is_disturbed = self._has_unknown_removal = False

    @classmethod
    def first(cls, model: str, functions: Functions, seed: int) -> "OperationLog":
        """Return the log of an installation's first run. Raises ValueError for a broken model."""
        kind = generator_class(model, functions)
        mix = Mix(KEYS, _DEQUEUES if kind.drains else _READS, _CAS if "cas" in functions else 0.0)
        source = _Source(model, kind, mix, Random(f"{seed}/operations"), EarlierOperations(model))
        return cls(source, _guarded(kind, mix))

    @property
    def functions(self) -> Sequence[str]:
        """The operation types that must each succeed at least once for the test to be valid."""
        return self._workload.functions

    @property
    def drains(self) -> bool:
        """True if the reads after the faults consume the data, as a dequeue does.

        Such a read is repeated until it returns None.
        """
        return self._workload.drains

    def next_request(self, client: int) -> Request:
        """Generate a client's next request. Raises ValueError if a custom workload fails."""
        source = self._source
        while True:
            request = _guarded(self._workload.generate, source.random, next(source.ids), client)
            if not isinstance(request, Request):
                raise ValueError(f"--model: generate returned {request!r:.80}, not a Request")
            if request.function == "cas" and request.expected is None:
                # Not every store can compare with a key that does not exist.
                return evolve(request, function="write")
            if not self._would_hide_loss(request, client):
                return request

    def _would_hide_loss(self, request: Request, client: int) -> bool:
        """Check whether a request is a dequeue that should be skipped, because it may hide a loss.

        Each dequeue with an unknown outcome excuses one lost element. So a client dequeues only if
        its last operation was answered. During faults, only client 1 dequeues, and it stops after
        its first unknown outcome.
        """
        if self._source.kind is not WORKLOADS["queue"] or request.function != "dequeue":
            return False
        if client not in self._source.answered:
            return True
        return self.is_disturbed and (client != 1 or self._has_unknown_removal)

    def final_reads(self) -> list[Request]:
        """Return the reads that check the data after the faults.

        These are the workload's own final reads, if it defines any. Otherwise each register or list
        that this run wrote gets one read, and so does a sample of those of earlier runs.
        """
        if own := list(_guarded(self._workload.final_reads)):
            return own
        if self._source.kind.generate is _REGISTERS:
            keys = {each.key for each in self.operations if each.function != "read"}
            return [Request(0, "read", key=key) for key in (*sorted(keys), *self._old_keys)]
        if self._source.kind.generate is _LISTS:
            steps = (step for each in self.operations for step in each.value)
            keys = {key for function, key, _ in steps if function == "append"}
            return [
                Request(0, "txn", (("r", key, None),)) for key in (*sorted(keys), *self._old_keys)
            ]
        return []

    def retire_registers(self, count: int = KEYS - 1) -> None:
        """Replace the oldest registers by new keys, so that no later write can hide a lost write.

        By default, one register stays in use.
        """
        if self._source.kind.generate is _REGISTERS:
            self._move_keys(count)

    def _move_keys(self, count: int) -> None:
        mix = self._workload.mix
        self._workload.mix = evolve(mix, first_key=mix.first_key + count)

    def add_lock(self) -> int | None:
        """In a test of locks, replace the oldest lock's key by a new key, and return the new key.

        An older lock may be stuck after a failover, if its release did not reach the new primary.
        """
        if not isinstance(self._workload, LockWorkload):
            return None
        self._move_keys(1)
        return self._workload.mix.first_key + KEYS - 1

    def held_by(self, client: int) -> Request | None:
        """Return the acquire request of the lock that a client may be holding, if any."""
        return self._workload.held_by(client) if isinstance(self._workload, LockWorkload) else None

    def invoke(self, client: int, member: str, request: Request, now_s: float, final: bool) -> int:
        """Record the start of an operation, whose outcome is not yet known; return its number."""
        value = (request.expected, request.value) if request.function == "cas" else request.value
        call = client, member, request.function, request.key, value
        position = next(self._source.positions)
        self.operations.append(Operation(*call, position, now_s, ended_s=now_s, final=final))
        return len(self.operations) - 1

    def complete(
        self, number: int, request: Request, outcome: Outcome, result: Any, error: str, now_s: float
    ) -> None:
        """Record the outcome of the operation ``number``."""
        returned = 0 if outcome == "info" else next(self._source.positions)
        operation = self.operations[number] = self.operations[number]._replace(
            outcome=outcome, result=result, returned=returned, ended_s=now_s, error=error
        )
        if not operation.final:
            _guarded(self._workload.on_outcome, operation.client, request, outcome, result)
        self._source.answered.add(operation.client)
        if outcome == "info":
            self._source.answered.remove(operation.client)
            self._has_unknown_removal |= request.function == "dequeue"
        # Many libraries raise when a lock that is not held is released, so do not retry the
        # release.
        is_lost_release = outcome == "info" and request.function == "release"
        if is_lost_release and isinstance(self._workload, LockWorkload):
            self._workload.give_up(operation.client)

    def begin_final_round(self, count: int) -> None:
        """Start a round of ``count`` reads that check the data after the faults.

        The reads of earlier rounds become ordinary reads: they lose their ``final`` mark.
        """
        self._final_count = count
        self.operations = _without_final_marks(self.operations)

    def history(self, subject: str, origin_s: float) -> OperationHistory:
        """Return the run's client operations, with times in seconds since ``origin_s``."""

        def shifted(operations: Sequence[Operation]) -> tuple[Operation, ...]:
            return tuple(
                each._replace(began_s=each.began_s - origin_s, ended_s=each.ended_s - origin_s)
                for each in operations
            )

        needed = self._source.earlier.needed_for(self.operations, self._old_keys)
        own, earlier = shifted(self.operations), shifted(self._earlier or needed)
        functions = tuple(self.functions)
        return OperationHistory(
            self._source.model, subject, functions, own, earlier, self._final_count
        )

    def for_next_run(self) -> "OperationLog":
        """Return the next run's log. Workloads that use keys switch to new keys.

        A user's checker gets the whole history, unless the keys are new.
        """
        source, done, earlier = self._source, self.operations, list[Operation]()
        if not is_class(source.model):
            source.earlier.add(done)
        elif source.kind.generate not in _KEYED:
            earlier = [*self._earlier, *_without_final_marks(done)]
        if source.kind.generate in _KEYED:
            # A run adds at most one key per operation, so these keys are unused.
            mix = evolve(source.mix, first_key=self._workload.mix.first_key + KEYS + len(done))
            return OperationLog(source, _guarded(source.kind, mix))
        return OperationLog(source, self._workload, earlier)


def _without_final_marks(operations: Sequence[Operation]) -> list[Operation]:
    return [each._replace(final=False) if each.final else each for each in operations]


def _guarded(function: Any, *arguments: object) -> Any:
    """Call a method of the operation generator, raising ValueError if the user's code fails."""
    try:
        return function(*arguments)
    except USER_ERRORS as error:
        raise ValueError(f"--model: {describe_error(error)}") from error
