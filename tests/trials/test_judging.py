"""What is expected, and what counts as the same."""

from pathlib import Path
from typing import Any

import pytest

from kube_actors.debug import Traced
from kube_actors.trials.checks import failure, read_checks
from kube_actors.trials.comparison import Mask
from kube_actors.trials.record import Change, Key, Moment, Record

READY, OTHER = {"type": "Ready", "status": "True"}, {"type": "Other", "status": "False"}


def run(**pods: dict[str, Any]) -> Record:
    end = {
        Key("", "pods", "n", name): {"kind": "Pod", "metadata": {"name": name}, "status": status}
        for name, status in pods.items()
    }
    told = [Traced(at_s=0, verb="create", resource="pods", code=201)]
    changes = [Change(1, key, None, obj) for key, obj in end.items()]
    return Record(0, [Moment(0, 1, each) for each in (*told, *changes)], end)


@pytest.mark.parametrize(
    ("check", "said"),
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
def test_a_check_says_what_is_not_so(check: Any, said: str) -> None:
    state = run(web={"phase": "Running", "conditions": [OTHER, READY]}, db={}).end
    assert failure(read_checks(check), state) == said


def test_a_python_file_brings_its_check(tmp_path: Path) -> None:
    (tmp_path / "c.py").write_text("def check(objects): assert objects['pods'], 'no pods'")
    assert failure(read_checks(tmp_path / "c.py"), {}) == "no pods"


def differs(mask: Mask, one: Record, other: Record) -> str:
    return mask.difference(one.end, other.end, {"pods"})


def test_times_addresses_and_the_order_of_conditions_are_no_difference() -> None:
    one = run(a={"said": "at 2026-01-01T00:00:00Z", "podIP": "1", "conditions": [READY, OTHER]})
    other = run(a={"said": "at 2027-01-01T01:00:00Z", "podIP": "2", "conditions": [OTHER, READY]})
    assert differs(Mask(), one, other) == ""


def test_what_differs_without_faults_is_masked_for_that_object_alone() -> None:
    first = run(a={"x": 1}, b={"x": 1})
    mask = Mask().taught(first, run(a={"x": 2}, b={"x": 1}))
    third = run(a={"x": 3}, b={"x": 3})
    assert differs(mask, third, first) == "pods n/b: .status.x is 3, not 1"
    assert mask.divergence(third, first) is third.changes[1]
    assert differs(Mask(("pods.status.*",)), third, first) == ""


def test_objects_whose_names_are_drawn_are_counted() -> None:
    mask = Mask().taught(run(a={}), run(b={}))
    assert differs(mask, run(c={}), run(a={})) == ""
    assert differs(mask, run(c={}, d={}), run(a={})) == "pods n/*: there are 2, not 1"
