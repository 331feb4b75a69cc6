"""Sends the clients' requests and passes the responses to the checkers."""

from typing import Any

import anyio

from kube_actors.actor import ActorError
from kube_actors.invariants import Violations
from kube_actors.simulation.harness import LoggedNetwork
from kube_actors.simulation.linearizability import Event
from kube_actors.simulation.store.checkers import ResponseChecker, WriteOnceChecker
from kube_actors.store import (
    Compacted,
    Corrupt,
    FutureRevision,
    NoSpace,
    OutcomeUnknown,
    Put,
    Range,
    Ranged,
    StoreClient,
    Txn,
    TxnDone,
)


class RequestRecorder:
    """Sends requests and records the responses. ``events`` is the registers' history."""

    def __init__(
        self,
        answers: ResponseChecker,
        fates: WriteOnceChecker,
        violations: Violations,
        network: LoggedNetwork,
    ) -> None:
        self.answers = answers
        self.fates = fates
        self.events: list[Event] = []
        self.full = False
        self.let_go = 0
        """The newest revision known to be compacted; all older ones are gone."""
        self._violations = violations
        self._network = network
        self._turns = 0

    async def txn(self, client: StoreClient, who: str, request: Txn) -> TxnDone | None:
        """Write; None if it was refused or its fate is unknown. Raises OutcomeUnknown."""
        floor = self.answers.floor
        try:
            done = await client.txn(request)
        except OutcomeUnknown:
            self.fates.unknown += 1
            raise
        except ActorError as error:
            self.full = self.full or isinstance(error, NoSpace)
            self._hear(who, error)
            for operation in (*request.success, *request.failure):
                if isinstance(operation, Put):
                    self.fates.refused(bytes(operation.value), who, type(error).__name__)
            return None
        self.answers.note(who, request, done, floor)
        return done

    async def range(self, client: StoreClient, who: str, request: Range) -> Ranged | None:
        """Read, or return None without a response. Only requested compactions may be reported."""
        floor, let_go = self.answers.floor, self.let_go
        try:
            found = await client.range(request)
        except Compacted as error:
            if not 0 < request.revision < error.compact_revision:
                text = f"{who} asked for revision {request.revision} and was told: {error}"
                self._violations.report("compaction-honest", text, object=who)
            return None
        except FutureRevision as error:
            if not request.serializable and request.revision <= floor:
                text = f"{who} was told that {error}, when {floor} was known"
                self._violations.report("answers-fresh", text, object=who)
            return None
        except ActorError as error:
            self._hear(who, error)
            return None
        if 0 < request.revision < let_go and not request.serializable:
            text = f"{who} read revision {request.revision}, when {let_go} was compacted"
            self._violations.report("compaction-honest", text, object=who)
        self.answers.note(who, request, found, floor)
        return found

    def _hear(self, who: str, error: ActorError) -> None:
        if isinstance(error, Corrupt):
            self._violations.report("members-equal", f"{who} was told: {error}", object=who)

    def process(self, who: str) -> str:
        """Name a process for one operation: one whose fate is unknown never goes on."""
        self._turns += 1
        return f"{who}.{self._turns}"

    def note(self, process: str, type: str, function: str, value: Any, key: bytes) -> None:
        """Write down one event of a register."""
        name = key.decode()
        self.events.append(Event(process, type, function, value, name, f"{len(self.events) + 1}"))
        recording = self._network.recording
        if recording is not None:
            lane = process.partition(".")[0]
            text = f"{type} {function} {name} {value}"
            recording.event(self._network.steps, anyio.current_time(), lane, "operation", text)
