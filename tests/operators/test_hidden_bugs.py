"""Neither a slow start nor a note hides a bug from a whole search."""

import asyncio
import json
from contextlib import suppress
from typing import Any

import pytest
import yaml

from kube_actors.api import Object, StatusError
from kube_actors.client import Client
from kube_actors.client.remote import connect
from kube_actors.operators import (
    Mask,
    OperatorTest,
    Program,
    Verdict,
    search,
    search_scenarios,
    write_report,
)
from kube_actors.operators.judge import (
    Failure,
    SymptomType,
    Tally,
    is_doubted,
)
from kube_actors.operators.judge.paths import compare_paths, update_differs
from kube_actors.operators.record.fields import COUNT
from kube_actors.operators.search import Baseline
from tests.operators.findings import first_difference
from tests.operators.never_run import never_run
from tests.operators.records import data, writing
from tests.operators.test_intended_behaviour import child, polling
from tests.operators.widgets import CRD, widget

pytestmark = pytest.mark.usefixtures("no_workloads")
DELETE = "delete configmap/source"


def source(value: str, name: str = "source") -> Object:
    metadata = {"name": name, "labels": {"mirror": "yes"}}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"a": value}}


def mirror(steps: list[Any], *, is_correct: bool = False) -> Verdict:
    """Test an operator that pauses between its list and its watch, and may miss that time."""

    async def copy(client: Client, obj: Object) -> None:
        metadata = {"name": obj["metadata"]["name"], "annotations": obj["data"]}
        await client.apply({"apiVersion": "v1", "kind": "Secret", "metadata": metadata})

    async def main() -> None:
        async with connect() as client:
            listed = await client.list("configmaps", "default", label_selector="mirror")
            for obj in listed["items"]:
                await copy(client, obj)
            await asyncio.sleep(8)
            if not is_correct:
                listed = await client.list("configmaps", "default", label_selector="mirror")
            since = listed["metadata"]["resourceVersion"]
            watch = client.watch(
                "configmaps", "default", label_selector="mirror", resource_version=since
            )
            async with watch as events:
                async for event in events:
                    obj = json.loads(bytes(event.object))
                    if event.type != "DELETED":
                        await copy(client, obj)
                        continue
                    with suppress(StatusError):
                        await client.delete("secrets", obj["metadata"]["name"], "default")

    program = Program(main)
    program.linger_s = 10
    options = {"settle_s": 5, "schedules": 1, "without": "idempotent"}
    return search(OperatorTest(program, setup=source("old"), steps=steps, **options))


@pytest.mark.parametrize("steps", [[DELETE], [source("old"), DELETE]], ids=["first", "second"])
def test_a_deletion_that_is_missed_during_a_slow_start_is_a_finding(steps, tmp_path):
    verdict = mirror(steps)
    (race,) = verdict.findings
    assert race.symptom.kind is SymptomType.QUICK_STEPS
    assert first_difference(race) == ("secrets", "source", COUNT, 1, 0)
    assert race.id in write_report(verdict, tmp_path).read_text()


def test_an_operator_that_catches_up_after_a_slow_start_passes():
    verdict = mirror([DELETE], is_correct=True)
    assert (verdict.findings, verdict.undecided, verdict.observations) == ([], [], [])
    assert not verdict.mask.learned


def test_an_update_that_is_missed_during_a_slow_start_is_a_finding():
    verdict = mirror([source("new")])
    (race,) = verdict.findings
    assert first_difference(race)[:3] == ("secrets", "source", ".metadata.annotations.a")
    (difference,) = verdict.mask.compare(race.record, verdict.fault_free)
    assert difference == race.differences[0]


@pytest.mark.parametrize(
    ("real_time", "repeats", "values", "results"),
    [
        (False, True, "aab", (1, 0, True)),
        (True, False, "aab", (0, 1, True)),
        (False, False, "aab", (0, 0, False)),
        (False, False, "bab", (0, 0, True)),
    ],
    ids=["finding", "note", "only slow", "depends on pauses"],
)
def test_a_field_that_differs_between_schedules_is_masked_unless_a_run_was_only_slow(
    real_time, repeats, values, results
):
    first, reference, other = (writing(data(by=by)) for by in values)
    test = OperatorTest(never_run(), steps="wait 1s")
    test.operator.real_time = real_time
    baseline, tally = Baseline.__new__(Baseline), Tally(reference, Mask())
    pairs = [(other if repeats else reference, reference)]
    vars(baseline).update(test=test, tally=tally, _runs=[first], _long_pairs=lambda _: iter(pairs))
    baseline._compare([reference, other])
    is_masked = not tally.mask.compare(other, reference)
    assert (len(tally.findings), len(tally.observations), is_masked) == results


def test_a_note_about_one_field_does_not_stand_for_a_finding_about_another():
    def differing(**fields: str) -> Failure:
        changed = writing(data(**{"a": "1", "b": "1"} | fields))
        paths = compare_paths(changed, writing(data(a="1", b="1")), Mask())
        return Failure.of(update_differs(*paths), changed)

    findings = differing(a="2"), differing(b="2"), differing(a="2", b="2")
    assert [is_doubted(each, findings[0]) for each in findings] == [True, False, False]


@pytest.mark.system
def test_updates_that_name_absent_objects_do_not_excuse_an_update_bug():
    async def reconcile(client: Client, item: Object) -> None:
        spec = item["spec"]
        await client.get("configmaps", spec["source"], spec["sourceNamespace"])
        if "colour" in spec:  # The bug: a colour is never removed.
            await client.apply(child(item, {"colour": spec["colour"]}, name="copy"))
        else:
            await client.create(child(item, {}, name="copy"))

    crd = yaml.safe_load(CRD.read_text())
    fields = {name: {"type": "string"} for name in ("source", "sourceNamespace", "colour")}
    schema = {"type": "object", "properties": {"spec": {"type": "object", "properties": fields}}}
    crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"] = schema
    example = widget(source="source", sourceNamespace="default")
    test = polling(reconcile, setup=[crd, source("a")], example=example)
    (finding,) = search_scenarios(test, scenarios="remove:spec.colour", with_faults=False).findings
    assert first_difference(finding) == ("configmaps", "copy", ".data.colour", "alpha", None)
