"""Incidents: things noticed in a test run, such as an operator's exit or the end of a wait."""

from enum import StrEnum, auto
from typing import NamedTuple

from attrs import field, frozen

from kube_actors.operators.record.events import Key

HOT_LOOP_WINDOW_S = 10
"""The time within which the requests of a ``HOT_LOOP`` are counted."""


class SecretValue(NamedTuple):
    """One value of a Secret, by its key in ``data``."""

    name: str
    secret: Key

    def __str__(self) -> str:
        return f"{self.name} of {self.secret}"


class IncidentType(StrEnum):
    """The kinds of ``Incident``.

    A name that ends in ``AWAITED`` means that the run has stopped waiting for something.
    """

    HOT_LOOP = auto()
    NO_QUIESCENCE = auto()
    LIVELOCK = auto()
    EXIT = auto()
    EXIT_AT_START = auto()
    API_UNUSED = auto()
    CRD_ABSENT = auto()
    WEBHOOK_DOWN = auto()
    WEBHOOK_SILENT = auto()
    SIDECAR_CRASHING = auto()
    POD_CANNOT_START = auto()
    IMAGE_MISSING = auto()
    STEP_TIMEOUT = auto()
    CHECK_FAILED = auto()
    CLUSTER_ERROR = auto()
    SECRET_LOGGED = auto()
    STEPS_ENDED = auto()
    DELETION_AWAITED = auto()
    FINAL_STATE_AWAITED = auto()
    RESTART_AWAITED = auto()
    CLEAN_UP_AWAITED = auto()


@frozen
class Incident:
    """Something noticed during a run that may violate an invariant, such as an operator's exit.

    Attributes:
        subject: The request, step or kind, or the message of an error or of a user's check.
        count: How often the operator repeated the request in ``subject``.
        check: The index of the user's check that failed.
        stuck: An object that the user has deleted, and that is still terminating.
        names: The finalizers of ``stuck``, or the resources that the steps changed.
        remaining: The operator's objects that are left after the clean-up.
        logged: The secret that is in the output, and then other secrets in the same lines.
        position: How many ``Record.moments`` precede the incident.
    """

    type: IncidentType = field(converter=IncidentType)
    subject: str = ""
    count: int = 0
    check: int | None = None
    stuck: Key | None = None
    names: tuple[str, ...] = ()
    remaining: tuple[Key, ...] = ()
    logged: tuple[SecretValue, ...] = ()
    position: int = 0
