"""Failed runs are grouped by their exception, and a finding names what preceded it."""

import json

import pytest
from attrs import evolve

from kube_actors.campaign.redaction import Redactor
from kube_actors.faults import Traced
from kube_actors.operators import (
    Diagnosis,
    Difference,
    JudgedRecord,
    Key,
    Mask,
    Moment,
    Remark,
    Verdict,
)
from kube_actors.operators.judge.failures import add_finding
from kube_actors.operators.plan.injection_points import parse_point
from kube_actors.operators.record.events import CleanUpStarted, RestartRequested
from kube_actors.operators.record.incidents import SecretValue
from kube_actors.operators.record.logs import last_error, split_log
from tests.operators.records import violate

ONLY_THIS_SCHEDULE = "; another fault-free schedule passed, so this is a race"


def traceback(line, exception="KeyError: 'colour'"):
    frames = f'  File "/app/main.py", line {line}, in run\n  File "/app/api.py", line 3, in call\n'
    return f"Traceback (most recent call last):\n{frames}{exception}\n"


def output(text):
    return split_log(text.encode(), [(0, 1.0, 0)], Redactor())


def failed(fault, missing, log, usual=""):
    point = parse_point(f"{fault},step=1,verb=create,resource={missing}")
    record = JudgedRecord(0, [Moment(0, 1, Remark("fault", fault))], output=output(log))
    violate(record, "final-state", "differs")
    differences = (Difference(Key("", missing, "n", "a"), ".data", "1", "2"),)
    reference = JudgedRecord(0, output=output(usual))
    return Diagnosis("final-state", (point,), record, differences=differences, reference=reference)


GO = '{"level":"error","msg":"Reconciler error","reconcileID":"a%d","error":"it exists"}\n'


@pytest.mark.parametrize(
    ("one", "other", "usual", "same"),
    [
        (traceback(7), traceback(7, "KeyError: 'size'"), "", True),
        (traceback(7), traceback(8), "", False),
        (traceback(7, "HTTPError: 409"), traceback(7, "HTTPError: 500"), "", False),
        (traceback(7), traceback(7), traceback(7), False),
        (GO % 1 + GO % 2, GO % 3 + GO % 4, "", True),
        (GO % 1, GO % 3, "", False),
    ],
    ids=["same line", "other caller", "other status", "usual", "repeated", "passing"],
)
def test_runs_with_the_same_exception_share_a_cause_despite_different_symptoms(
    one, other, usual, same
):
    known = failed("crash-after", "secrets", one, usual)
    assert known.explains(failed("api-status:500", "pods", other)) == same


@pytest.mark.parametrize(("other", "same"), [("", True), (traceback(8), False)])
def test_runs_with_the_same_symptom_share_a_cause_unless_their_exceptions_differ(other, same):
    known = failed("crash-after", "secrets", traceback(7))
    assert known.explains(failed("api-status:500", "secrets", other)) == same


@pytest.mark.parametrize(
    ("line", "codes", "same"), [(141, [409], True), (160, [409], False), (141, [409, 201], False)]
)
def test_failures_are_grouped_if_the_operator_gives_up_a_write_at_the_same_source_line(
    line, codes, same
):
    def run(fault, line, codes):
        finding = failed(fault, "pods", f"E1231 19:46:01.75  39 main.go:{line}] cannot create")
        writes = (Traced(at_s=1, verb="create", resource="pods", code=code) for code in codes)
        finding.record.moments += [Moment(1, 1, write) for write in writes]
        return evolve(finding)

    assert run("api-status:500", 141, [500]).explains(run("api-delay", line, codes)) == same


@pytest.mark.parametrize(("secret", "same"), [("a", True), ("b", True), ("c", False)])
def test_secret_leaks_are_grouped_into_one_finding_if_they_share_a_secret_or_a_log_line(
    secret, same
):
    def leak(key, *secrets):
        logged = tuple(SecretValue(key, Key("", "secrets", "n", name)) for name in secrets)
        record = JudgedRecord(0)
        violate(
            record, "no-secret-logged", f"{logged[0]} is in the operator's output", logged=logged
        )
        return Diagnosis("no-secret-logged", (), record)

    findings = [leak("id", "a", "b")]
    add_finding(findings, leak("key", secret))
    assert [run.other_symptom.logged[0].name for run in findings[0].also] == ["key"] * same
    assert all(run.symptom.startswith("key of") for run in findings[0].also)


@pytest.mark.parametrize(
    ("invariant", "text", "detail", "stored"),
    [
        ("alive", "it has ended 3 times", ", at last: KeyError", "alive-87eca661"),
        (
            "quiescence",
            "there is no end of changes",
            "; its last write: ['a']",
            "quiescence-8a46b5d9",
        ),
        ("expect", "a is 3, not 4", ONLY_THIS_SCHEDULE, "expect-0561a3af"),
        (
            "finalizers",
            "pods n/a does not go: ['a.b/c']",
            ONLY_THIS_SCHEDULE,
            "finalizers-7132b643",
        ),
    ],
)
def test_a_violation_keeps_the_id_that_earlier_releases_gave_it(invariant, text, detail, stored):
    record = JudgedRecord(0)
    violate(record, invariant, text, detail)
    assert Diagnosis(invariant, (), record).id == stored


def test_an_error_that_every_run_logs_is_not_shown_as_the_last_exception():
    finding = failed("crash-after", "pods", traceback(7, "OSError") + traceback(8), traceback(8))
    assert finding.error.text.startswith("OSError")


FRAMES = [{"filename": "main.py", "lineno": 7}, {"filename": "api.py", "lineno": 3}]


@pytest.mark.parametrize("padding", ["", "x" * 3000], ids=["short", "long"])
@pytest.mark.parametrize(
    "entry",
    [
        {"level": "error", "exc_info": traceback(7)},
        {"message": "failed\n" + traceback(7)},
        {"msg": "failed", "error": {"stack_trace": traceback(1, "OSError") + traceback(7)}},
        {"trace": traceback(7).splitlines()},
        {"exception": [{"exc_type": "KeyError", "exc_value": "'colour'", "frames": FRAMES}]},
    ],
)
def test_a_traceback_is_found_in_any_field_of_a_json_log_line(entry, padding):
    error = last_error(output(json.dumps(entry | {"object": padding}) + '\n{"message": "done"}'))
    assert error.text == "KeyError: 'colour' (api.py, line 3)"
    assert error.signature == last_error(output(traceback(7))).signature


def test_a_finding_mentions_the_operator_restart_that_the_test_itself_performed():
    record = JudgedRecord(0, [Moment(0, 2, RestartRequested()), Moment(0, 2, CleanUpStarted())])
    violate(record, "finalizers", "it does not go")
    text = str(Diagnosis("finalizers", (), record))
    assert "the test killed and restarted the operator, then deleted" in text
    assert "no fault" not in text


@pytest.mark.parametrize(("name", "index"), [("a", 0), ("b", 1)])
def test_a_stuck_deletion_and_the_failed_recreation_of_that_object_are_one_finding(name, index):
    record = JudgedRecord(0)
    violate(record, "finalizers", "it does not go", stuck=Key("", "pods", "n", "a"))
    violate(record, "path-independence", "differs")
    difference = Difference(Key("", "pods", "n", name), ".metadata.deletionTimestamp", "*", None)
    recreated = Diagnosis("path-independence", (), record, differences=(difference,))
    assert add_finding([Diagnosis("finalizers", (), record)], recreated) == index


@pytest.mark.parametrize(("path", "index"), [(".data.size", 0), (".data.colour", 1)])
def test_failing_to_apply_a_fields_change_and_failing_to_apply_its_removal_are_one_finding(
    path, index
):
    def stale(path, expected):
        record = JudgedRecord(0)
        violate(record, "path-independence", "differs")
        difference = Difference(Key("", "configmaps", "n", "a"), path, "1", expected)
        return Diagnosis("path-independence", (), record, differences=(difference,))

    assert add_finding([stale(".data.size", "2")], stale(path, None)) == index


def test_kopfs_forbidden_request_to_list_crds_is_not_quoted_as_the_last_error() -> None:
    probe = "ERROR GET https://api/customresourcedefinitions -> APIForbiddenError()\n"
    finding = failed("conflict", "secrets", f"ERROR the size is invalid\n{probe}")
    assert finding.error.text == "ERROR the size is invalid"


def test_a_field_in_a_path_independence_finding_is_not_also_listed_as_varying_between_runs() -> (
    None
):
    finding = evolve(failed("conflict", "secrets", ""), invariant="path-independence")
    key, path, *_ = finding.differences[0]
    mask = Mask().hide([(key, path), (key, ".token")]).with_reported([(key, path)])
    verdict = Verdict(JudgedRecord(0), mask, findings=[finding])
    assert [each.subject for each in verdict.exemptions] == ["secrets n/a .token"]
