"""Correct operators pass, although their runs end differently or they keep data."""

import asyncio
import random
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

import pytest

from kube_actors.api import Object, StatusError
from kube_actors.client import Client
from kube_actors.client.remote import connect
from kube_actors.operators import OperatorTest, Program, Verdict, search, search_scenarios
from kube_actors.operators.judge import Doubt
from tests.operators.widgets import CRD, widget

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("no_workloads")]
Reconcile = Callable[[Client, Object], Awaitable[None]]


def polling(reconcile: Reconcile, **options: Any) -> OperatorTest:
    async def main() -> None:
        async with connect() as client:
            while True:
                with suppress(StatusError, OSError):
                    for item in (await client.list("widgets", "default"))["items"]:
                        await reconcile(client, item)
                await asyncio.sleep(1)

    program = Program(main)
    program.linger_s = 10
    defaults = {"setup": CRD, "settle_s": 10, "schedules": 1, "faults": ["kill:operator"]}
    return OperatorTest(program, **defaults | options)


def child(owner: Object, data: dict[str, str], **metadata: str) -> Object:
    reference = {key: owner[key] for key in ("apiVersion", "kind")}
    reference |= {key: owner["metadata"][key] for key in ("name", "uid")}
    owned = {**metadata, "labels": {"child": "yes"}, "ownerReferences": [reference]}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": owned, "data": data}


async def children(client: Client) -> list[Object]:
    return (await client.list("configmaps", "default", label_selector="child"))["items"]


def noted(verdict: Verdict) -> list[tuple[str, str]]:
    return [(each.invariant, each.scenario) for each in verdict.observations]


async def random_shards(client: Client, item: Object) -> None:
    if not await children(client):
        for _ in range(random.randint(1, 30)):
            await client.create(child(item, {}, generateName="shard-"))


@pytest.mark.parametrize("schedules", [1, 5])
def test_a_number_of_objects_that_varies_on_purpose_is_only_a_note(schedules):
    test = polling(random_shards, steps=widget(size=1), schedules=schedules)
    verdict = search(test, explore=True)
    assert verdict.runs > 0
    assert verdict.findings == []
    (note,) = (line for line in verdict.advice if "number of configmaps default/shard-*" in line)
    assert note in verdict.for_campaign().notes


@pytest.mark.parametrize("option", [{"without": "race"}, {"ignore": "configmaps(count)"}])
def test_an_option_removes_the_note_about_a_varying_number_of_objects(option):
    test = polling(random_shards, steps=widget(size=1), **option)
    verdict = search(test, explore=True)
    assert verdict.runs > 0
    assert (verdict.findings, verdict.observations) == ([], [])


def test_an_ignored_number_of_objects_leaves_their_fields_to_compare():
    async def reconcile(client: Client, item: Object) -> None:
        await client.apply(child(item, {}, name="one"))

    test = polling(reconcile, steps=widget(size=1), ignore="configmaps(count)")
    assert search(test, explore=[1]).passed


def test_a_number_of_objects_that_varies_only_in_a_generated_scenario_is_a_note():
    async def reconcile(client: Client, item: Object) -> None:
        await client.apply(child(item, {}, name="one") | {"kind": "Secret"})
        if item["spec"]["size"] == 4:
            await random_shards(client, item)

    test = polling(reconcile, example=widget(size=3))
    verdict = search_scenarios(test, scenarios="change:spec.size=4")
    assert verdict.findings == []
    assert noted(verdict) == [("race", "change:spec.size=4")]


def test_a_field_that_measures_the_time_between_two_steps_is_masked_without_a_note():
    async def reconcile(client: Client, item: Object) -> None:
        data = {"since": str(time.time())}
        for existing in await children(client):
            data = existing["data"]
        if item["spec"]["size"] == 2:
            data.setdefault("waited", f"{(time.time() - float(data['since'])) // 5 * 5} s")
        await client.apply(child(item, data, name="one"))

    test = polling(reconcile, steps=[widget(size=1), widget(size=2)], schedules=3)
    verdict = search(test, explore=True)
    assert (verdict.findings, verdict.observations) == ([], [])
    assert "configmaps default/one .data.waited" in verdict.mask.learned


@pytest.mark.parametrize("cancels", [False, True], ids=["no update", "one-way update"])
def test_a_one_shot_operator_that_ignores_updates_gets_one_finding_that_names_this(cancels):
    async def reconcile(client: Client, item: Object) -> None:
        existing = await children(client)
        if not existing:
            await client.create(child(item, {"size": str(item["spec"]["size"])}, name="task"))
        elif cancels and "colour" in item["spec"]:
            await client.apply(child(item, {}, name="cancelled"))

    test = polling(reconcile, example=widget(size=3))
    scenarios = "remove:spec.colour" if cancels else "change:*"
    (finding,) = search_scenarios(test, scenarios=scenarios).findings
    assert finding.symptom.doubt is Doubt.IGNORES_UPDATES


def test_a_leak_that_only_a_generated_scenario_shows_is_a_finding():
    async def reconcile(client: Client, item: Object) -> None:
        await client.apply(child(item, {}, name="one"))
        if item["spec"]["size"] != 3:
            await client.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "old"}})

    test = polling(reconcile, example=widget(size=3))
    verdict = search_scenarios(test, scenarios="change:spec.size=4", with_faults=False)
    (leak,) = verdict.findings
    assert (leak.invariant, leak.scenario) == ("no-leak", "change:spec.size=4")


def test_a_revision_that_is_kept_for_each_version_of_the_spec_is_no_finding():
    async def reconcile(client: Client, item: Object) -> None:
        metadata = child(item, {}, name="one-" + "abcdefgh"[item["spec"]["size"]])["metadata"]
        revision = {"apiVersion": "apps/v1", "kind": "ControllerRevision", "revision": 1}
        await client.apply(revision | {"metadata": metadata, "data": item["spec"]})

    test = polling(reconcile, example=widget(size=3), without="no-leak")
    assert search_scenarios(test, scenarios="change:spec.size=4").findings == []
