"""What the fault-free runs teach hides no bug, and the user can read and override it."""

import pytest
from attrs import evolve

from kube_actors.operators import Change, Key, Mask, Moment, OperatorTest, Record, Verdict
from kube_actors.operators.judge import Expectations, Flaw, Names, schedules
from kube_actors.operators.judge.passwords import replaced_passwords
from kube_actors.operators.record import Incident, IncidentType, RestartRequested, Started
from kube_actors.operators.report import diagnose, notes
from tests.operators.never_run import never_run
from tests.operators.records import CONFIG, WIDGET, data, status, writing

SECRET = Key("", "secrets", "n", "login")
POD = Key("", "pods", "n", "web-0")


def test_a_learned_field_is_listed_as_the_pattern_that_overrides_it():
    runs = [writing((CONFIG, {"items": [{"token": token}]})) for token in ("a", "b", "c", "d")]
    mask, racy = schedules.learn_variations(Mask(), runs)
    (pattern,) = notes.learned_fields(mask)
    assert (pattern, racy, mask.compare(*runs[:2])) == ("configmaps.items[[]0].token", {}, [])
    assert any(f"'!{pattern}'" in line for line in Verdict(runs[0], mask).coverage)
    insisting, racy = schedules.learn_variations(Mask((f"!{pattern}",)), runs)
    assert list(racy) == [(CONFIG, ".items[0].token")]
    assert insisting.compare(*runs[:2])


def with_claim(*, has_claim, has_owner):
    owner = {"metadata": {"uid": "widget"}}
    claim = Key("", "persistentvolumeclaims", "n", "data"), {"metadata": {"uid": "claim"}}
    writes = [(WIDGET, owner), claim, *([] if has_claim else [(claim[0], None)])]
    return evolve(writing(*writes, *([] if has_owner else [(WIDGET, None)])), supplied={WIDGET})


@pytest.mark.parametrize("has_owner", [True, False])
def test_a_varying_count_hides_only_objects_that_still_have_their_owner(has_owner):
    mask = Mask().learn(*(with_claim(has_claim=each, has_owner=True) for each in (True, False)))
    left, gone = (with_claim(has_claim=each, has_owner=has_owner) for each in (True, False))
    assert bool(mask.compare(left, gone)) != has_owner


def restarted(before, after, *, created_in=1):
    """Record a Secret that is written in a step, and again after the test's own restart."""
    old, new = ({"metadata": {}, "data": values} for values in (before, after))
    record = writing((SECRET, old))
    record.moments = [moment._replace(step=created_in) for moment in record.moments]
    events = (RestartRequested(), Started(), Change(200, SECRET, old, new))
    record.moments += [Moment(9, 2, event) for event in events]
    record.incidents.append(Incident(IncidentType.RESTART_AWAITED, position=len(record.moments)))
    return record


@pytest.mark.parametrize(
    ("keys", "created_in", "is_finding"),
    [
        (["password"], 1, True),
        (["DATABASE_URL"], 1, True),
        (["api.key"], 1, True),
        (["tls.crt", "tls.key", "ca.crt"], 1, False),
        (["tls.crt", "tls.key", "password"], 1, True),
        (["token"], 0, False),
    ],
)
def test_a_replaced_password_is_a_finding_and_a_certificate_a_warning(keys, created_in, is_finding):
    record = restarted(*(dict.fromkeys(keys, value) for value in "ab"), created_in=created_in)
    ((symptom, _),) = Expectations(None, Mask(), 1).symptoms(record)
    assert (symptom.invariant, symptom.is_warning) == ("idempotent", not is_finding)


def test_a_password_that_a_crash_replaces_is_a_finding_although_its_value_varies():
    fault_free, other = (writing((SECRET, {"data": {"password": each}})) for each in "xy")
    record = restarted({"password": "a"}, {"password": "b"})
    record.incidents = [evolve(record.incidents[0], type=IncidentType.FINAL_STATE_AWAITED)]
    expectations = Expectations(fault_free, Mask().learn(fault_free, other), 1)
    assert [symptom.kind for symptom, _ in expectations.symptoms(record)] == [
        Flaw.REPLACED_PASSWORD
    ]
    assert not list(replaced_passwords(fault_free, Names()))


@pytest.mark.parametrize(
    ("writes", "expect", "is_idle"),
    [([status(phase="Done")], (), True), ([data()], (), False), ([status()], "widget/a", False)],
)
def test_a_pass_without_the_main_job_says_so_in_its_first_line(writes, expect, is_idle):
    record = evolve(writing((WIDGET, {}), *writes), supplied={WIDGET})
    test = OperatorTest(never_run(), steps="wait 1s", expect=expect and (lambda objects: True))
    first_line = str(Verdict(record, Mask(), test=test)).splitlines()[0]
    assert ("never did its main job" in first_line) == is_idle


def test_a_difference_of_ready_replicas_names_the_pod_and_the_reason():
    workload = Key("apps", "statefulsets", "n", "web")
    waiting = {"name": "db", "state": {"waiting": {"reason": "CreateContainerConfigError"}}}
    record = writing((workload, {"status": {"readyReplicas": 1}}))
    record.end[POD] = {"metadata": {}, "status": {"containerStatuses": [waiting]}}
    expected = writing((workload, {"status": {"readyReplicas": 2}}))
    finding = diagnose(schedules.difference_from(record, expected, Mask()), record)
    (line,) = (line for line in finding.lines() if line.startswith("not ready"))
    assert "n/web-0" in line
    assert "CreateContainerConfigError" in line
    assert not diagnose(finding.symptom, Record(0)).unready_pods
