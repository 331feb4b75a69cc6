"""Kinds of requests, their points, and the order in which the search tries them."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kube_actors.operators.suite import kinds
from kube_actors.operators.suite.kinds import NO_EFFECT, Kind
from kube_actors.operators.suite.points import find_candidates
from kube_actors.operators.suite.record import ERROR, FAULTS, STALE_WATCH, Point, parse_point
from kube_actors.operators.suite.schedule import Lead, Profile, Schedule, Shard
from tests.operators.suite.runs import CHILD, CREATE, POLL, STATUS, WATCH, call, run

STORED = {"metadata": {"finalizers": ["a"]}, "spec": {"size": 1}, "status": {"phase": "New"}}
READY = {"conditions": [{"type": "Ready", "status": "True"}]}


def fields(body, *, is_patch=True, subresource=""):
    changed = kinds.changes(body, STORED, is_patch=is_patch, subresource=subresource)
    return kinds.field_names(changed)


def test_a_kind_names_the_fields_that_change_however_they_are_sent():
    update = STORED | {"spec": {"size": 2}}
    json_patch = [{"op": "replace", "path": "/spec/size", "value": 2}]
    forms = fields(update, is_patch=False), fields({"spec": {"size": 3}}), fields(json_patch)
    assert set(forms) == {("spec.size",)}
    assert fields(STORED, is_patch=False) == fields({"spec": {"absent": None}}) == NO_EFFECT
    assert fields({"metadata": {"finalizers": []}}) == ("metadata.finalizers:none",)
    assert fields({"status": {"phase": "Done"}}, subresource="status") == ("status.phase:Done",)
    assert "status.conditions.Ready:True" in fields({"status": READY}, subresource="status")


VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(),
    lambda inner: (
        st.lists(inner)
        | st.dictionaries(
            st.sampled_from([*STORED, "conditions", "path", "type"]) | st.text(), inner
        )
    ),
)


@given(VALUES, st.booleans(), st.sampled_from(["", "status", "scale"]))
def test_the_point_of_any_request_can_be_given_to_inject(body, is_patch, subresource):
    kind = Kind("patch", "jobs", fields(body, is_patch=is_patch, subresource=subresource))
    assert parse_point(str(Point(ERROR, kind, 2))) == Point(ERROR, kind, 2)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("conflikt,verb=update,resource=jobs", "conflict"),
        ("conflict,verb=update", "needs resource"),
        ("conflict,verb=update,resource=jobs,nth=0", "counts from 1"),
        ("conflict,verb=update,resource=jobs,step=1", "not step=1"),
        ("api-cut-watch,verb=update,resource=jobs", "verb=event"),
    ],
)
def test_a_wrong_point_is_explained(text, problem):
    with pytest.raises(ValueError, match=problem):
        parse_point(text)


def order(leads=(), senders=None, shard=None, **tests):
    """Return all points in the order of the search; each test is its cost and its calls."""
    schedule, found = Schedule(FAULTS, shard or Shard()), []
    schedule.senders = senders or {}
    for name, (cost_s, *calls) in tests.items():
        candidates = find_candidates(run(call(0, WATCH), *calls))
        schedule.profiles[name] = Profile(cost_s, False, candidates)
    while best := schedule.best():
        schedule.profiles[best[0]].tried.add(best[1])
        schedule.leads |= {key: lead for key, lead in leads if key == best[1][:2]}
        found.append(best)
    return found


def test_each_kind_is_tried_once_in_its_cheapest_test_before_any_twice():
    calls = [call(1, CREATE), call(2, CHILD), call(3, POLL)]
    found = order(slow=(9, *calls, call(4, STATUS)), fast=(1, *calls))
    first = [(name, point.kind) for name, point in found[:4]]
    assert first == [("fast", CHILD), ("slow", STATUS), ("fast", CREATE), ("fast", POLL)]


@pytest.mark.parametrize(
    ("lead", "expected"), [(Lead.NO_RETRY, "s+sss+"), (Lead.SURPLUS, "ssss++")]
)
def test_a_fault_whose_damage_went_unnoticed_goes_to_other_tests_early(lead, expected):
    tests = {name: (1, call(1, STATUS)) for name in "abcde"} | {"slow": (9, call(1, CHILD))}
    found = order([((ERROR, STATUS), lead)], **tests)[:6]
    assert len({name for name, point in found[:5] if point[:2] == (ERROR, STATUS)}) == 4
    kinds = "".join("s" if point[:2] == (ERROR, STATUS) else "+" for _, point in found)
    assert kinds == expected


@pytest.mark.parametrize(("generates_name", "position"), [(True, 1), (False, 2)])
def test_a_cache_is_made_stale_early_if_that_can_duplicate_an_object(generates_name, position):
    added = Kind(kinds.EVENT, "pods", ("ADDED",))
    calls = call(1, CREATE), call(2, CHILD, generates_name=generates_name), call(2, added)
    assert order(test=(1, *calls))[position][1] == Point(STALE_WATCH, added, 1)


def test_the_last_write_to_an_object_fails_first():
    found = order(test=(1, *(call(at_s, STATUS) for at_s in (1, 2, 3))))
    assert [point.nth for _, point in found if point[:2] == (ERROR, STATUS)] == [3, 2, 1]


def test_only_an_operator_of_its_own_is_crashed_and_kubectl_gets_no_fault():
    calls = call(1, STATUS, client="pod/a/b"), call(2, CREATE, is_from_tool=True), call(3, CHILD)
    points = [each.point for each in find_candidates(run(*calls, separate_clients={"pod/a/b"}))]
    assert {point.kind for point in points if point.fault == "crash-after"} == {STATUS}
    assert {point.kind for point in points} == {STATUS, CHILD}


def test_requests_that_seem_the_tests_own_come_after_several_rounds_of_the_operators():
    calls = call(1, CREATE), *(call(at_s, STATUS) for at_s in range(2, 8))
    found = order(senders={CREATE: False, STATUS: True}, test=(1, *calls))
    kinds = [point.kind for _, point in found if point.kind != WATCH]
    assert kinds == [STATUS] * kinds.count(STATUS) + [CREATE] * kinds.count(CREATE)


def test_shards_divide_all_points_among_them():
    calls = call(1, CREATE), call(2, CHILD), call(3, STATUS), call(4, POLL)
    parts = [order(shard=Shard(number, 3), test=(1, *calls)) for number in (1, 2, 3)]
    assert all(parts)
    assert sorted(point for part in parts for point in part) == sorted(order(test=(1, *calls)))
