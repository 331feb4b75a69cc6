"""Describes how a run violated an invariant, as data for a finding's message and ID. Pure."""

from enum import Enum, auto
from typing import NamedTuple

from attrs import field, frozen

from kube_actors.campaign import Exempted, Exemption
from kube_actors.invariants import Violation
from kube_actors.operators.judge.losses import Loss
from kube_actors.operators.judge.signs import Unmet
from kube_actors.operators.record import (
    WARNINGS,
    Difference,
    IncidentType,
    Key,
    SecretValue,
    facts_of,
)


class Flaw(Enum):
    """The kinds of symptom that are found by analysing a run's record.

    Symptoms that are observed during the run are named by their ``IncidentType``.
    """

    STATED = auto()
    """A program has described the violation in its own words, with ``Record.violate``."""
    CRASH_LOOP = auto()
    STUCK_DELETION = auto()
    DIFFERENCE = auto()
    REPLACED_PASSWORD = auto()
    REGENERATED_VALUE = auto()
    LEAK = auto()
    LOSS = auto()
    UNMET_GOALS = auto()
    UNCOMPARED_WORK = auto()
    RACE = auto()
    STALE_IMAGE = auto()
    UPDATE_DIFFERS = auto()
    UPDATE_STUCK = auto()
    ONLY_RESTART_REPAIRS = auto()
    NEVER_REPAIRED = auto()


class Doubt(Enum):
    """A reason why a symptom may not be a bug, which turns it into a warning."""

    OFFLINE = auto()
    NEEDS_SERVER = auto()
    NEEDS_REAL_PODS = auto()
    NOT_RETRIED = auto()
    IGNORES_UPDATES = auto()
    IN_USE = auto()


@frozen
class Symptom:
    """The way in which a run violates an invariant. ``kind`` decides which other fields are set.

    Attributes:
        subject: The request, step, kind, image or field, or the message of an error or a check.
        detail: A further message, which varies between runs with one cause.
        count: A number of requests or exits, or the seconds of a wait.
        names: The finalizers, resources or servers, or a field's value in each run.
        check: The index of the user's check that failed.
        is_race: Whether the test passed with another fault-free ordering of requests.
    """

    invariant: str
    kind: Flaw | IncidentType
    subject: str = ""
    detail: str = ""
    count: int = 0
    key: Key | None = None
    names: tuple[str, ...] = ()
    check: int | None = None
    logged: tuple[SecretValue, ...] = ()
    differences: tuple[Difference, ...] = ()
    goals: tuple[Unmet, ...] = ()
    loss: Loss | None = None
    doubt: Doubt | None = None
    is_race: bool = False

    @property
    def is_warning(self) -> bool:
        """True if this symptom is only a warning when it occurs in a fault-free run."""
        return self.invariant in WARNINGS and self.kind is not Flaw.REPLACED_PASSWORD

    def exempted_as(self, exemption: Exemption) -> Exempted:
        """Return a report entry saying that this symptom is tolerated, due to ``exemption``."""
        place = self.differences[0][:2] if self.differences else filter(None, [self.key])
        return Exempted(exemption, " ".join(map(str, (self.invariant, *place))))


class Ruling(NamedTuple):
    """The outcome of judging runs: a finding, a warning or neither, and what was tolerated."""

    symptom: Symptom | None = None
    is_warning: bool = False
    exempted: frozenset[Exempted] = frozenset()

    @property
    def is_finding(self) -> bool:
        """True if the runs have a symptom that fails the test."""
        return self.symptom is not None and not self.is_warning


@frozen
class JudgedViolation(Violation):
    """A violation in ``Record.violations``, with the ``symptom`` that its text describes."""

    symptom: Symptom = field(kw_only=True, repr=False)


def symptom_of(violation: Violation) -> Symptom:
    """Return the symptom behind a violation."""
    if isinstance(violation, JudgedViolation):
        return violation.symptom
    detail, stuck, check, logged = facts_of(violation)
    text = violation.text.removesuffix(detail)
    return Symptom(
        violation.invariant, Flaw.STATED, text, detail, key=stuck, check=check, logged=logged
    )
