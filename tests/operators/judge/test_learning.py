"""What the fault-free runs teach hides no bug, and the user can read and override it."""

import pytest
from attrs import evolve

from kube_actors.operators import Change, Key, Mask, Moment, OperatorTest, Verdict
from kube_actors.operators.judge import (
    Expectations,
    Failure,
    Names,
    Symptom,
    SymptomType,
    Unmet,
    UnmetType,
    schedules,
    updates,
)
from kube_actors.operators.judge.passwords import replaced_passwords
from kube_actors.operators.record.events import RestartRequested, Started
from kube_actors.operators.record.fields import COUNT
from kube_actors.operators.record.incidents import Incident, IncidentType
from kube_actors.operators.record.record import digest, line_digests
from kube_actors.operators.report import Diagnosis, notes
from tests.operators.never_run import never_run
from tests.operators.records import CONFIG, WIDGET, data, status, writing

SECRET = Key("", "secrets", "n", "login")
POD = Key("", "pods", "n", "web-0")


def test_a_field_that_varies_between_fault_free_runs_is_ignored_unless_the_user_overrides_it():
    runs = [writing((CONFIG, {"items": [{"token": token}]})) for token in ("a", "b", "c", "d")]
    mask, racy = schedules.learn_variations(Mask(), runs)
    (pattern,) = notes.learned_fields(mask)
    assert (pattern, racy, mask.compare(*runs[:2])) == ("configmaps.items*.token", {}, [])
    assert any(f"'!{pattern}'" in line for line in Verdict(runs[0], mask).advice)
    insisting, racy = schedules.learn_variations(Mask((f"!{pattern}",)), runs)
    assert list(racy) == [(CONFIG, ".items[0].token")]
    assert insisting.compare(*runs[:2])


def with_claim(*, has_claim, has_owner):
    owner = {"metadata": {"uid": "widget"}}
    claim = Key("", "persistentvolumeclaims", "n", "data"), {"metadata": {"uid": "claim"}}
    writes = [(WIDGET, owner), claim, *([] if has_claim else [(claim[0], None)])]
    return evolve(writing(*writes, *([] if has_owner else [(WIDGET, None)])), supplied={WIDGET})


@pytest.mark.parametrize("has_owner", [True, False])
def test_an_object_count_that_varies_without_faults_does_not_hide_orphaned_objects(has_owner):
    mask = Mask().learn(*(with_claim(has_claim=each, has_owner=True) for each in (True, False)))
    left, gone = (with_claim(has_claim=each, has_owner=has_owner) for each in (True, False))
    assert bool(mask.compare(left, gone)) != has_owner


def with_parts(count):
    metadata = {"metadata": {"generateName": "part-"}}
    return writing(*((CONFIG._replace(name=f"part-{n}"), metadata) for n in range(count)))


@pytest.mark.parametrize("counts", [(0, 1), (0, 1, 1, 1), (1, 1, 0, 1), (0, 1, 2, 3, 4, 5)])
def test_a_varying_number_of_objects_is_a_race_or_is_masked_with_a_note(counts):
    runs = [with_parts(count) for count in counts]
    mask, racy = schedules.learn_variations(Mask(), runs)
    noted = [each.names for each in schedules.varying_counts(Mask(), mask, runs)]
    assert noted == ([] if racy else [tuple(map(str, counts))])
    assert bool(schedules.paced_variations(Mask(), runs)) != bool(racy)
    differences = [each[1:] for each in mask.compare(with_parts(1), with_parts(0))]
    assert differences == ([(COUNT, 1, 0)] if racy else [])


@pytest.mark.parametrize(
    ("pattern", "differs"), [("configmaps(count)", False), ("pods(count)", True), ("*", True)]
)
def test_only_a_pattern_that_names_the_count_ignores_which_objects_exist(pattern, differs):
    assert bool(Mask((pattern,)).compare(with_parts(2), with_parts(1))) == differs


def test_an_object_that_leaks_without_faults_does_not_excuse_another_of_its_resource():
    other = CONFIG._replace(name="other")
    record = evolve(writing(data(), (other, {})), remaining=(CONFIG,))
    mask = Mask(leaks=frozenset(["configmaps"]))
    assert mask.may_remain(other, record.end)
    assert mask.learn_leaks([record, evolve(record, remaining=())]).may_remain(other, record.end)
    mask = mask.learn_leaks([record, record])
    assert [mask.may_remain(key, record.end) for key in (CONFIG, other)] == [True, False]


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
def test_replacing_a_password_is_a_finding_but_replacing_a_certificate_is_a_note(
    keys, created_in, is_finding
):
    record = restarted(*(dict.fromkeys(keys, value) for value in "ab"), created_in=created_in)
    (symptom,) = Expectations(None, Mask(), 1).judge(record).symptoms.values()
    assert (symptom.invariant, symptom.is_finding) == ("idempotent", is_finding)


def test_a_password_that_a_crash_replaces_is_a_finding_although_its_value_varies():
    fault_free, other = (writing((SECRET, {"data": {"password": each}})) for each in "xy")
    record = restarted({"password": "a"}, {"password": "b"})
    record.incidents = [evolve(record.incidents[0], type=IncidentType.FINAL_STATE_AWAITED)]
    expectations = Expectations(fault_free, Mask().learn(fault_free, other), 1)
    assert [symptom.kind for symptom in expectations.judge(record).symptoms.values()] == [
        SymptomType.REPLACED_PASSWORD
    ]


@pytest.mark.parametrize(
    ("writes", "expect", "is_idle"),
    [([status(phase="Done")], (), True), ([data()], (), False), ([status()], "widget/a", False)],
)
def test_a_passing_verdict_notes_if_the_operator_wrote_only_to_objects_that_the_user_created(
    writes, expect, is_idle
):
    record = evolve(writing((WIDGET, {}), *writes), supplied={WIDGET})
    test = OperatorTest(never_run(), steps="wait 1s", expect=expect and (lambda objects: True))
    assert Verdict(record, Mask(), test=test).lacks_main_job == is_idle


def test_a_finding_about_missing_ready_replicas_names_the_unready_pod_and_the_reason():
    workload = Key("apps", "statefulsets", "n", "web")
    waiting = {"name": "db", "state": {"waiting": {"reason": "CreateContainerConfigError"}}}
    record = writing((workload, {"status": {"readyReplicas": 1}}))
    record.end[POD] = {"metadata": {}, "status": {"containerStatuses": [waiting]}}
    expected = writing((workload, {"status": {"readyReplicas": 2}}))
    finding = Failure.of(schedules.difference_from(record, expected, Mask()), record)
    assert finding.unready_pods == [
        Unmet(UnmetType.NOT_STARTING, POD, message="CreateContainerConfigError")
    ]
    (line,) = (line for line in Diagnosis.wording(finding).lines() if "n/web-0" in line)
    assert "CreateContainerConfigError" in line


def passwords_by_step(*values):
    record = writing(*((SECRET, {"data": {"password": value}}) for value in values))
    record.moments = [each._replace(step=1 + at // 2) for at, each in enumerate(record.moments)]
    record.incidents.append(
        Incident(IncidentType.FINAL_STATE_AWAITED, position=len(record.moments))
    )
    return record


@pytest.mark.parametrize(
    ("values", "invariants"),
    [(["a"], []), (["a", "b"], ["idempotent"]), ([digest(b"")], ["final-state"])],
)
def test_a_generated_password_that_is_replaced_or_left_empty_is_a_violation(values, invariants):
    fault_free = passwords_by_step("x")
    expectations = Expectations(fault_free, Mask().learn(fault_free, passwords_by_step("y")), 2)
    assert list(expectations.judge(passwords_by_step(*values)).symptoms) == invariants


@pytest.mark.parametrize(("long_run", "is_exempted"), [("x", False), ("xy", True)])
def test_a_replaced_password_is_not_a_finding_if_the_operator_also_rotates_it_periodically(
    long_run, is_exempted
):
    (replacement,) = replaced_passwords(passwords_by_step("a", "b"), Names())
    symptom = Symptom(
        "idempotent", SymptomType.REPLACED_PASSWORD, differences=(replacement.difference,)
    )
    exempted = schedules.exempted_as_rotation(symptom, passwords_by_step(*long_run), Mask())
    assert bool(exempted) == is_exempted


def test_a_generated_config_map_value_may_differ_between_runs_but_may_not_be_empty():
    mask = Mask().learn(writing(data(token="a")), writing(data(token="b")))
    expected = writing(data(token="a"))
    assert [bool(mask.compare(writing(data(token=each)), expected)) for each in ("c", "")] == [0, 1]


def test_an_update_that_regenerates_a_password_is_a_finding():
    direct = passwords_by_step("x")
    mask = Mask().learn(direct, passwords_by_step("y"))
    kept, renewed = (
        updates.TwoWays(passwords_by_step(*values), [], direct, []).judge(mask)
        for values in ("a", "ab")
    )
    assert (kept, renewed.is_finding) == (None, True)
    assert renewed.kind is SymptomType.REGENERATED_VALUE


@pytest.mark.parametrize("key", [CONFIG, SECRET])
def test_a_varying_line_of_a_file_does_not_mask_the_files_other_lines(key):
    def holding(password, size):
        text = f"password={password}\nsize={size}\n".encode()
        record = writing(
            (key, {"data": {"conf": digest(text) if key == SECRET else text.decode()}})
        )
        record.secret_lines[digest(text)] = line_digests(text, ())
        return record

    expected = holding("a", 3)
    mask = Mask().learn(expected, holding("b", 3))
    assert not mask.compare(holding("c", 3), expected)
    assert [each.path for each in mask.compare(holding("c", 1), expected)] == [".data.conf"]


@pytest.mark.parametrize(
    ("value", "is_compared"),
    [
        ("203{}-01-01T00:00:00Z", True),
        ("0000000{}-0000-5000-8000-000000000000", True),
        ("2026-01-01T0{}:00:00Z", False),
    ],
)
def test_a_fixed_uuid_or_timestamp_is_compared_unless_the_timestamp_is_near_the_current_time(
    value, is_compared
):
    def holding(digit, seed=0):
        metadata = {"creationTimestamp": "2026-01-01T00:00:00Z"}
        record = writing((CONFIG, {"metadata": metadata, "data": {"a": value.format(digit)}}))
        return evolve(record, seed=seed)

    mask = Mask().learn(holding(3), holding(3, seed=1))
    assert bool(mask.compare(holding(1), holding(3))) == is_compared
    assert Mask(("!configmaps.data.a",)).compare(holding(1), holding(3))
