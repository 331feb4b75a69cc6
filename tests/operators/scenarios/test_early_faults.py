"""Faults that come before the fault-free schedules, and findings that are heard of at once."""

import asyncio
from contextlib import suppress
from typing import Any
from unittest.mock import Mock

import pytest
import yaml

from kube_actors.api import Object, StatusError
from kube_actors.client import Client
from kube_actors.operators import OperatorTest, Program, Verdict, search, search_scenarios
from kube_actors.operators.scenarios import campaign
from kube_actors.operators.search import baseline
from tests.operators.corpus import SETUP
from tests.operators.test_verdicts import Reconcile, child, polling

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("no_workloads")]


def databases(reconcile: Reconcile, **options: Any) -> OperatorTest:
    program = Program(polling(reconcile))
    program.linger_s = 0
    objects = list(yaml.safe_load_all(SETUP.read_text()))
    example = [obj for obj in objects if obj["kind"] == "Database"]
    setup = [obj for obj in objects if obj not in example]
    return OperatorTest(program, setup=setup, example=example, settle_s=6, **options)


async def claim_twice(client: Client, database: Object) -> None:
    async def claim(owner: str) -> None:
        with suppress(StatusError):
            await client.create(child(database, "lock", data={"by": owner}))

    await asyncio.gather(claim("a"), claim("b"))


async def create_both(client: Client, database: Object) -> None:
    with suppress(StatusError):
        await client.create(child(database, "first"))
        await client.create(child(database, "second"))


@pytest.fixture
def early_faults(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(campaign, "_is_forked_command", lambda test: True)


@pytest.mark.usefixtures("early_faults")
def test_a_race_that_also_occurs_without_faults_is_not_blamed_on_an_injected_fault() -> None:
    verdict = search_scenarios(databases(claim_twice, faults="api-delay"), budget=1)
    assert [(finding.invariant, finding.scenario) for finding in verdict.findings] == [
        ("race", "steps")
    ]
    assert (verdict.runs, verdict.broken, verdict.fault_free_runs) == (1, 0, 6)


@pytest.mark.usefixtures("early_faults")
def test_fault_free_runs_needed_to_judge_a_failure_still_run_after_the_time_limit() -> None:
    heard: list[tuple[int, int, int]] = []

    def progress(verdict: Verdict, planned: int) -> None:
        heard.append((verdict.runs, verdict.fault_free_runs, len(verdict.findings)))

    test = databases(create_both, faults="crash-after", schedules=2)
    search_scenarios(test, progress=progress, clock=heard.__len__, time_s=1)
    assert heard[:3] == [(1, 2, 0), (1, 3, 0), (2, 3, 1)]


@pytest.mark.parametrize("run_search", [search, search_scenarios])
def test_progress_callback_gets_a_finding_before_the_remaining_fault_free_runs(
    run_search: Any,
) -> None:
    def progress(verdict: Verdict, planned: int) -> None:
        raise InterruptedError(f"{verdict.findings[0].invariant} in {verdict.fault_free_runs} run")

    test = databases(create_both, expect="{kind: ConfigMap, metadata: {name: third}}")
    with pytest.raises(InterruptedError, match="expect in 1 run"):
        run_search(test, progress=progress)


def test_a_race_in_real_time_is_confirmed_as_soon_as_one_more_run_reproduces_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    test, runs = databases(claim_twice), Mock(wraps=baseline.run_once)
    monkeypatch.setattr(test.operator, "real_time", True)
    monkeypatch.setattr(baseline, "run_once", runs)
    (race,) = search(test).findings
    assert (list(race.record.symptoms), runs.call_count) == (["race"], 5 + 2)
