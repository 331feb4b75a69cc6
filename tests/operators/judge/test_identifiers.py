"""The ids that users have stored stay valid, however the findings are worded."""

import pytest

from kube_actors.operators import Difference, JudgedRecord, Key
from kube_actors.operators.judge import Doubt, Failure, Symptom, SymptomType, Unmet, UnmetType
from kube_actors.operators.judge.losses import Loss
from kube_actors.operators.record.incidents import IncidentType, SecretValue
from kube_actors.operators.report import Diagnosis, failures
from tests.operators.records import CONFIG, WIDGET

LOGIN = Key("", "secrets", "n", "login")
REPLACED = Difference(LOGIN, ".data.password", "#1a2b3c4d", "#5e6f7a8b")
UNREADY = Unmet(UnmetType.BAD_CONDITION, WIDGET, "Ready=False", "no database")
FAILED = Unmet(UnmetType.BAD_PHASE, WIDGET, "Failed")
RELEASED = {
    "quiescence-020fd49b": Symptom(
        "quiescence", IncidentType.HOT_LOOP, "update widgets/status n/a", count=100
    ),
    "quiescence-8a46b5d9": Symptom("quiescence", IncidentType.NO_QUIESCENCE, "update widgets n/a"),
    "quiescence-2e39ec2f": Symptom("quiescence", IncidentType.LIVELOCK, "task main"),
    "alive-4b9ec667": Symptom("alive", IncidentType.API_UNUSED),
    "alive-a5882144": Symptom("alive", IncidentType.CRD_ABSENT, "Widget"),
    "alive-6da63b64": Symptom("alive", IncidentType.WEBHOOK_DOWN, "refused"),
    "alive-87eca661": Symptom("alive", SymptomType.CRASH_LOOP, detail="exit code 1", count=3),
    "expect-a707e9bb": Symptom("expect", IncidentType.STEP_TIMEOUT, "wait widget/a Ready"),
    "expect-e9963734": Symptom(
        "expect", IncidentType.CHECK_FAILED, "the size is wrong", is_race=True
    ),
    "no-secret-logged-85bcfd0f": Symptom(
        "no-secret-logged", IncidentType.SECRET_LOGGED, logged=(SecretValue("password", LOGIN),)
    ),
    "finalizers-d2fad68a": Symptom(
        "finalizers", SymptomType.STUCK_DELETION, key=WIDGET, names=("example.com/clean", "other")
    ),
    "idempotent-2180fb96": Symptom(
        "idempotent", SymptomType.REPLACED_PASSWORD, differences=(REPLACED,)
    ),
    "no-leak-ecf56317": Symptom("no-leak", SymptomType.LEAK, key=CONFIG),
    "no-loss-08b7345c": Symptom("no-loss", SymptomType.LOSS, key=CONFIG, loss=Loss(CONFIG, 2, 1)),
    "goal-0aa8c6fc": Symptom("goal", SymptomType.UNMET_GOALS, goals=(UNREADY,)),
    "goal-4e1d9344": Symptom("goal", SymptomType.UNCOMPARED_WORK, names=("jobs", "pods")),
    "path-independence-1fa57825": Symptom(
        "path-independence", SymptomType.UPDATE_STUCK, goals=(FAILED,), doubt=Doubt.IGNORES_UPDATES
    ),
    "drift-d50282c4": Symptom("drift", SymptomType.ONLY_RESTART_REPAIRS, key=CONFIG, count=750),
    "drift-35976525": Symptom(
        "drift", SymptomType.ONLY_RESTART_REPAIRS, key=CONFIG, doubt=Doubt.OFFLINE
    ),
    "drift-01c4ea24": Symptom("drift", SymptomType.NEVER_REPAIRED, key=CONFIG),
}
"""The ids that release ed526687 gives these symptoms."""


@pytest.mark.parametrize("released_id", RELEASED)
def test_a_finding_id_stays_the_same_when_the_findings_message_is_reworded(
    released_id, monkeypatch
):
    symptom = RELEASED[released_id]
    assert Failure.of(symptom, JudgedRecord(0)).id == released_id
    monkeypatch.setattr(failures, "describe", lambda symptom: "other words")
    reworded = Diagnosis.wording(Failure.of(symptom, JudgedRecord(0)))
    assert (reworded.text, reworded.id) == ("other words", released_id)
