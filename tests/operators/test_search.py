"""Searches as a whole: every kind of mishap, shrinking, what is said, and what is refused."""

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
from kube_actors.operators.injection_points import random_points
from kube_actors.testing import World
from tests.operators.corpus import FOLDER, RESIZE, SETUP, trial


def test_every_kind_strikes_in_the_first_round_and_a_right_operator_survives() -> None:
    verdict = search(trial("swallowed_conflict", mended=True), explore=range(1, len(FAULTS) + 1))
    assert not verdict.findings, verdict
    assert {each.fault for each in verdict.covered} == set(FAULTS)


def test_a_leader_of_three_dies_under_it() -> None:
    record = run_once(
        trial("hot_loop", mended=True, masters=3), 0, [InjectionPoint("kill:master", 2)]
    )
    assert (record.violations, record.happened) == ({}, {0})


def test_a_crash_is_before_or_after_its_write_and_the_dead_say_nothing() -> None:
    for kind, codes in (("crash-before", [503, 201, 201]), ("crash-after", [201, 409, 201])):
        point = InjectionPoint(kind, 1, "create", "configmaps", nth=1)
        record = run_once(trial("client_half_done", mended=True), 0, [point])
        assert [each.code for each in record.lines if each.verb == "create" and each.code][
            :3
        ] == codes
        assert record.log == ""


def test_a_seed_of_several_faults_shrinks_to_the_one_that_matters(tmp_path: Path) -> None:
    faulty = trial(
        "client_half_done", settle_s=5, faults=("crash-after", "api-hold-event", "kill:master")
    )
    possible = search(faulty).possible
    fatal = InjectionPoint("crash-after", 1, "create", "configmaps", 1)
    assert InjectionPoint("crash-after", 2, "create", "configmaps", 1) not in possible, (
        "it stores nothing"
    )
    seed = next(
        n
        for n in range(99)
        if fatal in random_points(n, possible) and len(random_points(n, possible)) > 2
    )
    verdict = search(faulty, seeds=(seed,))
    assert [(each.faults, each.replay) for each in verdict.findings] == [
        ((fatal,), f"--seed {seed}")
    ]
    page = write_report(verdict, tmp_path, "<script>").read_text()
    assert ("is killed" in page, "<ins" in page, "<script" in page) == (True, True, False)


def test_a_bug_behind_a_back_off_is_found_and_a_timer_or_a_time_is_none() -> None:
    async def slow() -> None:
        made = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "a"}}
        async with connect() as client:
            await client.wait_for("database/main", "create")
            await asyncio.sleep(20)
            if "status" not in await client.get("databases", "main", "default"):
                await client.create(made | {"data": {"at": str(time.time())}})
            while True:
                await client.patch(
                    "databases", "main", {"status": {"a": 1}}, "default", subresource="status"
                )
                await asyncio.sleep(1.5)

    scenario = OperatorTest(
        Program(slow),
        setup=SETUP,
        faults="crash-after",
        without="no-leak",
        settle_s=50,
        schedules=1,
    )
    verdict = search(scenario, explore=True)
    assert (verdict.broken, verdict.runs) == (1, 2)
    assert "there are 2, not 1" in str(verdict)


def test_no_report_holds_a_secret(tmp_path: Path) -> None:
    secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData: {p: 'could not make'}"
    verdict = search(
        trial("logged_secret", steps=secret, faults="api-lose-answer", settle_s=5), explore=True
    )
    page = write_report(verdict, tmp_path).read_text()
    assert "‹p of secrets default/s›" in page
    assert ("could not make" in page, "Y291bGQgbm90IG1ha2U" in page) == (False, False)


@pytest.mark.parametrize(
    ("options", "invariant", "said"),
    [
        ({"expect": "{kind: Database, status: {size: 4}}"}, "expect", ".status.size is 3, not 4"),
        ({"always": "cel: objects.databases.all(d, d.spec.size < 3)"}, "always", "it is not true"),
        (
            {"steps": "apiVersion: v1\nkind: Secret\nmetadata: {name: s, finalizers: [a.b/c]}"},
            "finalizers",
            "secrets default/s does not go",
        ),
    ],
)
def test_what_is_asked_for_is_judged(options: dict[str, Any], invariant: str, said: str) -> None:
    record = run_once(trial("hot_loop", mended=True, settle_s=5, **options), 0)
    assert said in record.violations[invariant].text


def test_an_operator_has_the_rights_of_its_account() -> None:
    account = "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: poor}"
    record = run_once(trial("hot_loop", setup=(SETUP, account), account="default/poor"), 0)
    assert record.violations["progress"].text == "`list databases` is forbidden to it"


def test_a_crash_of_the_cluster_is_called_ours(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kube_actors.apiserver.pipeline.apply", apply_badly)
    verdict = search(trial("stuck_finalizer", settle_s=5))
    assert "not your operator's bug" in str(verdict)


async def apply_badly(call: Any) -> Any:
    assert call.kind.plural != "configmaps"
    return await apply(call)


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"faults": ["meteor"]}, "faults takes some of crash-before"),
        ({"faults": ["crash-afer"]}, "did you mean 'crash-after'"),
        ({"without": ["no-leaks"]}, "did you mean 'no-leak'"),
        ({"ignore": "database.status"}, "ignore: database.status: .*did you mean 'databases'"),
        ({"steps": "delete main"}, "steps: say 'delete KIND/NAME"),
        ({"steps": "delete database/mian"}, 'delete database/mian: .*"mian" not found'),
        ({"steps": [42]}, "steps: a manifest is"),
        ({"steps": "apiVersion: v1\nkind: Cat\nmetadata: {name: a}"}, "apply cat/a: "),
        ({"expect": "cel: '1 +'"}, "expect: "),
        ({"always": "{kind: Databse, count: 0}"}, "always: line 1: unknown kind 'Databse'"),
        ({"expect": "{kind: Pod, count: 0, spek: {}}"}, "expect: line 1: unknown field .spek"),
        ({"setup": "# nothing\n"}, "setup: the manifest: no objects"),
        ({"always": "nowhere.yaml"}, "always: .*No such file"),
        ({"account": "default/nobody"}, "put it into the setup"),
    ],
)
def test_a_wrong_question_is_one_sentence(options: dict[str, Any], said: str) -> None:
    with pytest.raises(InvalidTest, match=said):
        search(trial("hot_loop", mended=True, **options))


def test_a_search_that_can_inject_no_fault_does_not_pass() -> None:
    with pytest.raises(InvalidTest, match=r"no fault can be injected .* \(none were chosen\)"):
        search(trial("hot_loop", mended=True, faults=()), seeds=range(3))


@pytest.mark.world(seeds=2)
def test_the_world_takes_a_file(world: World) -> None:
    world.run_operator(
        FOLDER / "kopf_twice.py", env={"MENDED": "1"}, setup=SETUP, steps=RESIZE, schedules=1
    )
    assert len(set(world.digests.values())) == 2
    with pytest.raises(OperatorBroken, match=r"test_the_world_takes_a_file --world-point 1"):
        world.run_operator(
            FOLDER / "kopf_twice.py",
            setup=SETUP,
            explore=True,
            faults="crash-after",
            budget=1,
            schedules=1,
            settle_s=5,
        )


def test_lines_that_never_ran_are_named_when_they_are_counted() -> None:
    counter = coverage.Coverage(data_file=None, include=[f"{FOLDER}/*"], config_file=False)
    with counter.collect():
        verdict = search(trial("logged_secret", steps=()))
    lines = (FOLDER / "logged_secret.py").read_text().splitlines()
    assert f"never ran: {lines.index('    except StatusError:') + 1}-" in str(verdict)
