"""The operations that a run made through the ``--client`` file, with their outcomes."""

from typing import Any, Literal, NamedTuple

from attrs import frozen

Outcome = Literal["ok", "fail", "info"]
"""Jepsen's outcomes: ``ok`` took effect, ``fail`` certainly did not, ``info`` is unknown."""


class Operation(NamedTuple):
    """One call of a client file's function.

    Attributes:
        member: The pod to whose address the client was connected, if any.
        function: The workload's name for it, such as ``txn``.
        value: Its argument; for ``cas``, the old and the new value.
        invoked: The position of its invocation among all invocations and outcomes.
        returned: The position of its outcome; 0 if that is unknown.
        ended_s: When it returned, or its client stopped waiting.
        error: Why its outcome is unknown.
        final: True for a read of the last round, after all other operations.
    """

    client: int
    member: str
    function: str
    key: int
    value: Any
    invoked: int
    began_s: float
    outcome: Outcome = "info"
    result: Any = None
    returned: int = 0
    ended_s: float = 0.0
    error: str = ""
    final: bool = False


@frozen
class OperationHistory:
    """The operations of one run, in the order of their invocations.

    Attributes:
        model: The workload, as ``--model`` names it.
        subject: The Service or workload that got the operations.
        functions: The kinds of operation of which some must succeed.
        earlier: The operations of earlier runs on the same application that still matter.
        final_reads: How many distinct (member, request) pairs need a successful final read.
    """

    model: str
    subject: str
    functions: tuple[str, ...]
    operations: tuple[Operation, ...]
    earlier: tuple[Operation, ...] = ()
    final_reads: int = 0
