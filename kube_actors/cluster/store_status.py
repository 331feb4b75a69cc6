"""Response types of the debug API for store administration and fault injection."""

from collections.abc import Mapping
from typing import Any, Final

from kube_actors._base.frozen import frozen
from kube_actors.serialization import StrictConverter
from kube_actors.store import Alarm, MemberInfo, MemberStatus

_ANSWERS: Final = StrictConverter(camel=True)
_MESSAGES: Final = StrictConverter()
"""Serializes the store's own messages, whose field names are not converted to camel case."""


@frozen
class Members:
    """The members of the Raft group."""

    members: tuple[MemberInfo, ...]


@frozen
class Added(Members):
    """A new learner. ``can_join`` is False if all masters run in one process: none can join it."""

    can_join: bool


@frozen
class Alarms:
    """The active alarms."""

    alarms: tuple[Alarm, ...]


@frozen
class MemberSizes:
    """The storage sizes of one store member, in bytes."""

    member: int
    leader: int
    size_bytes: int
    in_use_bytes: int
    log_bytes: int

    @classmethod
    def of(cls, status: MemberStatus) -> "MemberSizes":
        """Extract the sizes from a member's status."""
        return cls(
            status.member,
            status.leader,
            status.size_bytes,
            status.size_in_use_bytes,
            status.log_bytes,
        )


@frozen
class Defragmented:
    """A store member's storage sizes before and after its defragmentation."""

    before: MemberSizes
    after: MemberSizes


@frozen
class DefragmentedStore:
    """The defragmentation result of each member, or why it ``failed``, by master number."""

    members: Mapping[str, Defragmented]
    failed: Mapping[str, str]


@frozen
class Rebuilt:
    """The result of discarding a master's store data so that it is replicated again.

    ``master`` is the master's number, and ``member`` the Raft member number that it had before.
    """

    master: int
    member: int


def to_json_data(answer: Any) -> dict[str, Any]:
    """Convert a response to plain JSON data."""
    boundary = _MESSAGES if isinstance(answer, Members | Alarms) else _ANSWERS
    written: dict[str, Any] = boundary.write(answer)
    return written
