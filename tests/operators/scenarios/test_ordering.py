"""The order of runs, and the differences that count as history."""

from typing import Any

import pytest

from kube_actors.faults import Traced
from kube_actors.operators import InjectionPoint, JudgedRecord, Key, Mask, Moment
from kube_actors.operators.judge.paths import compare_paths
from kube_actors.operators.plan.injection_points import parse_point
from kube_actors.operators.plan.steps import Step
from kube_actors.operators.record.events import Change
from kube_actors.operators.scenarios.generation import Scenario
from kube_actors.operators.scenarios.mutations import Mutation
from kube_actors.operators.scenarios.novelty import InjectionQueue, ScenarioQueue


def record_with_patch(resource: str, end: Any = ()) -> JudgedRecord:
    line = Traced(at_s=0.0, verb="patch", resource=resource, code=200)
    return JudgedRecord(0, [Moment(0.0, 1, line)], dict(end))


def change_scenario(field: str, number: int = 0) -> Scenario:
    mutation = Mutation("change", tuple(field.split(".")), number, {}, {})
    return Scenario(f"{field}{number}", [Step("set")], mutation=mutation)


def test_faults_are_injected_first_into_scenarios_whose_writes_are_not_yet_covered() -> None:
    queue = InjectionQueue()
    point = InjectionPoint("kill:operator", 1)
    for name, resource in (("a", "pods"), ("b", "pods"), ("c", "secrets")):
        queue.add(change_scenario(name), record_with_patch(resource), [point])
    assert queue.new == 2
    assert [queue.pop().scenario for _ in range(3)] == ["a0", "c0", "b0"]


def test_scenarios_change_every_field_once_before_they_change_any_field_twice() -> None:
    fields = [
        change_scenario("x.a"),
        change_scenario("x.a", 1),
        change_scenario("x.b"),
        change_scenario("y.c"),
    ]
    queue = ScenarioQueue([*fields, Scenario("delete", [])])
    order = []
    while queue:
        scenario = queue.pop()
        order.append(scenario.name)
        queue.observe(scenario, JudgedRecord(0))
    assert order == ["delete", "x.a0", "y.c0", "x.b0", "x.a1"]


def annotated(**annotations: str) -> dict[str, Any]:
    return {"metadata": {"annotations": annotations}}


def ready(status: str) -> dict[str, Any]:
    return {"status": {"conditions": [{"type": "Ready", "status": status, "reason": status}]}}


@pytest.mark.parametrize(
    ("resource", "changed", "direct", "expected"),
    [
        ("services", {}, None, (1, 0)),
        ("controllerrevisions", {}, None, (0, 0)),
        ("persistentvolumeclaims", {}, None, (0, 0)),
        ("persistentvolumeclaims", {"spec": {"size": 2}}, {"spec": {"size": 1}}, (0, 1)),
        ("services", annotated(team="a"), annotated(), (1, 0)),
        ("services", annotated(restartedAt="2030-01-01T00:00:00Z"), annotated(), (0, 0)),
        ("services", annotated(generation="2"), annotated(generation="1"), (1, 0)),
        (
            "statefulsets",
            {"status": {"collisionCount": 1}},
            {"status": {"readyReplicas": 1}},
            (1, 0),
        ),
        ("widgets", ready("False"), ready("True"), (1, 0)),
        ("statefulsets", ready("False"), {}, (0, 0)),
        ("statefulsets", ready("True"), {}, (1, 0)),
        ("widgets", {"status": {"updates": 1, "last": "x"}}, {"status": {"updates": 0}}, (0, 1)),
    ],
)
def test_path_independence_ignores_leftovers_such_as_controller_revisions_and_claims(
    resource: str, changed: Any, direct: Any, expected: Any
) -> None:
    key = Key("example.com" if resource == "widgets" else "", resource, "default", "a")
    ends = (
        {} if fields is None else {key: {"metadata": {}, **fields}} for fields in (changed, direct)
    )
    changed_run, direct_run = (record_with_patch(resource, end) for end in ends)
    assert tuple(map(len, compare_paths(changed_run, direct_run, Mask()))) == expected


def test_at_most_four_boolean_toggle_scenarios_are_moved_to_the_front_of_the_queue():
    toggles = (Mutation("toggle", (name,), True, {}, {}) for name in "abcde")
    queue = ScenarioQueue(
        [change_scenario("text"), *(Scenario(toggle.field, [], (), toggle) for toggle in toggles)]
    )
    order = [(queue.has_early, queue.pop().mutation.field) for _ in range(6)]
    assert order == [*((True, name) for name in "abcd"), (False, "text"), (False, "e")]


def request(step, verb, resource, name):
    return Moment(0.0, step, Traced(at_s=0.0, verb=verb, resource=resource, name=name, code=200))


def first_point(moments, points):
    queue = InjectionQueue()
    queue.add(Scenario("steps", [Step("set")] * 3), JudgedRecord(0, moments), points)
    return queue.pop().point


def test_crash_between_two_related_creates_is_tried_first():
    created = [("pods", "a"), ("secrets", "a"), ("secrets", "a-copy")]
    points = [InjectionPoint("crash-after", 1, "create", name, 1) for name in ("pods", "secrets")]
    assert first_point([request(1, "create", *pair) for pair in created], points) == points[1]


def test_a_stale_cache_restart_is_tried_before_a_crash_if_the_operator_deleted_the_object():
    key = Key("", "pods", "", "a")
    changes = [Moment(0, 2, Change(1, key, {}, None)), Moment(0, 3, Change(2, key, None, {}))]
    crash = InjectionPoint("crash-after", 3, "create", "pods", 1)
    travel = InjectionPoint("time-travel", 3, span=1)
    assert first_point(changes, [crash, travel]) == crash
    assert first_point([request(2, "delete", "pods", "a"), *changes], [crash, travel]) == travel


def test_an_injection_point_identifies_a_create_by_object_name_if_the_name_is_stable():
    record = JudgedRecord(0, [request(1, "create", "secrets", name) for name in ("x7", "tls")])
    points = [InjectionPoint("crash-after", 1, "create", "secrets", nth) for nth in (1, 2)]
    queue = InjectionQueue()
    queue.add(change_scenario("a"), record, points, {"tls"})
    named = parse_point("crash-after,step=1,verb=create,resource=secrets,name=tls")
    assert [queue.pop().point for _ in points] == [points[0], named]


def test_a_scenario_fails_the_last_update_of_an_object_first_but_crashes_after_the_first():
    moments = [request(1, "patch", "widgets/status", "a")] * 3
    nths = 1, 2, 3
    firsts = [
        first_point(moments, [InjectionPoint(fault, 1, "patch", "widgets/status", n) for n in nths])
        for fault in ("api-status:500", "crash-after")
    ]
    assert [point.nth for point in firsts] == [3, 1]
