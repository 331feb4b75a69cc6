"""Whole searches: every kind of fault, shrinking, reports, and rejected options."""

import asyncio
import time
from pathlib import Path
from typing import Any

import coverage
import pytest

from kube_actors.apiserver.pipeline import apply
from kube_actors.client.remote import connect
from kube_actors.operators import (
    FAULTS,
    InjectionPoint,
    InvalidTest,
    OperatorBroken,
    OperatorTest,
    Program,
    run_once,
    search,
    write_report,
)
from kube_actors.operators.judge import Unmet, UnmetType
from kube_actors.operators.plan.injection_points import random_points
from kube_actors.operators.record.fields import COUNT
from kube_actors.operators.report import describe
from kube_actors.testing.operator_search import OperatorSearch
from tests.operators.corpus import FOLDER, RESIZE, SETUP, example_test, short_test
from tests.operators.findings import first_difference


@pytest.mark.system
def test_the_first_injection_points_explored_cover_every_fault_type() -> None:
    verdict = search(
        example_test("swallowed_conflict", fixed=True), explore=range(1, len(FAULTS) + 1)
    )
    assert not verdict.findings, verdict
    assert {point.fault for point in verdict.covered} == set(FAULTS)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_operator_survives_a_restart_of_the_leader_among_three_masters() -> None:
    record = run_once(
        short_test("hot_loop", fixed=True, masters=3, settle_s=30),
        0,
        [InjectionPoint("kill:master", 2)],
    )
    assert (record.symptoms, record.happened) == ({}, {0})


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_crash_before_a_write_drops_the_write_and_a_crash_after_it_keeps_the_write() -> None:
    for kind, codes in (("crash-before", [503, 201, 201]), ("crash-after", [201, 409, 201])):
        point = InjectionPoint(kind, 1, "create", "configmaps", nth=1)
        record = run_once(short_test("client_half_done", fixed=True), 0, [point])
        creates = [line.code for line in record.lines if line.verb == "create" and line.code]
        assert creates[:3] == codes
        assert record.log == ""


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_failing_seed_is_shrunk_to_the_one_necessary_fault(tmp_path: Path) -> None:
    faulty = short_test(
        "client_half_done", settle_s=5, faults=("crash-after", "api-hold-event", "kill:master")
    )
    seed, fatal = 1, InjectionPoint("crash-after", 1, "create", "configmaps", 1)
    verdict = search(faulty, seeds=(seed,))
    assert InjectionPoint("crash-after", 2, "create", "configmaps", 1) not in verdict.possible, (
        "it stores nothing"
    )
    drawn = random_points(seed, verdict.possible)
    assert (fatal in drawn, len(drawn) > 2) == (True, True), "choose another seed"
    assert [(finding.faults, finding.replay) for finding in verdict.findings] == [
        ((fatal,), f"--seed {seed}")
    ]
    page = write_report(verdict, tmp_path, "<script>").read_text()
    assert ("is killed" in page, "<ins" in page, "<script" in page) == (True, True, False)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_bug_after_a_long_delay_is_found_despite_periodic_writes_and_timestamps() -> None:
    async def slow() -> None:
        config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "a"}}
        async with connect() as client:
            await client.wait_for("database/main", "create")
            await asyncio.sleep(20)
            if "status" not in await client.get("databases", "main", "default"):
                await client.create(config_map | {"data": {"at": str(time.time())}})
            while True:
                await client.patch(
                    "databases", "main", {"status": {"a": 1}}, "default", subresource="status"
                )
                await asyncio.sleep(1.5)

    program = Program(slow)
    program.linger_s = 25
    scenario = OperatorTest(
        program,
        setup=SETUP,
        faults="crash-after",
        without="no-leak",
        settle_s=25,
        schedules=1,
    )
    verdict = search(scenario, explore=True)
    assert (verdict.broken, verdict.runs) == (1, 2)
    assert first_difference(verdict.findings[0])[2:] == (COUNT, 2, 1)


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_report_redacts_secret_values(tmp_path: Path) -> None:
    secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData: {p: 'could not make'}"
    verdict = search(
        short_test("logged_secret", steps=secret, faults="api-lose-answer", settle_s=5),
        explore=True,
    )
    page = write_report(verdict, tmp_path).read_text()
    assert "‹p of secrets default/s›" in page
    assert ("could not make" in page, "Y291bGQgbm90IG1ha2U" in page) == (False, False)


@pytest.mark.parametrize(
    ("options", "invariant", "message"),
    [
        ({"expect": "{kind: Database, status: {size: 4}}"}, "expect", ".status.size is 3, not 4"),
        ({"always": "cel: objects.databases.all(d, d.spec.size < 3)"}, "always", "it is not true"),
        (
            {"steps": "apiVersion: v1\nkind: Secret\nmetadata: {name: s, finalizers: [a.b/c]}"},
            "finalizers",
            "secrets default/s is stuck in deletion",
        ),
    ],
)
@pytest.mark.usefixtures("no_workloads")
def test_violations_of_the_expect_always_and_finalizers_invariants_are_reported(
    options: dict[str, Any], invariant: str, message: str
) -> None:
    record = run_once(example_test("hot_loop", fixed=True, settle_s=5, **options), 0)
    assert message in describe(record.symptoms[invariant])


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_operator_is_limited_by_its_service_accounts_rbac() -> None:
    account = "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: poor}"
    record = run_once(short_test("hot_loop", setup=(SETUP, account), account="default/poor"), 0)
    assert record.symptoms["progress"].goals == (
        Unmet(UnmetType.FORBIDDEN, None, "list databases"),
    )


@pytest.mark.usefixtures("no_workloads")
def test_api_server_crash_is_reported_as_an_internal_error(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kube_actors.apiserver.pipeline.apply", crashing_apply)
    verdict = search(example_test("stuck_finalizer", settle_s=5))
    assert "internal-error" in [finding.invariant for finding in verdict.findings]


async def crashing_apply(call: Any) -> Any:
    assert call.kind.plural != "configmaps"
    return await apply(call)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"faults": ["meteor"]}, "faults takes one or more of crash-before"),
        ({"faults": ["crash-afer"]}, "did you mean 'crash-after'"),
        ({"without": ["no-leaks"]}, "did you mean 'no-leak'"),
        ({"ignore": "database.status"}, "ignore: database.status: .*did you mean 'databases'"),
        ({"steps": "delete main"}, "steps: expected 'delete KIND/NAME"),
        ({"steps": "delete database/mian"}, 'delete database/mian: .*"mian" not found'),
        ({"steps": [42]}, "steps: a manifest must be"),
        ({"steps": "apiVersion: v1\nkind: Cat\nmetadata: {name: a}"}, "apply cat/a: "),
        ({"expect": "cel: '1 +'"}, "expect: "),
        ({"always": "{kind: Databse, count: 0}"}, "always: line 1: unknown kind 'Databse'"),
        ({"expect": "{kind: Pod, count: 0, spek: {}}"}, "expect: line 1: unknown field .spek"),
        ({"setup": "# nothing\n"}, "setup: the manifest: no objects"),
        ({"always": "nowhere.yaml"}, "always: .*No such file"),
        ({"account": "default/nobody"}, "add the service account"),
    ],
)
@pytest.mark.usefixtures("no_workloads")
def test_invalid_option_is_rejected_with_an_explanation(
    options: dict[str, Any], message: str
) -> None:
    with pytest.raises(InvalidTest, match=message):
        search(example_test("hot_loop", fixed=True, **options))


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_a_search_that_can_inject_no_fault_does_not_pass() -> None:
    with pytest.raises(InvalidTest, match=r"no fault can be injected .* \(none were chosen\)"):
        search(short_test("hot_loop", fixed=True, faults=()), seeds=range(3))


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_the_fixture_runs_an_operator_file(kube_actors_test: OperatorSearch) -> None:
    mended = Program(FOLDER / "kopf_twice.py", {"MENDED": "1"})
    verdict = kube_actors_test(mended, setup=SETUP, steps=RESIZE, seeds=2, schedules=1)
    assert len(set(verdict.digests.values())) == 2
    with pytest.raises(OperatorBroken, match=r"runs_an_operator_file --kube-actors-point 1"):
        kube_actors_test(
            Program(FOLDER / "kopf_twice.py"),
            seeds=2,
            setup=SETUP,
            explore=True,
            faults="crash-after",
            budget=1,
            schedules=1,
            settle_s=5,
        )


@pytest.mark.system
@pytest.mark.usefixtures("no_workloads")
def test_verdict_lists_unexecuted_lines_when_coverage_is_running() -> None:
    counter = coverage.Coverage(data_file=None, include=[f"{FOLDER}/*"], config_file=False)
    with counter.collect():
        verdict = search(short_test("logged_secret", steps=()))
    lines = (FOLDER / "logged_secret.py").read_text().splitlines()
    assert f"never ran: {lines.index('    except StatusError:') + 1}-" in str(verdict)
