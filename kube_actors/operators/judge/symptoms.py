"""Describes how a run violated an invariant, as data for a finding's message and ID. Pure."""

from enum import Enum, auto

from attrs import evolve, frozen

from kube_actors.campaign import Exempted, Exemption
from kube_actors.operators.judge.losses import Loss
from kube_actors.operators.judge.unmet import Unmet
from kube_actors.operators.record.events import Key
from kube_actors.operators.record.fields import Difference
from kube_actors.operators.record.incidents import IncidentType, SecretValue
from kube_actors.operators.record.record import OperatorRecord


class SymptomType(Enum):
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
    QUICK_STEPS = auto()
    VARYING_COUNT = auto()
    UPDATE_DIFFERS = auto()
    UPDATE_STUCK = auto()
    ONLY_RESTART_REPAIRS = auto()
    NEVER_REPAIRED = auto()


class Weight(Enum):
    """What a symptom means for the verdict, if it needs no fault."""

    FINDING = auto()
    UNDECIDED = auto()
    """The run cannot tell a bug from something that the test lacks, so it counts as not tested."""
    NOTE = auto()
    """The behaviour is correct."""


class Doubt(Enum):
    """A reason why a symptom may not be a bug."""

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
        exemption: Why the symptom is not a finding, if the verdict must list a reason.
        at_s: The time in the run at which the symptom showed.
        step: The test's step at that time.
    """

    invariant: str
    kind: SymptomType | IncidentType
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
    weight: Weight = Weight.FINDING
    exemption: Exemption | None = None
    at_s: float = 0.0
    step: int = 0

    @property
    def is_finding(self) -> bool:
        """True if this symptom fails the test even when it occurs in a fault-free run."""
        return self.weight is Weight.FINDING and not self.exemption

    @property
    def exempted(self) -> list[Exempted]:
        """The report entry for this symptom's ``exemption``, if it has one."""
        return [self.exempted_as(self.exemption)] if self.exemption else []

    def as_note(self, exemption: Exemption | None = None) -> "Symptom":
        """Return this symptom as correct behaviour, with the ``exemption`` that is the reason."""
        return evolve(self, weight=Weight.NOTE, exemption=exemption)

    def as_undecided(self) -> "Symptom":
        """Return this symptom as something that the test could not judge."""
        return evolve(self, weight=Weight.UNDECIDED)

    def at_end_of(self, record: OperatorRecord) -> "Symptom":
        """Return this symptom with the time and the step of a record's last event."""
        at_s, step = record.moments[-1][:2] if record.moments else (0.0, 0)
        return evolve(self, at_s=at_s, step=step)

    def exempted_as(self, exemption: Exemption) -> Exempted:
        """Return a report entry saying that this symptom is tolerated, due to ``exemption``."""
        place = self.differences[0][:2] if self.differences else filter(None, [self.key])
        return Exempted(exemption, " ".join(map(str, (self.invariant, *place))))
