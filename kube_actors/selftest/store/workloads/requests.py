"""Sends the clients' requests and passes the responses to the checkers."""

from kube_actors._base.invariants import Violations
from kube_actors.actor import ActorError
from kube_actors.selftest.harness.network_log import LoggedNetwork
from kube_actors.selftest.store.checkers.responses import ResponseChecker
from kube_actors.selftest.store.checkers.write_once import WriteOnceChecker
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
        responses: ResponseChecker,
        write_once: WriteOnceChecker,
        violations: Violations,
        network: LoggedNetwork,
    ) -> None:
        self.responses = responses
        self.write_once = write_once
        self.events = network.operations
        self.full = False
        self._compacted = 0
        """The newest revision known to be compacted; all older ones are gone."""
        self._violations = violations
        self.note = network.note_operation
        self._process_count = 0

    def note_compaction(self, revision: int) -> None:
        """Record an acknowledged compaction: later linearizable reads below it must fail."""
        self._compacted = max(self._compacted, revision)

    async def txn(self, client: StoreClient, client_name: str, request: Txn) -> TxnDone | None:
        """Send a transaction; return None if it is rejected. Raises OutcomeUnknown."""
        floor = self.responses.floor
        try:
            response = await client.txn(request)
        except OutcomeUnknown:
            raise
        except ActorError as error:
            self.full = self.full or isinstance(error, NoSpace)
            self._report_if_corrupt(client_name, error)
            for operation in (*request.success, *request.failure):
                if isinstance(operation, Put):
                    self.write_once.refused(
                        bytes(operation.value), client_name, type(error).__name__
                    )
            return None
        self.responses.note(client_name, request, response, floor)
        return response

    async def range(self, client: StoreClient, client_name: str, request: Range) -> Ranged | None:
        """Send a range request and check its response; return None if it fails.

        A compaction error for a revision that is not compacted is reported as a violation.
        """
        floor = self.responses.floor
        compacted = self._compacted
        try:
            response = await client.range(request)
        except Compacted as error:
            if not 0 < request.revision < error.compact_revision:
                text = f"{client_name} asked for revision {request.revision} and got: {error}"
                self._violations.report("compaction-honest", text, object=client_name)
            return None
        except FutureRevision as error:
            if not request.serializable and request.revision <= floor:
                text = f"{client_name} got {error}, when {floor} was known"
                self._violations.report("answers-fresh", text, object=client_name)
            return None
        except ActorError as error:
            self._report_if_corrupt(client_name, error)
            return None
        if 0 < request.revision < compacted and not request.serializable:
            text = f"{client_name} read revision {request.revision}, when {compacted} was compacted"
            self._violations.report("compaction-honest", text, object=client_name)
        self.responses.note(client_name, request, response, floor)
        return response

    def _report_if_corrupt(self, client_name: str, error: ActorError) -> None:
        if isinstance(error, Corrupt):
            self._violations.report(
                "members-equal", f"{client_name} got: {error}", object=client_name
            )

    def process(self, client_name: str) -> str:
        """Return a new Jepsen-style process name, so none is reused after an unknown outcome."""
        self._process_count += 1
        return f"{client_name}.{self._process_count}"
