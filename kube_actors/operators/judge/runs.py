"""Judges one run: which incidents violate an invariant, and when the run may stop. Pure."""

from collections.abc import Iterator
from typing import Final

from attrs import evolve, frozen

from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.judge.exemptions import BY_DESIGN
from kube_actors.operators.judge.judged_record import JudgedRecord
from kube_actors.operators.judge.losses import loss
from kube_actors.operators.judge.passwords import replaced_passwords
from kube_actors.operators.judge.patterns import is_ignored
from kube_actors.operators.judge.permissions import lack_of_progress
from kube_actors.operators.judge.rollouts import rollouts
from kube_actors.operators.judge.symptoms import Symptom, SymptomType
from kube_actors.operators.plan import OperatorTest
from kube_actors.operators.record.events import Change, Key, RestartRequested
from kube_actors.operators.record.fields import COUNT, Difference
from kube_actors.operators.record.incidents import Incident, IncidentType
from kube_actors.operators.record.record import NON_FATAL, OperatorRecord

_VIOLATES: Final = {
    IncidentType.HOT_LOOP: "quiescence",
    IncidentType.NO_QUIESCENCE: "quiescence",
    IncidentType.LIVELOCK: "quiescence",
    IncidentType.EXIT_AT_START: "alive",
    IncidentType.API_UNUSED: "alive",
    IncidentType.CRD_ABSENT: "alive",
    IncidentType.WEBHOOK_DOWN: "alive",
    IncidentType.WEBHOOK_SILENT: "goal",
    IncidentType.SIDECAR_CRASHING: "goal",
    IncidentType.POD_CANNOT_START: "goal",
    IncidentType.IMAGE_MISSING: "goal",
    IncidentType.STEP_TIMEOUT: "expect",
    IncidentType.CHECK_FAILED: "always",
    IncidentType.CLUSTER_ERROR: "internal-error",
    IncidentType.SECRET_LOGGED: "no-secret-logged",
}
"""The incidents that violate an invariant by themselves."""
_LACKS: Final = (
    IncidentType.WEBHOOK_SILENT,
    IncidentType.SIDECAR_CRASHING,
    IncidentType.IMAGE_MISSING,
)
"""The incidents which show that a part of the operator did not take part in the test."""
RETAINED: Final = ("persistentvolumeclaims", "persistentvolumes", "volumesnapshots")
"""The resources that hold data, which Kubernetes' own controllers also keep after a deletion."""
_VOIDS_RUN: Final = (IncidentType.LIVELOCK, IncidentType.CLUSTER_ERROR)
"""The incidents that fail a run even if the test has turned their invariant off."""
_EXITS_MAX, _EXITS_EXCUSED_PER_FAULT = 3, 3
"""The exits that count as a crash loop, and the further exits that each injected fault allows."""


@frozen
class Expectations:
    """The criteria for one run: the test's invariants, and the final state of ``fault_free``.

    ``steps`` is the number of the test's steps. The other attributes are copied from the test.
    """

    fault_free: OperatorRecord | None
    mask: Mask
    steps: int
    without: frozenset[str] = frozenset()
    real_time: bool = False
    logged_keys: frozenset[str] = frozenset()

    @classmethod
    def of(
        cls, test: OperatorTest, fault_free: OperatorRecord | None = None, mask: Mask | None = None
    ) -> "Expectations":
        """Return a test's pass criteria. Without a mask, only its ``ignore`` fields are masked."""
        mask = mask or Mask(test.uncompared, given=test.given)
        real_time = test.operator.real_time
        return cls(fault_free, mask, len(test.steps), test.without, real_time, test.logged_keys)

    def matters(self, change: Change) -> bool:
        """Check whether a change of an object alters any field that is compared between runs."""
        return self.mask.matters(change)

    def may_stop_waiting(self, record: OperatorRecord, wait: Incident) -> bool:
        """Check whether the run has reached the state that ``wait`` names, and so can go on."""
        return all(each.invariant in self.without for each in self._pending(record, wait))

    def may_stop_run(self, record: OperatorRecord) -> bool:
        """Check whether the run's latest incident is a failure, which ends the run."""
        symptom = self._symptom(record, record.incidents[-1])
        return symptom is not None and symptom.invariant not in NON_FATAL

    def judge(self, record: OperatorRecord) -> JudgedRecord:
        """Return a run's record with its symptoms and leaks."""
        symptoms: dict[str, Symptom] = {}
        for symptom in self._symptoms(record):
            symptoms.setdefault(symptom.invariant, symptom)
        return JudgedRecord.of(
            record,
            symptoms=symptoms,
            leaks=frozenset(key.resource for key in self._leaks(record, record.remaining)),
            hot_loop=any(each.kind is IncidentType.HOT_LOOP for each in symptoms.values()),
        )

    def _symptoms(self, record: OperatorRecord) -> Iterator[Symptom]:
        """Yield the symptoms that the run's incidents show.

        After the first failure, only logged secrets and incidents that invalidate the run count.
        """
        has_failed = False
        for incident in record.incidents:
            if has_failed and incident.type not in (*_VOIDS_RUN, IncidentType.SECRET_LOGGED):
                continue
            until_then = evolve(record, moments=record.moments[: incident.position])
            if symptom := self._symptom(until_then, incident):
                has_failed |= symptom.invariant not in NON_FATAL
                yield symptom.at_end_of(until_then)

    def _leaks(self, record: OperatorRecord, remaining: tuple[Key, ...]) -> list[Key]:
        """Return the objects, of those ``remaining`` after the clean-up, that count as leaked."""
        objects = record.objects if remaining else {}
        return [key for key in remaining if not self.mask.may_remain(key, objects)]

    def _symptom(self, record: OperatorRecord, incident: Incident) -> Symptom | None:
        """Return an incident's first symptom. ``record`` holds the run up to that incident."""
        for symptoms in (self._pending(record, incident), self._lasting(record, incident)):
            for symptom in symptoms:
                if symptom.invariant not in self.without or incident.type in _VOIDS_RUN:
                    return symptom
        return None

    def _pending(self, record: OperatorRecord, wait: Incident) -> Iterator[Symptom]:
        """Yield what is still wrong at the end of a wait, though a longer wait may fix it."""
        if wait.stuck:
            yield Symptom(
                "finalizers", SymptomType.STUCK_DELETION, key=wait.stuck, names=wait.names
            )
        if wait.type is IncidentType.FINAL_STATE_AWAITED:
            if wait.subject:
                yield Symptom("expect", IncidentType.CHECK_FAILED, wait.subject, check=wait.check)
            if self.fault_free and (differences := self.mask.compare(record, self.fault_free)):
                yield Symptom("final-state", SymptomType.DIFFERENCE, differences=tuple(differences))
        elif wait.type is IncidentType.RESTART_AWAITED:
            yield from self._changed_by_restart(record)
        elif leaks := self._leaks(record, wait.remaining):
            wrong = [key for key in leaks if self.fault_free or key.resource not in RETAINED]
            symptom = Symptom("no-leak", SymptomType.LEAK, key=(wrong or leaks)[0])
            yield symptom if wrong else symptom.as_note(BY_DESIGN)

    def _lasting(self, record: OperatorRecord, incident: Incident) -> Iterator[Symptom]:
        """Yield the violations that an incident shows, and that waiting longer cannot fix."""
        kind = incident.type
        if kind in _VIOLATES:
            if not (incident.logged and incident.logged[0].name in self.logged_keys):
                symptom = Symptom(_VIOLATES[kind], kind, incident.subject, count=incident.count)
                symptom = evolve(symptom, check=incident.check, logged=incident.logged)
                yield symptom.as_undecided() if kind in _LACKS else symptom
        elif kind is IncidentType.EXIT:
            earlier = (each for each in record.incidents if each.position <= incident.position)
            exits = sum(each.type is kind for each in earlier)
            if exits >= _EXITS_MAX + _EXITS_EXCUSED_PER_FAULT * len(record.injected):
                yield Symptom("alive", SymptomType.CRASH_LOOP, detail=incident.subject, count=exits)
        elif kind is IncidentType.STEPS_ENDED and self.steps and not self.fault_free:
            if unmet := lack_of_progress(record, incident.names):
                yield Symptom("progress", SymptomType.UNMET_GOALS, goals=(unmet,))
        elif kind is IncidentType.FINAL_STATE_AWAITED and self.fault_free:
            if lost := loss(record, self.fault_free, self.steps, real_time=self.real_time):
                yield Symptom("no-loss", SymptomType.LOSS, key=lost.key, loss=lost)
            yield from self._replaced_under_faults(record, self.fault_free)

    def _changed_by_restart(self, record: OperatorRecord) -> Iterator[Symptom]:
        """Yield a symptom if the test's final restart of the operator changed the final state."""
        events = [moment.what for moment in record.moments]
        position = events.index(RestartRequested())
        state = dict(record.end)
        for change in (event for event in events[position:] if isinstance(event, Change)):
            state.pop(change.key, None)
            state |= {change.key: change.after} if change.after else {}
        before = evolve(record, moments=record.moments[:position])
        differences = self.mask.learn_volatile([before]).compare(evolve(record, end=state), before)
        restarted = (each.difference for each in rollouts(record.moments[position:]))
        differences = differences or [
            each for each in restarted if not is_ignored(*each[:2], self.mask.ignored)
        ]
        if not differences:
            return
        replaced = {each.difference[:2] for each in replaced_passwords(record, self.mask.names)}
        passwords = [each for each in differences if each[:2] in replaced]
        kind = SymptomType.REPLACED_PASSWORD if passwords else SymptomType.DIFFERENCE
        symptom = Symptom("idempotent", kind, differences=tuple(passwords or differences))
        is_renewal = not passwords and all(_is_renewal(each, record) for each in differences)
        yield symptom.as_note() if is_renewal else symptom

    def _replaced_under_faults(
        self, record: OperatorRecord, fault_free: OperatorRecord
    ) -> Iterator[Symptom]:
        """Find a password that changes under a fault, and never does without faults.

        A password is reported if an operator restart preceded the change, or if its field is
        masked. The ``final-state`` check covers the other passwords.
        """
        mask = self.mask
        for replacement in replaced_passwords(record, mask.names):
            difference, field = replacement.difference, replacement.field
            is_usual = any(
                each.field == field for each in replaced_passwords(fault_free, mask.names)
            )
            is_suspect = replacement.is_after_restart or field in mask.learned
            if is_suspect and not (is_usual or is_ignored(*difference[:2], mask.ignored)):
                yield Symptom(
                    "idempotent", SymptomType.REPLACED_PASSWORD, differences=(difference,)
                )


def _is_renewal(difference: Difference, record: OperatorRecord) -> bool:
    """Check for a certificate, or for a field of an object that the operator writes at each start.

    ``difference`` must not be a replaced password.
    """
    key, path, *_ = difference
    if path == COUNT or path.startswith(".spec.template."):
        return False
    at_start = (event for _, step, event in record.moments if not step)
    is_own = any(isinstance(event, Change) and event.key == key for event in at_start)
    return is_own or key.resource == "secrets" or path.endswith(".caBundle")
