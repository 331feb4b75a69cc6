"""The runs of a command are forked from a cluster that is ready."""

import sys
from unittest.mock import Mock

import pytest
from anyio._backends import _asyncio

from kube_actors.operators import (
    Command,
    InjectionPoint,
    JudgedRecord,
    OperatorTest,
    read_deployment,
    run_once,
)
from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.plan import Step
from kube_actors.operators.record.record import Timing
from kube_actors.operators.scenarios.generation import Scenario
from kube_actors.operators.scenarios.probe import Prober
from kube_actors.operators.search import checkpoints, confirmation
from kube_actors.operators.search.exploration import default_jobs
from tests.operators.deployment.test_pod import EXPECTED, as_process
from tests.operators.records import data, violate, writing
from tests.operators.widgets import manifests, widget


@pytest.mark.linux("operators as commands")
def test_an_operator_command_on_the_host_network_is_not_forked_from_a_checkpoint() -> None:
    assert not checkpoints.can_fork(OperatorTest(Command("true")))


@pytest.mark.system
def test_runs_forked_from_one_booted_cluster_serve_the_api_and_call_webhooks(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    deployment = read_deployment(manifests(), namespace="ops")
    test = OperatorTest(
        as_process(), deployment=deployment, steps=[widget(size=3)], expect=EXPECTED
    )
    fault_free = run_once(test, 0, timing=Timing(60, linger_s=0, learned=True))
    monkeypatch.setattr("kube_actors.campaign.runner.forks._has_threads", lambda: False)
    if not (checkpoints.can_fork(test) and hasattr(_asyncio, "WorkerThreadPool")):
        pytest.skip("forks need skipped time and anyio 4.17")
    monkeypatch.setattr(checkpoints, "_SETTLE_S", 600)
    monkeypatch.delattr(checkpoints, "run_once")
    mask, crash = Mask(given=test.given), InjectionPoint("kill:operator", 1)
    with checkpoints.Checkpoints(test, fault_free, mask, [0]) as forks:
        runs = [forks.run(test, 0, faults, fault_free, mask) for faults in ([crash], [])]
    assert [(run.symptoms, run.happened) for run in runs] == [({}, {0}), ({}, set())]
    node = next(key for key in fault_free.end if key.resource == "nodes")
    booted, first, second = (run.end[node]["metadata"]["uid"] for run in (fault_free, *runs))
    assert booted != first == second


@pytest.mark.parametrize(("is_coarse", "counts"), [(False, (1, 0)), (True, (0, 1))])
@pytest.mark.linux("operators as commands")
def test_a_violation_in_a_run_whose_timers_may_fire_late_must_recur_to_be_a_finding(
    monkeypatch: pytest.MonkeyPatch, is_coarse: bool, counts: tuple[int, int]
) -> None:
    monkeypatch.setattr(confirmation, "run_once", lambda *_, **__: JudgedRecord(0, lasted_s=9))
    record = JudgedRecord(0, happened={0}, has_coarse_jumps=is_coarse)
    violate(record, "always", "there are two primaries")
    attempt = confirmation.Attempt(OperatorTest(Command("true")), JudgedRecord(0), Mask())
    plan = confirmation.PlannedRun(0, (InjectionPoint("kill:operator", 1),), "")
    outcome = attempt.confirm(plan, record, ())
    assert (len(outcome.confirmed), len(outcome.exempted)) == counts


@pytest.mark.parametrize(("is_forked", "jobs"), [(False, 2), (True, 4)])
@pytest.mark.linux("operators as commands")
def test_the_default_job_count_doubles_if_runs_can_be_forked_from_a_checkpoint(
    monkeypatch: pytest.MonkeyPatch, is_forked: bool, jobs: int
) -> None:
    monkeypatch.delitem(sys.modules, "coverage", raising=False)
    monkeypatch.setattr("os.sched_getaffinity", lambda pid: {0, 1})
    monkeypatch.setattr(Command, "skips_idle", True)
    monkeypatch.setitem(default_jobs.__globals__, "can_fork", lambda test: is_forked)
    assert default_jobs(OperatorTest(Command("true"))) == jobs


@pytest.mark.linux("operators as commands")
def test_a_violation_seen_only_when_a_run_is_repeated_with_longer_waits_is_undecided(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    changed, direct, crashed = (writing(data(size=size)) for size in "122")
    violate(crashed, "alive", "has exited 3 times")
    steps = [Step("create"), Step("update")]
    prober = Prober(OperatorTest(Command("true")), direct, Mask(), Mock())

    def run(given: list[Step], seed: int = 0, longer: bool = False, **_: bool) -> JudgedRecord:
        return crashed if longer else changed if given is steps else direct

    monkeypatch.setattr(prober, "_run", run)
    probe = prober.probe(Scenario("rollback", steps, [Step("direct")]))
    assert (probe.finding, probe.doubted and probe.doubted.invariant) == (None, "alive")
