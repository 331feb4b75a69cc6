"""The pure parts of a finding: its injection point, log, unmet goals and pytest test."""

from pathlib import Path
from random import Random
from typing import Any

import pytest

from kube_actors.campaign.redaction import Redactor
from kube_actors.operators import (
    FAULTS,
    Change,
    Command,
    Diagnosis,
    InjectionPoint,
    JudgedRecord,
    Key,
    Moment,
    OperatorTest,
    regression_tests,
)
from kube_actors.operators.judge.goal import unmet_goals
from kube_actors.operators.plan.injection_points import parse_point
from kube_actors.operators.record.logs import last_error, split_log
from kube_actors.operators.report.wording import describe_unmet
from tests.operators.corpus import SETUP


@pytest.mark.parametrize("fault", FAULTS)
def test_injection_point_round_trips_through_its_string_form(fault: str) -> None:
    step, nth, span = (
        Random(f"{fault}{index}").randint(low, 3) for index, low in enumerate((3, 1, 1))
    )
    point = InjectionPoint(fault, step, "patch", "widgets/status", nth, span)
    assert parse_point(str(point)) == point


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("meteor,step=1", "unknown fault 'meteor'; the faults are crash-before"),
        ("conflict,step=1,verb=update", "needs resource="),
        ("kill:operator,step=one", "expected step=N, .* not step=one"),
        ("kill:operator,stpe=1", "not stpe=1"),
        ("conflict,step=1,verb=update,resource=pods,nth=0", "nth counts from 1"),
        ("time-travel,step=1,span=2", "needs span=N"),
    ],
)
def test_malformed_injection_point_is_rejected_with_the_reason(text: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        parse_point(text)


def test_log_lines_are_timed_by_their_first_byte_and_multiline_secrets_are_redacted() -> None:
    output = b"\x1b[31mone\x1b[0m\ntwo: first half\nsecond half\n"
    lines = split_log(
        output,
        [(0, 1.0, 0), (13, 2.0, 5), (16, 3.0, 9)],
        Redactor({"first half\nsecond half": "p"}),
    )
    assert lines == [(1.0, 0, "one"), (2.0, 5, "two: ‹p›"), (3.0, 9, "‹p›")]


TRACEBACK = """Traceback (most recent call last):
  File "/src/handlers.py", line 7, in created
    api.get()
  File "/venv/site-packages/httpx/api.py", line 9, in get
    raise error
httpx.ReadError: closed
ERROR: will retry"""


@pytest.mark.parametrize(
    ("log", "message"),
    [
        (TRACEBACK, "httpx.ReadError: closed (handlers.py, line 7)"),
        ('ok\n{"level":"error","msg":"no"}\nok', "ERROR no"),
        ('{"ts":1,"msg":"sync","err":"gone","pod":"a"}', "ERROR sync: gone pod=a"),
        ('time="1 2" level=error msg="no way" error=EOF', "ERROR no way: EOF"),
        ('{"severity":"info","message":"state is ERROR"}', None),
        ("panic: nil map\n\ngoroutine 1", "panic: nil map"),
        ("0 errors", None),
    ],
)
def test_the_last_exception_is_found_in_the_log(log: str, message: str | None) -> None:
    error = last_error(split_log(log.encode(), [(0, 0.0, 0)], Redactor()))
    assert (error and error.text) == message


@pytest.mark.parametrize(
    ("annotation", "status", "message"),
    [
        (
            '{"retries":3,"success":false,"message":"no"}',
            {},
            "has a handler that is still failing, made: no",
        ),
        (
            "[1]",
            {"conditions": [{"type": "Ready", "status": "False", "reason": "A"}]},
            "has Ready=False: A",
        ),
        (
            "3",
            {"kopf": {"progress": {"grown": {"retries": 2, "success": False}}}},
            "has a handler that is still failing, grown: no message",
        ),
        ("text", {"phase": "Pending", "conditions": 3}, "is still Pending"),
        ('{"retries":1,"success":true}', {"phase": "Running"}, ""),
    ],
)
def test_an_object_that_never_becomes_ready_is_reported_as_unfinished_work(
    annotation: str, status: Any, message: str
) -> None:
    key = Key("example.com", "widgets", "n", "a")
    widget = {"metadata": {"annotations": {"kopf.zalando.org/made": annotation}}, "status": status}
    record = JudgedRecord(0, [Moment(0, 1, Change(1, key, None, widget))], {key: widget})
    assert list(map(describe_unmet, unmet_goals(record, 0))) == (
        [f"widgets n/a {message}"] if message else []
    )


@pytest.mark.linux("operators as commands")
def test_a_generated_regression_test_reruns_the_operator_with_the_same_options_and_faults() -> None:
    line = 'run "a\\b" \n é'
    point = InjectionPoint("conflict", 1, "update", "pods", 2)
    test = OperatorTest(Command(line, {"A": "1"}), setup=Path(SETUP), without=("no-leak",))
    module: dict[str, Any] = {}
    exec(regression_tests(test, [Diagnosis("final-state", (point,), JudgedRecord(7))]), module)
    calls = []
    module["test_survives_conflict_update_pods"](
        lambda operator, **options: calls.append((operator, options))
    )
    ((operator, options),) = calls
    assert operator.arguments == {"command": line, "env": {"A": "1"}}
    assert options == {
        "setup": str(SETUP),
        "without": ["no-leak"],
        "inject": [str(point)],
        "seeds": [7],
    }
    with_function = OperatorTest(Command("true"), expect=lambda objects: True)
    assert regression_tests(with_function, [Diagnosis("expect", (), JudgedRecord(0))]) == ""
