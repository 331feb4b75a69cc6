"""Exceptions of the Raft package.

``ProposalDropped`` and ``ReadDropped`` are routine: nothing happened, so retry elsewhere or later.
``LogCompacted`` and ``LogUnavailable`` name a log index that cannot be read. ``CorruptState`` and
``SafetyViolation`` mean that an invariant was violated (a disk lost acknowledged data, two leaders
share a term): the member must stop.
"""

from enum import StrEnum


class RaftError(Exception):
    """Base class of the exceptions of this package."""


class DropReason(StrEnum):
    """Reason why a proposal, read or transfer was rejected; nothing was changed."""

    NO_LEADER = "no leader is known"
    NOT_LEADER = "this member is not the leader and proposal forwarding is disabled"
    TRANSFERRING = "leadership is being transferred"
    UNCOMMITTED_LIMIT = "too many uncommitted bytes"
    REMOVED = "this member is no longer a voter"
    CHANGE_PENDING = "another configuration change is not committed yet"
    NOT_CAUGHT_UP = "the learner has not caught up"
    CHANGE_REFUSED = "the configuration does not allow this change now"


class ProposalDropped(RaftError):
    """The proposal was neither appended nor forwarded, so this attempt can never commit."""

    def __init__(self, reason: DropReason) -> None:
        super().__init__(f"proposal dropped: {reason.value}")
        self.reason = reason


class ReadDropped(RaftError):
    """The read index request was dropped; no ``ReadState`` will follow."""

    def __init__(self, reason: DropReason) -> None:
        super().__init__(f"read dropped: {reason.value}")
        self.reason = reason


class TransferRejected(RaftError):
    """Leadership cannot be transferred to ``target`` now."""

    def __init__(self, target: int, reason: str) -> None:
        super().__init__(f"cannot transfer leadership to member {target}: {reason}")
        self.target = target


class LogCompacted(RaftError):
    """The entry at ``index`` has been compacted out of the log."""

    def __init__(self, index: int, first_index: int) -> None:
        super().__init__(f"entry {index} is compacted, the log begins at {first_index}")
        self.index = index
        self.first_index = first_index


class LogUnavailable(RaftError):
    """``index`` is beyond the end of the log."""

    def __init__(self, index: int, last_index: int) -> None:
        super().__init__(f"entry {index} does not exist, the log ends at {last_index}")
        self.index = index
        self.last_index = last_index


class InvalidChange(RaftError, ValueError):
    """The configuration change can never be applied to this configuration."""


class UnknownMessage(RaftError, TypeError):
    """``step`` received something that is not a valid Raft message for this member."""


class BadChunk(RaftError, ValueError):
    """A snapshot chunk or chunk reply is malformed or does not match its transfer."""


class SessionUnknown(RaftError, LookupError):
    """A client's session (used to deduplicate its requests) does not exist, or no longer exists.

    An earlier attempt of the request may or may not have been applied.
    """

    def __init__(self, session: int) -> None:
        super().__init__(f"session {session} is not known: open a new one")
        self.session = session


class AlreadyAnswered(RaftError):
    """A client's request is a late duplicate, and was not applied again.

    The client has already confirmed that it received the reply to this request.
    """

    def __init__(self, session: int, sequence: int) -> None:
        super().__init__(
            f"request {sequence} of session {session} is a duplicate: the client has already "
            "acknowledged its reply"
        )
        self.session = session
        self.sequence = sequence


class SessionFull(RaftError):
    """The session holds too many unacknowledged replies; the request was not applied."""

    def __init__(self, session: int, replies_max: int) -> None:
        super().__init__(
            f"session {session} holds {replies_max} unacknowledged replies: acknowledge some first"
        )
        self.session = session


class BadSessions(RaftError, ValueError):
    """The bytes of a serialized client session table, or of a client request, cannot be decoded."""


class CorruptState(RaftError):
    """The state recovered from disk is inconsistent; starting from it could lose data."""


class SafetyViolation(RaftError):
    """An invariant of Raft was broken by a peer, a disk or the caller: stop this member."""
