"""Request deduplication (Raft client sessions): a request forwarded twice is applied once.

Each member numbers the requests that it accepts. ``incarnation`` here is its run ID, which grows
with every start. A request also carries ``floor``: the member no longer waits for any request with
a lower number, so those numbers need not be remembered. Requests from an older run are rejected:
nothing waits for them, and their clients were told that the outcome is unknown.
"""

from collections.abc import Iterable

from kube_actors.store.state.frozen import FrozenSession
from kube_actors.store.state.lineage import RUNS_KEPT, Lineage, Runs


class _Session:
    __slots__ = ("applied", "earlier", "floor", "incarnation")

    def __init__(self, incarnation: int, earlier: tuple[int, ...]) -> None:
        self.incarnation = incarnation
        self.earlier = earlier
        self.floor = 0
        self.applied: set[int] = set()


class Sessions:
    """Remembers which requests of each member were applied, so that none is applied twice."""

    def __init__(self) -> None:
        self._sessions: dict[int, _Session] = {}
        self.lineage: Lineage = ()
        """The runs that have had a request applied. The tuple is replaced when one is added."""

    def _update_lineage(self) -> None:
        self.lineage = tuple(
            Runs(member, (*session.earlier, session.incarnation))
            for member, session in sorted(self._sessions.items())
        )

    def admit(self, member: int, incarnation: int, sequence: int, floor: int) -> bool:
        """Record a request as applied and return whether it is new."""
        session = self._sessions.get(member)
        if session is None or incarnation > session.incarnation:
            earlier = (0,) if session is None else (*session.earlier, session.incarnation)
            session = self._sessions[member] = _Session(incarnation, earlier[-RUNS_KEPT:])
            self._update_lineage()
        applied, old_floor = session.applied, session.floor
        if incarnation < session.incarnation or sequence < old_floor or sequence in applied:
            return False
        applied.add(sequence)
        if floor > old_floor:
            if floor - old_floor <= len(applied):
                for old_sequence in range(old_floor, floor):
                    applied.discard(old_sequence)
            else:
                session.applied = {sequence for sequence in applied if sequence >= floor}
            session.floor = floor
        return True

    def has_applied(self, member: int, incarnation: int, sequence: int) -> bool:
        """Check whether a request was applied or is too old to be applied."""
        session = self._sessions.get(member)
        if session is None or incarnation > session.incarnation:
            return False
        is_current_run = incarnation == session.incarnation
        return not is_current_run or sequence < session.floor or sequence in session.applied

    def incarnation(self, member: int) -> int:
        """Return the ID of a member's latest run that proposed a request, or 0 if none did."""
        session = self._sessions.get(member)
        return session.incarnation if session is not None else 0

    def freeze(self) -> tuple[FrozenSession, ...]:
        """Return an immutable copy of the request deduplication state, for a snapshot."""
        return tuple(
            FrozenSession(
                member,
                session.incarnation,
                session.floor,
                tuple(sorted(session.applied)),
                session.earlier,
            )
            for member, session in sorted(self._sessions.items())
        )

    @classmethod
    def restore(cls, frozen: Iterable[FrozenSession]) -> "Sessions":
        """Rebuild the request deduplication state from a snapshot."""
        self = cls()
        for frozen_session in frozen:
            session = self._sessions[frozen_session.member] = _Session(
                frozen_session.incarnation, frozen_session.earlier
            )
            session.floor = frozen_session.floor
            session.applied = set(frozen_session.applied)
        self._update_lineage()
        return self
