"""Issued values, histories and endless retries are recognized whatever their fields are called."""

from types import SimpleNamespace
from typing import Any

import orjson
import pytest

from kube_actors.campaign.redaction import Redactor
from kube_actors.faults import Traced
from kube_actors.operators import Change, JudgedRecord, Key, Mask, Moment, Remark, redact_secret
from kube_actors.operators.judge.goal import unfinished_work
from kube_actors.operators.judge.losses import loss
from kube_actors.operators.judge.paths import (
    compare_paths,
    has_other_objects,
    judge_path_dependence,
)
from kube_actors.operators.judge.permissions import forbidden_at_start
from kube_actors.operators.plan.definition import given_values
from kube_actors.operators.plan.timing import learn_timing
from kube_actors.operators.record.events import LogLine, RestartRequested, StepTaken
from kube_actors.operators.record.fields import collapse
from kube_actors.operators.record.logs import split_log

WIDGET, SECRET = Key("example.com", "widgets", "n", "a"), Key("", "secrets", "n", "login")
POD = Key("", "pods", "n", "server")
NOW = "2026-01-01T00:00:00Z"


def run(*writes: tuple[Key, Any], first: int = 100) -> JudgedRecord:
    """Record writes with revisions from ``first`` on; None deletes the object."""
    state: dict[Key, Any] = {}
    record = JudgedRecord(0, end=state)
    for revision, (key, fields) in enumerate(writes, first):
        before = state.pop(key, None)
        if fields is not None:
            state[key] = {"metadata": {}, **fields}
        record.revisions[str(revision)] = key
        line = Traced(at_s=0, verb="update", resource=key.resource, code=200)
        change = Change(revision, key, before, state.get(key))
        record.moments += [Moment(0, 1, line), Moment(0, 1, change)]
    return record


def widget(generation: int = 1, **status: Any) -> tuple[Key, Any]:
    return WIDGET, {"metadata": {"generation": generation}, "status": status}


def paths(record: JudgedRecord, expected: JudgedRecord) -> list[str]:
    return [difference.path for difference in Mask().compare(record, expected)]


@pytest.mark.parametrize(
    ("one", "other", "differs"),
    [
        ("100", "200", False),
        (100, 200, False),
        ("login@100, 3 keys", "login@200, 3 keys", False),
        ("login@100, 3 keys", "login@200, 4 keys", True),
        ("101", "200", True),  # Revisions of two objects.
        ("200", "100", True),  # Each is from the other run.
    ],
)
def test_stored_resource_versions_of_the_same_object_compare_equal_across_runs(
    one: Any, other: Any, differs: bool
) -> None:
    runs = [
        run((SECRET, {}), widget(synced=value), first=number)
        for value, number in ((one, 100), (other, 200))
    ]
    assert (bool(paths(*runs)), bool(Mask().variations(runs))) == (differs, differs)


@pytest.mark.parametrize("name", ["seen", "observedGeneration"])
@pytest.mark.parametrize(("values", "differs"), [((1, 3), False), ((1, 2), True), ((3, 3), True)])
def test_a_field_that_stores_the_current_generation_compares_equal_across_runs(
    name: str, values: Any, differs: bool
) -> None:
    def version(generation: int, size: int, value: int) -> tuple[Key, Any]:
        return WIDGET, widget(generation, **{name: value})[1] | {"spec": {"size": size}}

    changed = run(version(1, 7, values[0]), version(2, 8, values[0]), version(3, 9, values[1]))
    assert bool(paths(changed, run(version(1, 9, 1)))) == differs


@pytest.mark.parametrize(("ip", "differs"), [("10.0.0.7", False), ("10.0.0.6", True)])
def test_a_stored_pod_ip_may_differ_between_runs_unless_it_belongs_to_a_deleted_pod(
    ip: str, differs: bool
) -> None:
    old, new, other = ((POD, {"status": {"podIP": f"10.0.0.{number}"}}) for number in (6, 7, 8))
    record = run(old, (POD, None), new, widget(url=f"http://{ip}:80"))
    assert bool(paths(record, run(other, widget(url="http://10.0.0.8:80")))) == differs


@pytest.mark.parametrize("name", ["nodeName", "generation", "volumeName", "podIP"])
def test_a_custom_field_is_compared_between_runs_even_if_named_like_a_server_assigned_field(
    name: str,
) -> None:
    one, other = (run((WIDGET, {"status": {name: value}})) for value in "ab")
    assert paths(one, other) == [f".status.{name}"]


@pytest.mark.parametrize(
    "pattern",
    [
        "2030-01-0{}T00:00:00Z",
        "Tue, 01 Jan 2030 00:00:0{} GMT",
        "2030-01-01 00:00:00.5 +0000 UTC m=+{}.25",
        "176722560{}000000000",
        "0000000{}-0000-0000-0000-000000000000",
    ],
)
def test_timestamps_and_uuids_are_compared_between_runs_only_if_the_manifests_supply_them(
    pattern: str,
) -> None:
    values = [pattern.format(number) for number in (1, 2)]
    runs = [run(widget(note=f"until {value}")) for value in values]
    assert paths(*runs) == []
    assert Mask(given=given_values([{"spec": values}])).compare(*runs)


def timestamped(states: list[str]) -> list[Any]:
    return [{"to": state, "at": NOW} for state in states]


def conditions(states: list[str]) -> list[Any]:
    return [{"type": state, "status": "True", "lastTransitionTime": NOW} for state in states]


HISTORIES = {
    "appended": lambda states: {"past": timestamped(states)},
    "prepended": lambda states: {"past": timestamped(states)[::-1]},
    "bounded": lambda states: {"past": timestamped(states)[-2:]},
    "json": lambda states: {"past": orjson.dumps(timestamped(states)).decode()},
    "lines": lambda states: {"past": "\n".join(f"{state} at {NOW}" for state in states)},
    "untimed": lambda states: {"past": states, "now": states[-1]},
    "conditions": lambda states: {"conditions": conditions(states), "now": states[-1]},
    "chained": lambda states: {
        "past": [
            entry | {"n": number, "from": ["", *states][number]}
            for number, entry in enumerate(timestamped(states))
        ]
    },
}


def run_through_states(status: Any, *states: str) -> JudgedRecord:
    return run(*(widget(**status(list(states[: number + 1]))) for number in range(len(states))))


@pytest.mark.parametrize("status", HISTORIES.values(), ids=list(HISTORIES))
def test_only_the_newest_entry_of_a_history_list_in_a_status_is_compared_between_runs(
    status: Any,
) -> None:
    expected = run_through_states(status, "ready")
    assert paths(run_through_states(status, "new", "error", "ready"), expected) == []
    assert paths(run_through_states(status, "ready", "error"), expected)


@pytest.mark.parametrize(
    "status", [lambda names: {"members": names}, lambda types: {"conditions": conditions(types)}]
)
def test_member_lists_and_status_conditions_are_not_mistaken_for_history_lists(status: Any) -> None:
    assert paths(
        run_through_states(status, "Degraded", "Ready"), run_through_states(status, "Ready")
    )


def test_a_timestamped_list_of_object_names_is_not_mistaken_for_a_history_list() -> None:
    def listing(*lists: list[str]) -> JudgedRecord:
        return run((POD, {}), (SECRET, {}), *(widget(made=timestamped(names)) for names in lists))

    assert paths(listing(["login"]), listing(["server"], ["server", "login"]))


@pytest.mark.parametrize(("values", "errors"), [("12", 0), ("22", 1)])
def test_a_numeric_annotation_is_ignored_in_comparisons_only_if_it_behaves_like_a_counter(
    values: str, errors: int
) -> None:
    changed, direct = (
        run(*((SECRET, {"metadata": {"annotations": {"version": value}}}) for value in versions))
        for versions in (values, "1")
    )
    assert len(compare_paths(changed, direct, Mask()).errors) == errors


@pytest.mark.parametrize(("metadata", "is_lost"), [({}, True), ({"generateName": "s"}, False)])
def test_real_time_runs_do_not_match_objects_by_their_generated_names(
    metadata: Any, is_lost: bool
) -> None:
    kept, deleted = run((POD, {"metadata": metadata})), run((POD, {}), (POD, None))
    line = Traced(at_s=0, verb="delete", resource="pods", namespace="n", name="server", code=200)
    deleted.moments.append(Moment(0, 1, line))
    assert loss(deleted, kept, 1)
    assert bool(loss(deleted, kept, 1, real_time=True)) == is_lost


def test_a_difference_caused_by_a_stuck_deletion_is_not_a_second_finding() -> None:
    changed = run((SECRET, {"metadata": {"deletionTimestamp": "now"}}))
    changed.supplied = {SECRET}
    assert has_other_objects(changed, run((SECRET, {})))


@pytest.mark.parametrize("supplied", [{SECRET}, set()])
def test_runs_are_not_comparable_if_only_one_has_lost_an_object_of_the_user(supplied: Any) -> None:
    changed, direct = run((SECRET, {}), (SECRET, None)), run((SECRET, {}))
    changed.moments.insert(0, Moment(0, 1, StepTaken("remove it", is_deletion=True)))
    direct.supplied = supplied
    assert has_other_objects(changed, direct) == bool(supplied)
    # A run with a fault that hides the deletion must not be excused.
    *_, mask = judge_path_dependence(direct, changed, direct, Mask())
    assert bool(mask.compare(direct, changed)) == bool(supplied)


def test_a_missing_subtree_of_fields_is_reported_as_one_difference() -> None:
    record = run(widget(kept={"a": 1}))
    expected = run(widget(kept={"a": 1, "b": 2, "c": 3}, lost={"x": [1, 2], "y": 3}))
    rows = collapse(Mask().compare(record, expected), record.end, expected.end)
    assert [(row.path, str(row.expected)) for row in rows] == [
        (".status.kept.b", "2"),
        (".status.kept.c", "3"),
        (".status.lost", "3 fields"),
    ]


def test_the_divergence_point_of_a_run_is_the_first_change_to_a_field_that_ends_up_wrong() -> None:
    record, expected = run(widget(error="500"), widget(size=5)), run(widget(size=3))
    differences = Mask().compare(record, expected)
    assert Mask().divergence(record, expected, differences) == record.changes[1]


@pytest.mark.parametrize("evidence", ["connection", "log", "request"])
@pytest.mark.parametrize(
    ("times_s", "state", "is_stuck"),
    [
        ((20, 40, 60), "warming", True),
        ((7, 15, 31), "warming", True),
        ((1, 2, 3), "warming", False),
        ((60, 60.1), "warming", False),
        ((20, 40, 60), "ready", False),
    ],
)
def test_endless_retries_are_reported_as_unfinished_work(
    evidence: str, times_s: Any, state: str, is_stuck: bool
) -> None:
    record = run((WIDGET, {"spec": {"secret": "login"}, "status": {"stage": state}}))
    record.lasted_s = 62
    for at_s in times_s:
        if evidence == "connection":
            record.refusals.append((at_s, "database:5432"))
        elif evidence == "log":
            record.output.append(LogLine(at_s, 0, f"{at_s} dial tcp: connection refused"))
        name = "login" if evidence == "request" else "optional"
        line = Traced(at_s=at_s, verb="get", resource="secrets", name=name, code=404)
        record.moments.append(Moment(at_s, 1, line))
    assert bool(unfinished_work(record, 1)) == is_stuck


@pytest.mark.parametrize(("times_s", "is_stuck"), [((1, 30), True), ((1,), False), ((30,), False)])
def test_connection_failures_that_resume_after_an_operator_restart_count_as_unfinished_work(
    times_s: Any, is_stuck: bool
) -> None:
    record = run(widget())
    record.moments.append(Moment(10, 2, RestartRequested()))
    record.lasted_s = 40
    record.refusals = [(at_s, "database") for at_s in times_s]
    assert bool(unfinished_work(record, 1)) == is_stuck


def test_resource_version_in_a_secrets_annotation_is_not_hashed() -> None:
    secret = {"metadata": {"annotations": {"source": "100", "pin": "4711"}}}
    annotations = redact_secret(secret, revisions={"100"})["metadata"]["annotations"]
    assert (annotations["source"], annotations["pin"][0]) == ("100", "#")


def test_a_secret_that_json_has_escaped_is_redacted() -> None:
    (line,) = split_log(
        rb'{"msg":"with pass\u0026word"}', [(0, 0.0, 0)], Redactor({"pass&word": "p"})
    )
    assert line.text == '{"msg":"with ‹p›"}'


@pytest.mark.parametrize(("later_code", "optional"), [(201, 1), (403, 0)])
def test_a_write_forbidden_only_during_operator_startup_is_treated_as_optional(
    later_code, optional
):
    lines = (
        Traced(at_s=0, verb="create", resource="pods", code=code) for code in (403, later_code)
    )
    record = JudgedRecord(0, [Moment(0, step, line) for step, line in enumerate(lines)])
    assert forbidden_at_start(record) == ["create pods"] * optional


@pytest.mark.parametrize(("skips_idle", "expected_s"), [(True, 29), (False, 0)])
def test_the_learned_duration_of_a_step_includes_failed_connections_if_idle_time_is_skipped(
    skips_idle, expected_s
):
    operator = SimpleNamespace(pace=1, linger_s=35, skips_idle=skips_idle)
    test = SimpleNamespace(operator=operator, steps=[None], settle_s=30, quiet_s=1)
    moments = [Moment(at_s, step, Remark("user", "")) for step, at_s in enumerate((0, 1, 40))]
    record = JudgedRecord(0, moments)
    record.refusals += [(30, "database"), (45, "database")]
    assert learn_timing(test, record, Mask().matters).steps_s == (0, expected_s)


def test_user_supplied_timestamps_in_secret_annotations_are_compared():
    times = ["2030-01-01T00:00:00Z", "2031-01-01T00:00:00Z"]
    first, second = ({"metadata": {"annotations": {"expires": time}}} for time in times)
    assert redact_secret(first) == redact_secret(second)
    assert redact_secret(first, times) != redact_secret(second, times)
