"""Runs are ordered by yield, by novelty and by what earlier searches did."""

from typing import Any

import pytest

from kube_actors.faults import Traced
from kube_actors.operators import Change, InjectionPoint, JudgedRecord, Key, Moment
from kube_actors.operators.plan.ordering import PlannedRun, PlanQueue, name_of
from kube_actors.operators.record.events import LogLine


def plan(fault: str, verb: str, nth: int = 1) -> PlannedRun:
    return PlannedRun(
        0, (InjectionPoint(fault, 1, verb, "pods", nth),), "--point 1", origin="point"
    )


def creating(*names: str) -> JudgedRecord:
    lines = (Traced(at_s=0, verb="create", resource="pods", name=name, code=201) for name in names)
    return JudgedRecord(0, [Moment(0, 1, line) for line in lines])


def test_crashes_after_a_create_are_tried_first_starting_with_objects_not_yet_covered() -> None:
    plans = [
        plan("api-status:500", "get"),
        *(plan("crash-after", "create", number) for number in (1, 2, 3)),
    ]
    queue = PlanQueue(plans, creating("a", "a", "b"), lambda run: 0)
    assert [queue.pop(), queue.pop()] == [plans[1], plans[3]]


@pytest.mark.parametrize(
    ("record", "found", "verb"),
    [
        (JudgedRecord(0), 0, "get"),
        (JudgedRecord(0), 1, "list"),
        (creating("a"), 0, "list"),
        (JudgedRecord(0, output=[LogLine(0, 0, "rolling back")]), 0, "list"),
    ],
)
def test_findings_and_novel_behaviour_raise_the_priority_of_similar_runs(
    record: Any, found: int, verb: str
) -> None:
    plans = [plan("api-status:429", verb, nth) for nth in (1, 2) for verb in ("get", "list")]
    queue = PlanQueue(plans, JudgedRecord(0), lambda run: 0)
    queue.observe(queue.pop(), JudgedRecord(0), 0)
    queue.observe(queue.pop(), record, found)
    assert queue.pop().faults[0].verb == verb


def test_a_restart_with_a_stale_cache_is_tried_first_at_the_step_that_recreates_an_object() -> None:
    key = Key("", "pods", "n", "a")
    changes = [Moment(0, 2, Change(1, key, {}, None)), Moment(0, 3, Change(2, key, None, {}))]
    plans = [
        PlannedRun(0, (InjectionPoint("time-travel", number, span=2),), "--point 1", origin="point")
        for number in (2, 3)
    ]
    assert PlanQueue(plans, JudgedRecord(0, changes), lambda run: 0).pop() == plans[1]


def test_runs_that_failed_in_earlier_searches_are_tried_before_runs_that_passed() -> None:
    plans = [
        plan("crash-after", "create"),
        plan("conflict", "patch"),
        PlannedRun(3, (), "--seed 3"),
    ]
    turns = dict(zip(map(name_of, plans), (1, 0, -1), strict=True))
    queue = PlanQueue(plans, JudgedRecord(0), turns.__getitem__)
    assert [queue.pop() for _ in plans] == plans[::-1]


@pytest.mark.parametrize("fault", ["api-status:500", "conflict", "crash-before", "api-lose-answer"])
def test_the_last_update_of_each_object_is_failed_before_any_earlier_update(fault: str) -> None:
    updates = [
        (1, "patch", "pods/status", "a", 1),
        (1, "patch", "pods/status", "b", 2),
        (1, "patch", "pods/status", "b", 3),
        (1, "patch", "pods/status", "a", 4),
        (2, "update", "pods/status", "a", 1),
    ]
    moments = [
        Moment(0, step, Traced(at_s=0, verb=verb, resource=resource, name=name, code=200))
        for step, verb, resource, name, _ in updates
    ]
    plans = [
        PlannedRun(
            0, (InjectionPoint(fault, step, verb, resource, nth),), "--point 1", origin="point"
        )
        for step, verb, resource, _, nth in updates
    ]
    queue = PlanQueue(plans, JudgedRecord(0, moments), lambda run: 0)
    assert [plans.index(queue.pop()) for _ in plans] == [2, 4, 1, 3, 0]
