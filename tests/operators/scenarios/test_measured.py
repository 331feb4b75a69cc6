"""A comparison that cannot be made is tried in another way, and else printed as not measured."""

import asyncio

import pytest

from kube_actors.client.remote import connect
from kube_actors.operators import OperatorTest, Program, search_scenarios
from kube_actors.operators.judge.updates import Obstacle
from tests.operators.never_run import never_run
from tests.operators.widgets import CRD, widget


def search_update(edit_spec, *, follows_updates=True, works=True, scenario="change:spec.size*"):
    """Search an operator that applies ``edit_spec`` to each version of a Widget that it sees."""

    async def main():
        seen = {}
        async with connect() as client:
            while True:
                for item in (await client.list("widgets", "default"))["items"]:
                    metadata, is_new = item["metadata"], not seen
                    if seen.get("version") != metadata["resourceVersion"]:
                        spec = edit_spec(item["spec"], is_new)
                        if spec != item["spec"]:
                            item = await client.update(item | {"spec": spec})
                        seen["version"] = item["metadata"]["resourceVersion"]
                        data = {"size": str(spec["size"])} | (seen.get("data") or {})
                        seen["data"] = None if follows_updates else data
                        made = {
                            "metadata": {"name": "one"},
                            "data": data | {"at": str(spec["size"])},
                        }
                        if works:
                            await client.apply({"apiVersion": "v1", "kind": "ConfigMap", **made})
                await asyncio.sleep(1.5)

    program = Program(main)
    program.linger_s = 4
    without = ["no-leak", "idempotent", "goal", "progress"]
    test = OperatorTest(
        program,
        setup=CRD,
        example=widget(size=3, colour="red"),
        schedules=1,
        settle_s=10,
        without=without,
    )
    return search_scenarios(test, scenarios=scenario, with_faults=False, findings_max=1)


def drops_a_field_at_first(spec, is_new):
    """Do what a typed update of a Go operator does to ``debug: false``."""
    return {"size": spec["size"]} if is_new else spec


@pytest.mark.parametrize("follows_updates", [True, False])
def test_path_independence_is_still_checked_if_the_operator_drops_a_field_from_the_spec(
    follows_updates,
):
    verdict = search_update(drops_a_field_at_first, follows_updates=follows_updates)
    assert (verdict.passed, verdict.not_measured) == (follows_updates, [])
    assert "path-independence" in verdict.evidence.checked


def test_path_independence_is_not_measured_if_updating_and_creating_give_different_specs():
    colours = []

    def notes_the_first_size(spec, is_new):
        colours[:] = ["red" if spec["size"] == 3 else "blue"] if is_new else colours
        return spec | {"colour": colours[0]}

    verdict = search_update(notes_the_first_size)
    assert {each.obstacle for each in verdict.unmeasured} == {Obstacle.OTHER_SPEC}
    assert "change:spec.size" in verdict.not_measured[0]
    assert verdict.for_campaign().exit_code == 2
    assert "path-independence" not in verdict.evidence.checked


def test_path_independence_is_not_measured_if_the_operator_does_no_work():
    verdict = search_update(lambda spec, is_new: spec, works=False)
    assert {each.obstacle for each in verdict.unmeasured} == {Obstacle.NO_WORK}
    assert verdict.unmeasured[0].scenario in verdict.not_measured[0]
    assert "path-independence" not in verdict.evidence.checked


def test_an_example_with_generate_name_gets_a_fixed_name():
    example = widget(size=3) | {"metadata": {"generateName": "job-"}}
    test = OperatorTest(never_run(), setup=CRD, example=example)
    assert test.example.text == "apply widget/job-example"
