"""Generated scenarios find bugs that the user's own steps do not show."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from kube_actors.campaign import Limit
from kube_actors.client.remote import connect
from kube_actors.operators import (
    InvalidTest,
    OperatorTest,
    Program,
    list_scenarios,
    regression_tests,
    search_scenarios,
)
from kube_actors.operators.judge import Doubt, Gap, UnmetType
from kube_actors.operators.record.fields import COUNT
from kube_actors.operators.report import notes
from tests.operators.findings import first_difference, first_goal
from tests.operators.widgets import CRD, OPERATOR, widget


def widgets(bug: str = "", env: Any = (), **options: Any) -> OperatorTest:
    options = {"setup": CRD, "example": widget(size=3), "settle_s": 10, "schedules": 1, **options}
    program = Program(OPERATOR, {"BUG": bug, **dict(env)})
    program.linger_s = 4
    return OperatorTest(program, **options)


def test_generated_scenarios_cover_partial_step_lists_deletions_and_every_field() -> None:
    scenarios = list_scenarios(
        widgets(example=widget(size=3, colour="red"), steps=[widget(size=5)])
    )
    assert [scenario.name for scenario in scenarios] == [
        *("steps", "steps:1", "delete", "delete:foreground", "delete-mid-reconcile"),
        *("recreate", "recreate-changed"),
        *("change:spec.size=4", "toggle:spec.size=4", "change:spec.size=2", "toggle:spec.size=2"),
        "change:spec.colour=alpha",
        *(
            "remove:spec.colour",
            "add:spec.colour=red",
            "rollback:spec.colour",
            "repair:spec.colour",
        ),
        *("drift-delete:configmaps", "drift-edit:configmaps"),
    ]
    assert [step.applied for step in scenarios[0].direct] == [[widget(size=5)]]


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_the_recreate_scenario_reapplies_the_secret_that_accompanies_the_example_resource() -> None:
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"}}
    scenarios = list_scenarios(widgets(example=[secret, widget(size=3)]))
    reapplied = [
        scenario.steps[-1].applied[0]
        for scenario in scenarios
        if scenario.name.startswith("recreate")
    ]
    assert reapplied == [secret, secret]


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_field_removal_that_the_operator_ignores_violates_path_independence() -> None:
    test = widgets("keeps-fields")
    verdict = search_scenarios(test, scenarios="remove:*", with_faults=False)
    (finding,) = verdict.findings
    assert (finding.invariant, finding.scenario) == ("path-independence", "remove:spec.colour")
    assert first_difference(finding) == ("configmaps", "one", ".data.colour", "alpha", None)
    assert 'scenarios="remove:spec.colour"' in regression_tests(test, [finding])


@pytest.mark.system
@pytest.mark.parametrize(
    ("bug", "counts"),
    [("creates-only", (1, 0)), ("skips-colour", (1, 0)), ("asks-database", (0, 1))],
)
@pytest.mark.usefixtures("no_workloads")
def test_an_ignored_update_is_a_finding_unless_it_needs_a_server(bug: str, counts: Any) -> None:
    test = widgets(bug, example=widget(size=3, colour="red"))
    verdict = search_scenarios(test, scenarios="change:spec.colour*", with_faults=False)
    assert (len(verdict.findings), len(verdict.undecided)) == counts


@pytest.mark.system
def test_no_fault_is_blamed_for_an_update_that_the_operator_ignores() -> None:
    async def create_pods() -> None:
        async with connect() as client:
            while True:
                for item in (await client.list("widgets", "default"))["items"]:
                    if not (await client.list("pods", "default"))["items"]:
                        owner = {key: item[key] for key in ("apiVersion", "kind")}
                        owner |= {key: item["metadata"][key] for key in ("name", "uid")}
                        pod = {"metadata": {"name": "one", "ownerReferences": [owner]}}
                        pod["spec"] = {
                            "containers": [{"name": "c", "image": item["spec"]["colour"]}]
                        }
                        await client.create({"apiVersion": "v1", "kind": "Pod", **pod})
                await asyncio.sleep(1.5)

    program = Program(create_pods)
    program.linger_s = 4
    options = {"setup": CRD, "example": widget(size=3, colour="red"), "schedules": 1}
    test = OperatorTest(program, settle_s=10, faults=["kill:operator"], **options)
    verdict = search_scenarios(test, scenarios="change:spec.colour*")
    assert verdict.runs > 0
    assert [(each.invariant, each.faults) for each in verdict.findings] == [
        ("path-independence", ())
    ]


HANDLERS = """
import kopf
@kopf.on.create("widgets")
async def paint(spec, **_):
    if "colour" not in spec:
        raise kopf.TemporaryError("no colour", delay=45)
@kopf.on.update("widgets")
async def repaint(spec, **_):
    if " " in spec["colour"]:
        raise kopf.TemporaryError("bad colour", delay=5)
"""


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_kopf_handler_with_a_late_or_obsolete_retry_is_not_a_finding(folder: Path) -> None:
    (folder / "o.py").write_text(HANDLERS)
    example = widget(size=3, colour="red")
    program = Program(folder / "o.py")
    test = OperatorTest(program, setup=CRD, example=example, schedules=1, settle_s=10)
    scenarios = ("add:spec.colour*", "rollback:*")
    verdict = search_scenarios(test, scenarios=scenarios, with_faults=False)
    assert verdict.findings == []
    (idle,), (note,) = verdict.undecided, verdict.observations
    assert first_goal(idle).kind is UnmetType.ONLY_BOOKKEEPING
    assert (note.scenario, note.symptom.doubt) == ("rollback:spec.colour", Doubt.NOT_RETRIED)


NEEDS_DATABASE = """
import kopf, socket
@kopf.on.create("widgets", backoff=5)
async def start(**_):
    socket.gethostbyname("database")
@kopf.on.delete("widgets", backoff=5)
async def stop(spec, **_):
    if "colour" in spec:
        socket.gethostbyname("database")
"""


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_finalizer_blocked_by_an_unreachable_server_is_undecided(
    folder: Path,
) -> None:
    (folder / "o.py").write_text(NEEDS_DATABASE)
    program = Program(folder / "o.py")
    program.linger_s = 4
    test = OperatorTest(program, setup=CRD, example=widget(size=3), schedules=1, settle_s=10)
    verdict = search_scenarios(test, scenarios="add:*", with_faults=False)
    assert verdict.findings == []
    assert [each.invariant for each in verdict.undecided] == ["goal", "finalizers"]


@pytest.mark.system
@pytest.mark.parametrize(("bug", "found"), [("gives-up", 1), ("", 0)])
@pytest.mark.usefixtures("no_workloads")
def test_an_operator_that_does_not_recover_after_a_spec_rollback_gets_a_finding(
    bug: str, found: int
) -> None:
    test = widgets(bug, example=widget(size=3, colour="red"))
    verdict = search_scenarios(test, scenarios="rollback:*", with_faults=False)
    assert [finding.invariant for finding in verdict.findings] == ["path-independence"] * found
    assert verdict.scenarios[0] == 1


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_deleting_a_resource_during_reconcile_exposes_a_leaked_object_without_an_owner() -> None:
    verdict = search_scenarios(widgets("adopts-late"), scenarios="delete-mid-*", findings_max=1)
    (finding,) = verdict.findings
    assert first_difference(finding) == ("configmaps", "one", COUNT, 1, 0)
    assert (
        finding.replay == "--inject api-delay,step=1,verb=create,resource=configmaps,nth=1,span=1"
    )


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_the_time_budget_stops_the_search_and_the_coverage_summary_says_so() -> None:
    progress_calls: list[Any] = []
    verdict = search_scenarios(
        widgets(),
        time_s=2,
        clock=progress_calls.__len__,
        progress=lambda *_: progress_calls.append(None),
    )
    assert not verdict.findings
    assert (2, 14, "scenarios") in verdict.searched
    assert notes.stopped_early(Limit.TIME) in verdict.advice


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_correct_operator_passes_every_scenario_with_faults() -> None:
    verdict = search_scenarios(widgets(env={"REPAIRS": "1"}), time_s=3000, budget=80)
    assert (verdict.passed, verdict.runs) == (True, 80)


OFFLINE = """
import kopf, socket
@kopf.on.event("widgets")
async def copy(spec, patch, labels, **_):
    if not labels:
        patch.metadata.labels["colour"] = spec.get("colour", "none")
@kopf.on.create("widgets", backoff=5)
async def dial(**_):
    socket.gethostbyname("database")
"""


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_update_blocked_by_an_unreachable_server_is_undecided(folder):
    (folder / "o.py").write_text(OFFLINE)
    program = Program(folder / "o.py")
    program.linger_s = 4
    test = OperatorTest(program, setup=CRD, example=widget(size=3), schedules=1, settle_s=10)
    verdict = search_scenarios(test, scenarios="remove:*", with_faults=False)
    assert verdict.findings == []
    assert verdict.undecided[-1].symptom.doubt is Doubt.OFFLINE


def test_an_example_file_must_contain_a_custom_resource() -> None:
    example = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}
    with pytest.raises(InvalidTest, match="example: the manifest has no custom resource"):
        list_scenarios(widgets(example=example, without="progress"))


def test_a_search_whose_time_ends_before_the_first_scenario_does_not_pass() -> None:
    verdict = search_scenarios(widgets(), with_faults=False, time_s=0)
    assert not verdict.passed
    assert (verdict.gap, verdict.for_campaign().exit_code) == (Gap.NO_SCENARIO, 2)


@pytest.mark.parametrize("needs_child", [True, False])
@pytest.mark.usefixtures("no_workloads")
def test_a_clean_up_that_needs_a_dependent_is_stuck_only_in_a_foreground_deletion(
    needs_child: bool,
) -> None:
    async def reconcile(client: Any, item: Any) -> None:
        metadata = item["metadata"]
        children = (await client.list("secrets", "default"))["items"]
        if "deletionTimestamp" in metadata:
            if children or not needs_child:
                await client.patch("widgets", "one", {"metadata": {"finalizers": None}}, "default")
        elif not children:
            await client.patch("widgets", "one", {"metadata": {"finalizers": ["a/b"]}}, "default")
            owner = {key: item[key] for key in ("apiVersion", "kind")}
            owner |= {"name": "one", "uid": metadata["uid"]}
            child = {"name": "one", "ownerReferences": [owner]}
            await client.create({"apiVersion": "v1", "kind": "Secret", "metadata": child})

    async def main() -> None:
        async with connect() as client:
            while True:
                for item in (await client.list("widgets", "default"))["items"]:
                    await reconcile(client, item)
                await asyncio.sleep(1.5)

    program = Program(main)
    program.linger_s = 0
    test = OperatorTest(program, setup=CRD, example=widget(size=3), schedules=1, settle_s=4)
    verdict = search_scenarios(test, scenarios=["delete", "delete:fore*"], with_faults=False)
    found = [(each.invariant, each.scenario, each.also) for each in verdict.findings]
    assert found == [("finalizers", "delete:foreground", ())] * needs_child
