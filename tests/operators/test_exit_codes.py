"""Exit code 1 means that something needs a fix, and 2 that something was not tested."""

from itertools import count
from typing import Any

import pytest
from attrs import evolve
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.faults import Traced
from kube_actors.operators import (
    InvalidTest,
    JudgedRecord,
    Mask,
    Moment,
    OperatorTest,
    search,
)
from kube_actors.operators.judge import Gap, Weight, review, schedules
from kube_actors.operators.record.events import LogLine
from kube_actors.testing.operator_search import OperatorSearch
from tests.operators.corpus import FOLDER, short_test
from tests.operators.never_run import never_run
from tests.operators.records import WIDGET, condition, data, status, writing

HANDLER = {"kopf.zalando.org/make": '{"retries": 3, "success": false, "message": "KeyError"}'}
FAILING = WIDGET, {"metadata": {"annotations": HANDLER}}


def requesting(record: JudgedRecord, verb: str, resource: str, code: int) -> JudgedRecord:
    record.moments.append(
        Moment(0, 1, Traced(at_s=0, verb=verb, resource=resource, name="a", code=code))
    )
    return record


def logging_error(record: JudgedRecord) -> JudgedRecord:
    return evolve(record, output=[LogLine(len(record.moments), 1, "ERROR it went wrong")])


@pytest.mark.parametrize(
    ("record", "weight"),
    [
        (requesting(writing(data()), "patch", "secrets", 422), Weight.FINDING),
        (requesting(writing(data()), "create", "secrets", 400), Weight.FINDING),
        (requesting(writing(data()), "create", "secrets", 500), Weight.UNDECIDED),
        (writing(data(), FAILING), Weight.FINDING),
        (evolve(writing(data(), FAILING), refusals=[(1, "db:5432")]), Weight.UNDECIDED),
        (requesting(writing(data(), FAILING), "get", "secrets", 404), Weight.UNDECIDED),
        (writing(data(), condition("Ready", "False")), Weight.UNDECIDED),
        (logging_error(writing(data())), Weight.UNDECIDED),
        (logging_error(writing(data(), condition("Ready", "True"))), Weight.NOTE),
        (logging_error(requesting(writing(data()), "update", "secrets", 409)), Weight.NOTE),
    ],
)
def test_unfinished_work_is_a_finding_unless_the_test_may_lack_something(record, weight):
    assert schedules.unreached_goal(record, 1).weight is weight


@pytest.mark.parametrize("is_replaced", [False, True])
@pytest.mark.parametrize("steps", [1, 2])
def test_a_rejected_update_in_any_step_is_a_finding_unless_its_object_is_replaced(
    steps, is_replaced
):
    record = requesting(writing(data()), "update", "jobs", 422)
    if is_replaced:
        requesting(requesting(record, "delete", "jobs", 200), "create", "jobs", 201)
    symptom = schedules.unreached_goal(record, steps)
    assert (symptom and symptom.weight) is (None if is_replaced else Weight.FINDING)


@pytest.mark.parametrize(
    ("fields", "refusals", "gap"),
    [
        ({"size": 1}, [], None),
        ({"size": 1}, [(1, "db:5432")], Gap.NO_MAIN_JOB),
        ({"message": "Waiting for the database"}, [], Gap.NO_MAIN_JOB),
    ],
)
def test_an_operator_that_only_writes_a_status_passes_unless_it_waits(fields, refusals, gap):
    record = evolve(writing((WIDGET, {}), status(**fields)), supplied={WIDGET}, refusals=refusals)
    test = OperatorTest(never_run(), steps="wait 1s")
    assert review.find_gap(test, record, Mask(), wanted_faults=True, injected=1) is gap


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
@pytest.mark.parametrize(
    ("options", "runs", "code"),
    [
        ({"faults": ["conflict", "crash-after"]}, {"explore": True, "budget": 1}, 2),
        ({"faults": ["conflict", "crash-after"]}, {"explore": [1]}, 0),
        ({}, {"explore": True, "expired": lambda: True}, 0),
        ({}, {"seeds": count(), "expired": lambda: True}, 0),
        ({}, {"seeds": count(), "budget": 1}, 0),
        ({}, {"explore": True, "budget": 1}, 2),
        ({}, {"explore": [1, 2], "budget": 1}, 2),
        ({}, {"seeds": range(3), "budget": 2}, 2),
        ({}, {"seeds": range(2), "budget": 2}, 0),
        ({}, {"seeds": range(3), "budget": 3, "expired": lambda: True}, 2),
        ({}, {"inject": "crash-after,step=1,verb=delete,resource=pods", "budget": 1}, 2),
        ({}, {"seeds": range(3), "expired": lambda: True}, 2),
        ({"expect": "{kind: ConfigMap}"}, {"explore": True, "expired": lambda: True}, 2),
    ],
)
def test_a_search_that_ends_early_passes_only_if_nothing_was_asked_of_the_rest(
    options: Any, runs: Any, code: int
) -> None:
    verdict = search(short_test("swallowed_conflict", fixed=True, **options), **runs)
    assert (verdict.findings, verdict.for_campaign().exit_code) == ([], code), verdict


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
@pytest.mark.parametrize(("words", "code"), [("", 0), ("--time 1h", 0), ("--runs 20", 2)])
def test_the_budget_may_end_the_commands_own_seeds_but_not_the_users(words, code, monkeypatch):
    monkeypatch.chdir(FOLDER)
    line = "test --python swallowed_conflict.py --env MENDED=1 --setup setup.yaml --budget 2"
    line += f" --schedules 1 --settle 5 --no-cache --jobs 1 {words}"
    result = CliRunner().invoke(main, line.split(), catch_exceptions=False)
    assert result.exit_code == code, result.output
    assert ("give a larger --budget" in result.output) == bool(code)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_the_fixture_fails_if_its_fault_is_injected_nowhere() -> None:
    test = short_test("swallowed_conflict", fixed=True, steps=())
    with pytest.raises(InvalidTest, match="not tested: no run injected conflict"):
        OperatorSearch()(
            test.operator,
            inject="conflict,step=1,verb=update,resource=configmaps",
            **test.arguments,
        )
