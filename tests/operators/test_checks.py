"""The user's assertions on objects, and the comparison of final states."""

from pathlib import Path
from typing import Any

import pytest

from kube_actors.campaign.checks import read_checks
from kube_actors.faults import Traced
from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.plan.checks import failure, unknown_name
from kube_actors.operators.record.events import Change, Key, Moment
from kube_actors.operators.record.record import OperatorRecord

READY, OTHER = {"type": "Ready", "status": "True"}, {"type": "Other", "status": "False"}


def run(**pods: dict[str, Any]) -> OperatorRecord:
    end = {
        Key("", "pods", "n", name): {"kind": "Pod", "metadata": {"name": name}, "status": status}
        for name, status in pods.items()
    }
    requests = [Traced(at_s=0, verb="create", resource="pods", code=201)]
    changes = [Change(1, key, None, obj) for key, obj in end.items()]
    return OperatorRecord(0, [Moment(0, 1, event) for event in (*requests, *changes)], end)


@pytest.mark.parametrize(
    ("check", "message"),
    [
        ("{kind: Pod, metadata: {name: 'w*'}, status: {phase: 'Run*', reason: null}}", ""),
        ("{kind: Pod, metadata: {name: x}}", "Pod x: there is none"),
        ("{kind: Pod, status: {conditions: [{type: Ready}]}}", ""),
        (
            "{kind: Pod, status: {conditions: [{type: X}]}}",
            "Pod *: .status.conditions has no {'type': 'X'}",
        ),
        ("{kind: Pod, count: 0}", "Pod *: 2 fit, not 0"),
        ("{kind: Pod, for: Ready, count: 1}", ""),
        (
            "{kind: Pod, for: 'jsonpath={.status.phase}=X'}",
            "Pod *: jsonpath={.status.phase}=X does not hold",
        ),
        ("cel: size(objects.pods) == 2 && size(objects.jobs) == 0", ""),
        ("cel: size(objects.pods)", "size(objects.pods): it is not true"),
        (lambda objects: objects["jobs"] and True, "<lambda> is false"),
        (lambda objects: objects["pods"][0]["spec"], "<lambda> raises KeyError('spec')"),
    ],
)
def test_failing_check_describes_the_mismatch(check: Any, message: str) -> None:
    state = run(web={"phase": "Running", "conditions": [OTHER, READY]}, db={}).end
    assert failure(read_checks(check), state) == message


def test_check_is_loaded_from_a_python_file(tmp_path: Path) -> None:
    (tmp_path / "c.py").write_text("def check(objects): assert objects['pods'], 'no pods'")
    assert failure(read_checks(tmp_path / "c.py"), {}) == "no pods"


WIDGETS = {
    "spec": {
        "group": "x.io",
        "names": {"kind": "Widget", "plural": "widgets"},
        "versions": [{"name": "v1", "schema": {"openAPIV3Schema": {"type": "object", "properties": {
            "spec": {"type": "object", "properties": {"size": {"type": "integer"}}},
            "status": {"type": "object", "x-kubernetes-preserve-unknown-fields": True},
        }}}}],
    }
}  # fmt: skip


@pytest.mark.parametrize(
    ("check", "message"),
    [
        (
            "kind: configmap\ncount: 0",
            "line 1: unknown kind 'configmap'; did you mean 'ConfigMap'?",
        ),
        ("count: 0\nkind: Widgit", "line 2: unknown kind 'Widgit'; did you mean 'Widget'?"),
        ("{kind: Job, apiVersion: v1}", "line 1: Job has no apiVersion 'v1', only batch/v1"),
        ("kind: Pod\ncout: 0", "line 2: unknown field .cout; did you mean 'count'?"),
        (
            "kind: Pod\nspec:\n  containers:\n  - imge: null",
            "line 4: unknown field .spec.containers[0].imge; did you mean 'image'?",
        ),
        (
            "kind: Widget\nspec: {sise: 1}",
            "line 2: unknown field .spec.sise; did you mean 'size'?",
        ),
        (
            "kind: ConfigMap\ndata: {a: 1}",
            "line 2: .data.a is of type string and can never be 1; put it in quotes",
        ),
        ("cel: objects.pod.all(p, false)", "line 1: unknown resource 'pod'; did you mean 'pods'?"),
        (
            lambda objects: not objects["cm"],
            "<lambda>: unknown resource 'cm'; did you mean 'configmaps'?",
        ),
        ("{kind: 'W*', metadata: {labels: {a: b}}, spec: {size: '1*'}, status: {any: 1}}", ""),
        ("{kind: Service, spec: {ports: [{targetPort: 80, port: 80}]}}", ""),
        ("cel: objects.widgets.size() + objects.jobs.size() == 0", ""),
    ],
)
def test_unknown_kind_resource_or_field_in_a_check_is_reported(check: Any, message: str) -> None:
    state = {Key("apiextensions.k8s.io", "customresourcedefinitions", "", "w"): WIDGETS}
    assert unknown_name(read_checks(check), state) == message


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("e.yaml", "# nothing\n---\n", "e.yaml: the input contains no check"),
        ("e.yaml", "kind: Pod\n---\n{}", "e.yaml, line 3: expected a check with `cel`"),
        ("e.yaml", "kind: Pod\ncount: no", "e.yaml, line 2: count: expected 0 or more, got false"),
        ("e.yaml", "kind: Pod\ncount: 1\ncount: 0", 'e.yaml, line 3: duplicate field "count"'),
        ("e.yaml", "kind: Pod\nmetadata: web", "e.yaml, line 2: metadata: expected an object"),
        ("e.yaml", "kind: Pod\nfor: 'jsonpath={.a['", "e.yaml, line 2: for: "),
        ("e.yaml", "kind: Pod\nfor: delete", "e.yaml, line 2: for: .*count: 0"),
        ("e.YML", "\ncel: 1 +", "e.YML, line 2: "),
        ("e.PY", "\ndef check(", "e.PY, line 2: SyntaxError"),
        ("e.py", "\nimport nowhere", "e.py, line 2: ModuleNotFoundError"),
        ("e.py", "check = True", r"e.py has no function check"),
        ("e.py", "async def check(objects): assert False", "must be a plain function"),
        ("notes.txt", "kind: Pod", "the directory has no .yaml"),
    ],
)
def test_empty_or_malformed_check_file_is_rejected_with_its_line(
    name: str, text: str, message: str, tmp_path: Path
) -> None:
    (tmp_path / name).write_text(text)
    with pytest.raises(ValueError, match=message):
        read_checks(tmp_path)


def test_check_file_may_be_utf16_and_dates_stay_strings(tmp_path: Path) -> None:
    (tmp_path / "e.yaml").write_text("kind: ConfigMap\r\ndata: {since: 2026-03-04}", "utf-16")
    checks = read_checks(tmp_path / "e.yaml")
    key = Key("", "configmaps", "n", "d")
    config_map = {"kind": "ConfigMap", "metadata": {"name": "d"}, "data": {"since": "2026-03-04"}}
    assert failure(checks, {key: config_map}) == ""
    assert failure(checks, {key: config_map | {"data": {}}}).endswith("is None, not '2026-03-04'")


def differs(mask: Mask, one: OperatorRecord, other: OperatorRecord) -> str:
    return mask.difference(one.end, other.end, {"pods"})


def test_comparison_ignores_timestamps_pod_ips_and_condition_order() -> None:
    one = run(a={"message": "at 2026-01-01T00:00:00Z", "podIP": "1", "conditions": [READY, OTHER]})
    other = run(
        a={"message": "at 2027-01-01T01:00:00Z", "podIP": "2", "conditions": [OTHER, READY]}
    )
    assert differs(Mask(), one, other) == ""


def test_field_that_varies_without_faults_is_masked_only_for_its_object() -> None:
    first = run(a={"x": 1}, b={"x": 1})
    mask = Mask().learn(first, run(a={"x": 2}, b={"x": 1}))
    third = run(a={"x": 3}, b={"x": 3})
    assert differs(mask, third, first) == "pods n/b: .status.x is 3, not 1"
    assert mask.divergence(third, first) is third.changes[1]
    assert differs(Mask(("pods.status.*",)), third, first) == ""


def test_objects_with_generated_names_are_compared_by_count() -> None:
    mask = Mask().learn(run(a={}), run(b={}))
    assert differs(mask, run(c={}), run(a={})) == ""
    assert differs(mask, run(c={}, d={}), run(a={})) == "pods n/*: there are 2, not 1"
