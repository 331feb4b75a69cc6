"""Unmet goals: the evidence that an operator has not finished its work."""

from enum import Enum, auto
from typing import NamedTuple

from kube_actors.operators.record.events import Key


class UnmetType(Enum):
    """The kinds of ``Unmet`` goal, such as a failing handler."""

    FAILING_HANDLER = auto()
    UNSCHEDULABLE = auto()
    BAD_CONDITION = auto()
    NOT_STARTING = auto()
    BAD_PHASE = auto()
    FAILING_REQUEST = auto()
    FAILING_CONNECTION = auto()
    FORBIDDEN = auto()
    NO_WRITE = auto()
    NO_READ = auto()
    ONLY_BOOKKEEPING = auto()
    LOGGED_GIVING_UP = auto()
    LOGGED_LAST = auto()
    LOGGED_REPEATEDLY = auto()
    ENDLESS_ROLLOUT = auto()
    INVALID_OWNER = auto()


class Unmet(NamedTuple):
    """One piece of evidence that the operator has not finished its work.

    Attributes:
        key: The object that shows the unfinished work, if any.
        subject: The handler, condition, phase, request or server.
        message: What the operator or the cluster says about the subject, or a request's status
            code.
    """

    kind: UnmetType
    key: Key | None = None
    subject: str = ""
    message: str = ""

    @property
    def is_from_log(self) -> bool:
        """True if only the operator's log shows this sign of unfinished work.

        Such a sign may raise a doubt, but does not by itself excuse a difference between two runs.
        """
        return self.kind in (
            UnmetType.LOGGED_GIVING_UP,
            UnmetType.LOGGED_LAST,
            UnmetType.LOGGED_REPEATEDLY,
        )
