"""The cluster runner: its phases, its record of faults, and forks of the ready cluster."""

import sys

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.campaign.runner import ClusterRun, Forks, can_fork, settle
from kube_actors.faults import Entry, Kill, Schedule

KILL = Schedule([Entry(1, Kill("node/node-1"), 2), Entry(2, Kill("node/node-9"))])
ENDLESS = Schedule([Entry(2, Kill("node/node-1"))])


class ScheduledRun(ClusterRun):
    def __init__(self, schedule=None, **options):
        super().__init__(0, **options)
        self.schedule = schedule
        self.created = None

    def make_cluster(self):
        return Cluster(1, 1)

    async def set_up(self):
        await anyio.sleep(3)

    async def disturb(self):
        await self.play(self.checkpoint() or self.schedule, end_s=5)

    async def recover(self):
        config = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "a-"}}
        self.created = dict((await self.cluster.client.create(config))["metadata"])

    def outcome(self):
        spans = [
            (round(injection.begin_s, 6), round(injection.end_s, 6))
            for injection in self.injections.values()
        ]
        return spans, self.evidence("recovery"), self.created


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_fault_times_count_from_the_end_of_the_setup_and_injected_faults_are_counted(backend):
    spans, evidence, _ = ScheduledRun(KILL, backend=backend).execute()
    assert spans == [(1, 3)]
    assert evidence.lines()[::2] == ["injected: 1 fault (kill ×1); 1 withheld", "checked: recovery"]
    assert evidence.targets == {"node/node-1": 1}


def test_setup_error_is_not_wrapped_in_an_exception_group():
    class Invalid(ScheduledRun):
        async def set_up(self):
            raise ValueError("no such Service")

    with pytest.raises(ValueError, match="no such Service"):
        Invalid().execute()


@pytest.mark.system
@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
@pytest.mark.linux("forked runs")
def test_a_forked_run_has_the_same_outcome_as_a_run_from_boot(monkeypatch):
    monkeypatch.setattr("kube_actors.campaign.runner.forks._has_threads", lambda: False)
    assert can_fork() or "coverage" in sys.modules or sys.gettrace()
    monkeypatch.setattr("kube_actors.campaign.runner.forks.can_fork", lambda: True)
    with Forks(ScheduledRun) as forks:
        forked = [forks.fork(KILL), forks.fork(ENDLESS)]
        assert forks.fork("not a schedule") is None
    assert forked == [ScheduledRun(KILL).execute(), ScheduledRun(ENDLESS).execute()]
    assert forked[1][0] == [(2, 5)]


@pytest.mark.anyio
@pytest.mark.parametrize(("polls", "expected"), [("x.x..", None), ("x.xx", "x"), ("..", None)])
async def test_settle_returns_when_no_problem_is_seen_for_the_stable_period_or_at_the_timeout(
    polls, expected
):
    remaining = list(polls)

    async def problem():
        return remaining.pop(0).strip(".")

    assert await settle(problem, timeout_s=3.5, stable_s=2) == expected
    assert remaining == []
