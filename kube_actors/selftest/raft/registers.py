"""The state machine of a simulated member: registers, and each client's last request.

A request is one object that all members share; the log carries only its number. That keeps runs
fast and snapshots small.
"""

from typing import Final

from attrs import Factory, define

from kube_actors.raft import AlreadyAnswered, ClientRequest, Sessions, SessionUnknown

WRITE: Final = "write"
READ: Final = "read"
CAS: Final = "cas"
NO_SESSION: Final = -2
"""The result of a request whose session expired: it has no effect and gets no response."""
ALL_SESSIONS: Final = 1_000_000


@define(eq=False)
class Operation:
    """One request of one client and what became of it.

    ``outcome``: "" while it is under way, "ok", "fail" (surely without effect) or "unknown".
    ``position``: the log index at which it took effect, or whose state was read.
    """

    number: int
    client: int
    kind: str
    key: int
    value: int
    expected: int
    size: int
    data: bytes = Factory(lambda self: (b"%d" % self.number).ljust(self.size), takes_self=True)
    invoked_us: int = 0
    returned_us: int = -1
    outcome: str = ""
    result: int = 0
    position: int = 0
    target_member: int = 0
    incarnation: int = 0
    tries: int = 0

    def __repr__(self) -> str:
        text = f"{self.kind} r{self.key}"
        if self.kind != READ:
            text += f" {self.expected}→{self.value}" if self.kind == CAS else f" = {self.value}"
        return f"{text} by client {self.client}"


class Registers:
    """The replicated state machine of the Raft simulation: integer registers by key.

    A register in ``values`` is 0 before its first write. ``last`` maps each client to the number
    and result of its last request, to detect duplicates.
    """

    __slots__ = ("last", "values")

    def __init__(self, sessions_max: int = ALL_SESSIONS) -> None:
        self.values: dict[int, int] = {}
        self.last: dict[int, tuple[int, int]] = {}

    def apply(self, operation: Operation, index: int) -> tuple[bool, int]:
        """Apply a request once; a repeated one has no effect and gets the same response.

        Returns whether it was executed now, and its result: 1, or 0 for a failed comparison.
        """
        last = self.last.get(operation.client)
        if last is not None:
            last_number, last_result = last
            if operation.number == last_number:
                return False, last_result
            if operation.number < last_number:
                return False, 0
        result = self.perform(operation)
        self.last[operation.client] = (operation.number, result)
        return True, result

    def perform(self, operation: Operation) -> int:
        """Apply a request; return 0 if its comparison failed."""
        if operation.kind == WRITE or self.values.get(operation.key, 0) == operation.expected:
            self.values[operation.key] = operation.value
            return 1
        return 0

    def copy(self) -> "Registers":
        """Return equal registers that share nothing with these."""
        other = type(self)()
        other.values = dict(self.values)
        other.last = dict(self.last)
        return other


class SessionedRegisters(Registers):
    """Registers that detect duplicate requests with the ``Sessions`` of ``kube_actors.raft``.

    A client's first request opens its session, and ``names`` maps each client to its session's ID.
    A new request acknowledges the responses to all of that client's earlier ones.
    """

    __slots__ = ("names", "sessions", "sessions_max")

    def __init__(self, sessions_max: int = ALL_SESSIONS) -> None:
        super().__init__()
        self.names: dict[int, int] = {}
        self.sessions_max = sessions_max
        self.sessions = Sessions(sessions_max=sessions_max)

    def apply(self, operation: Operation, index: int) -> tuple[bool, int]:
        """Apply a request through its client's session, opening the session if it is the first.

        Returns whether it was executed now, and its result. The result is 0 for a request older
        than the last answered one, and ``NO_SESSION`` if the session was evicted.
        """
        session_id = self.names.get(operation.client)
        if session_id is None:
            session_id = self.names[operation.client] = self.sessions.open(index)
        number = operation.number
        request = ClientRequest(session_id, number, operation.data, number)
        executed = False

        def perform(_: bytes) -> bytes:
            nonlocal executed
            executed = True
            return bytes((self.perform(operation),))

        try:
            reply = self.sessions.apply(index, request, perform)
        except AlreadyAnswered:
            return False, 0
        except SessionUnknown:
            return False, NO_SESSION
        return executed, reply[0]

    def copy(self) -> "SessionedRegisters":
        """Return equal registers; the sessions go through their bytes, as in a snapshot."""
        other = type(self)(self.sessions_max)
        other.values = dict(self.values)
        other.names = dict(self.names)
        other.sessions.restore(self.sessions.to_bytes())
        return other
