"""An object of the operator that is deleted or edited must be repaired, and without a restart."""

import asyncio
import math
from itertools import count
from typing import Any

import pytest
from attrs import evolve

from kube_actors.client.remote import connect
from kube_actors.operators import Key, OperatorTest, Program, Verdict, search_scenarios
from kube_actors.operators.judge import Drift, Names, SymptomType
from kube_actors.operators.scenarios.drift import drift_scenarios
from kube_actors.operators.scenarios.generation import Scenario
from kube_actors.operators.scenarios.novelty import ScenarioQueue
from tests.operators.never_run import never_run
from tests.operators.records import CONFIG, data, status, writing
from tests.operators.scenarios.test_ordering import change_scenario
from tests.operators.widgets import CRD, widget

POLLS_PER_RESYNC = {"late": 30, "at a resync": 80}


@pytest.fixture(autouse=True)
def short_resync(monkeypatch: pytest.MonkeyPatch) -> None:
    """Shorten the hour, since this operator polls all the time."""
    monkeypatch.setattr("kube_actors.operators.scenarios.probe._RESYNC_S", 130)


def search_drift(repairs: str, **options: Any) -> Verdict:
    async def main() -> None:
        done: set[str] = set()
        async with connect() as client:
            for poll in count():
                if repairs == "at once" or poll % POLLS_PER_RESYNC.get(repairs, math.inf) == 0:
                    done.clear()
                for item in (await client.list("widgets", "default"))["items"]:
                    metadata = item["metadata"]
                    if metadata["uid"] in done or "labels" in metadata:
                        continue
                    owner = {key: item[key] for key in ("apiVersion", "kind")}
                    owner |= {key: metadata[key] for key in ("name", "uid")}
                    made = {"metadata": {"name": "one", "ownerReferences": [owner]}}
                    await client.apply(
                        {"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "b"}, **made}
                    )
                    done.add(metadata["uid"])
                    if repairs == "never":
                        await client.patch("widgets", "one", {"metadata": {"labels": {"a": "b"}}})
                await asyncio.sleep(1.5)

    program = Program(main)
    program.linger_s = 4
    test = OperatorTest(program, setup=CRD, example=widget(size=3), schedules=1, settle_s=10)
    return search_scenarios(test, scenarios="drift-*", **options)


def exemptions(verdict: Verdict) -> set[str]:
    return {each.exemption.name for each in verdict.exemptions} & {"slow", "by-design"}


def test_drift_that_only_an_operator_restart_repairs_is_a_finding() -> None:
    verdict = search_drift("at a restart")
    (finding,) = verdict.findings
    assert (finding.invariant, finding.scenario) == ("drift", "drift-delete:configmaps")
    symptom = finding.symptom
    assert (symptom.kind, symptom.subject) == (SymptomType.ONLY_RESTART_REPAIRS, "")
    assert (str(symptom.key), symptom.count) == ("configmaps default/one", 130)
    assert [run.scenario for run in finding.also] == ["drift-edit:configmaps"]
    assert (verdict.observations, verdict.runs, exemptions(verdict)) == ([], 0, set())


@pytest.mark.parametrize(
    ("repairs", "exempted"), [("at once", set()), ("late", {"slow"}), ("at a resync", {"slow"})]
)
def test_an_operator_that_repairs_its_objects_passes(repairs: str, exempted: set[str]) -> None:
    verdict = search_drift(repairs, with_faults=False)
    assert (verdict.passed, verdict.observations, exemptions(verdict)) == (True, [], exempted)
    assert (verdict.scenarios[0], verdict.comparisons) == (2, {"drift": 2})


def test_a_config_map_that_is_made_only_once_is_a_note() -> None:
    verdict = search_drift("never", with_faults=False)
    assert (verdict.passed, [each.invariant for each in verdict.observations]) == (True, ["drift"])
    assert exemptions(verdict) == {"by-design"}


def scenarios_of(*writes: tuple[Key, Any], supplied: Any = (), **options: Any) -> list[Scenario]:
    record = evolve(writing(*writes), supplied=set(supplied))
    for obj in record.end.values():
        obj.update(apiVersion="v1", kind="Any")
    test = OperatorTest(never_run(), steps="wait 1s", **options)
    return drift_scenarios(test, record, Names())


WEB = Key("apps", "deployments", "n", "web")
SERVICE = Key("", "services", "n", "web")
POD = Key("", "pods", "n", "web-x7b2k")


@pytest.mark.parametrize(
    ("writes", "drifts"),
    [
        ([(WEB, {"spec": {"replicas": 2}})], [Drift(WEB), Drift(WEB, ("spec", "replicas"), 3)]),
        (
            [(SERVICE, {"spec": {"selector": {"app": "web"}}})],
            [Drift(SERVICE), Drift(SERVICE, ("spec", "selector", "app"), "edited")],
        ),
        ([data(), (CONFIG._replace(name="second"), {})], [Drift(CONFIG)]),
        ([(CONFIG, {"data": {"a": "b"}, "immutable": True})], [Drift(CONFIG)]),
        ([(POD, {"metadata": {"generateName": "web-"}})], [Drift(POD._replace(name="web-*"))]),
        ([(POD, {"metadata": {"finalizers": ["a"]}})], []),
        ([(Key("batch", "jobs", "n", "once"), {})], []),
        ([data(), (CONFIG, None)], []),
    ],
)
def test_drift_scenarios_modify_or_delete_one_object_of_each_resource_type(
    writes: Any, drifts: list[Drift]
) -> None:
    assert [scenario.drift for scenario in scenarios_of(*writes)] == drifts


def test_drift_scenarios_spare_the_users_objects_and_can_be_turned_off() -> None:
    assert scenarios_of(data(), supplied=[CONFIG]) == []
    assert scenarios_of(data(), status(), without="drift") == []


def test_drift_scenarios_run_after_deletions_and_then_alternate_with_field_changes() -> None:
    drifts = [Scenario("drift", [], drift=Drift(CONFIG))] * 6
    queue = ScenarioQueue([Scenario("delete", []), change_scenario("a"), *drifts])
    order = [queue.pop().name for _ in range(len(queue))]
    assert order == ["delete", *["drift"] * 4, "a0", "drift", "drift"]
