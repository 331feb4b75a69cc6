"""Client sessions: each request is applied once, however often it is sent (thesis 6.3).

A client that gets no reply retries, so a request may appear in the log twice. ``Sessions`` is part
of the replicated state machine and caches each reply until the client acknowledges it. Its state
depends only on the log, so it is identical on all members: a session's ID is the index of the entry
that opened it, and the least recently used session is evicted when there are too many. Requests of
an evicted session are rejected, because they may already have been applied.
"""

import struct
from collections.abc import Callable
from typing import Final

from attrs import define, field, frozen

from kube_actors.raft.errors import AlreadyAnswered, BadSessions, SessionFull, SessionUnknown

_REQUEST: Final = struct.Struct(">QQQ")
_HEADER: Final = struct.Struct(">Q")
_SESSION: Final = struct.Struct(">QQQQQ")
_REPLY: Final = struct.Struct(">QQ")
NUMBER_MAX: Final = (1 << 64) - 1


def _check_uint64(_: object, attribute: object, value: int) -> None:
    if not 0 <= value <= NUMBER_MAX:
        raise ValueError(f"{getattr(attribute, 'name', '')} does not fit in 64 bits: {value}")


@frozen
class ClientRequest:
    """A client's command, with the session ID and sequence number used to deduplicate it.

    With ``answered_below`` the client confirms that it has the replies for all lower sequence
    numbers. Those cached replies are dropped, and the requests are never applied again. Raises
    ValueError if a number does not fit in 64 unsigned bits.
    """

    session: int = field(validator=_check_uint64)
    sequence: int = field(validator=_check_uint64)
    command: bytes
    answered_below: int = field(default=0, validator=_check_uint64)

    def to_bytes(self) -> bytes:
        """Encode as the data of an entry."""
        return _REQUEST.pack(self.session, self.sequence, self.answered_below) + self.command

    @classmethod
    def from_bytes(cls, data: bytes) -> "ClientRequest":
        """Decode the output of ``to_bytes``. Raises BadSessions."""
        if len(data) < _REQUEST.size:
            raise BadSessions(f"a request of {len(data)} bytes, at least {_REQUEST.size} expected")
        session, sequence, answered_below = _REQUEST.unpack_from(data)
        return cls(session, sequence, data[_REQUEST.size :], answered_below)


@define
class _Session:
    """One session: cached ``replies`` by sequence number, and the log ``time`` of its last use."""

    last_index: int
    time: int
    answered_below: int
    replies: dict[int, bytes]


class Sessions:
    """The table of client sessions, which caches replies so that a retry is not applied again.

    It is part of the replicated state machine. So its limits, ``sessions_max`` and ``replies_max``
    (per session), must be the same at all members.
    """

    __slots__ = ("_replies_max", "_sessions", "_sessions_max")

    def __init__(self, *, sessions_max: int = 10_000, replies_max: int = 1_000) -> None:
        """Create an empty session table. Raises ValueError if a limit is below 1."""
        if sessions_max < 1 or replies_max < 1:
            raise ValueError(
                f"sessions_max and replies_max must be at least 1, not {sessions_max} and "
                f"{replies_max}"
            )
        self._sessions_max = sessions_max
        self._replies_max = replies_max
        self._sessions: dict[int, _Session] = {}  # The least recently used first.

    def __len__(self) -> int:
        return len(self._sessions)

    def __contains__(self, session: int) -> bool:
        return session in self._sessions

    def open(self, index: int, *, time: int = 0) -> int:
        """Open a session for the entry at ``index`` and return its ID.

        Evicts the least recently used session if there are too many.
        """
        self._sessions[index] = _Session(index, time, 0, {})
        if len(self._sessions) > self._sessions_max:
            del self._sessions[next(iter(self._sessions))]
        return index

    def apply(
        self,
        index: int,
        request: ClientRequest,
        perform: Callable[[bytes], bytes],
        *,
        time: int = 0,
    ) -> bytes:
        """Apply the request in the entry at ``index`` at most once, and return its reply.

        ``perform`` is called only the first time; duplicates get the cached reply. Raises
        SessionUnknown, AlreadyAnswered or SessionFull, in which case no member calls ``perform``.
        """
        session = self._sessions.pop(request.session, None)
        if session is None:
            raise SessionUnknown(request.session)
        self._sessions[request.session] = session
        session.last_index = index
        session.time = max(session.time, time)
        if request.answered_below > session.answered_below:
            session.answered_below = request.answered_below
            acknowledged = [
                sequence for sequence in session.replies if sequence < request.answered_below
            ]
            for sequence in acknowledged:
                del session.replies[sequence]
        if request.sequence in session.replies:
            return session.replies[request.sequence]
        if request.sequence < session.answered_below:
            raise AlreadyAnswered(request.session, request.sequence)
        if len(session.replies) >= self._replies_max:
            raise SessionFull(request.session, self._replies_max)
        reply = session.replies[request.sequence] = perform(request.command)
        return reply

    def expire(self, before_time: int) -> tuple[int, ...]:
        """Close the sessions last used before ``before_time``, and return their IDs.

        The time must come from the log (a timestamp in a leader's entry), never from the local
        clock.
        """
        expired_ids = tuple(
            session_id
            for session_id, session in self._sessions.items()
            if session.time < before_time
        )
        for session_id in expired_ids:
            del self._sessions[session_id]
        return expired_ids

    def close(self, session: int) -> bool:
        """Close a session at its client's request; return True if it existed."""
        return self._sessions.pop(session, None) is not None

    def to_bytes(self) -> bytes:
        """Encode for the snapshot of the state machine; equal states give equal bytes."""
        parts = [_HEADER.pack(len(self._sessions))]
        for session_id, session in self._sessions.items():
            parts.append(
                _SESSION.pack(
                    session_id,
                    session.last_index,
                    session.time,
                    session.answered_below,
                    len(session.replies),
                )
            )
            for sequence, reply in session.replies.items():
                parts += (_REPLY.pack(sequence, len(reply)), reply)
        return b"".join(parts)

    def restore(self, data: bytes) -> None:
        """Load the state encoded by ``to_bytes``. Raises BadSessions, changing nothing."""
        sessions: dict[int, _Session] = {}
        try:
            (count,) = _HEADER.unpack_from(data)
            offset = _HEADER.size
            for _ in range(count):
                session_id, last_index, time, answered_below, reply_count = _SESSION.unpack_from(
                    data, offset
                )
                offset += _SESSION.size
                session = sessions[session_id] = _Session(last_index, time, answered_below, {})
                for _ in range(reply_count):
                    sequence, size = _REPLY.unpack_from(data, offset)
                    offset += _REPLY.size + size
                    session.replies[sequence] = data[offset - size : offset]
                if len(session.replies) != reply_count:
                    raise BadSessions(f"session {session_id} has two replies to one request")
        except struct.error as error:
            raise BadSessions(
                f"session data is truncated after {len(data)} bytes: {error}"
            ) from error
        if offset != len(data) or len(sessions) != count:
            raise BadSessions(f"{len(data)} bytes of sessions where {offset} were announced")
        self._sessions = sessions
