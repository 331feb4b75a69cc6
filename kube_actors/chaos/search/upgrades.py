"""The runs that go with an upgrade: the upgrade with a crash, and an installation that waits."""

from collections.abc import Sequence
from typing import Final

from attrs import evolve

from kube_actors.campaign.charts import is_post_install_workload
from kube_actors.chaos.judge.findings import HookDeadlock, RunFinding
from kube_actors.chaos.plan import UPGRADE, Experiment, Plan, crashed_upgrade, replica_counts
from kube_actors.chaos.record import HookFails
from kube_actors.chaos.report import Result
from kube_actors.chaos.search.seeds import new_run
from kube_actors.faults import Schedule

_HELM_TIMEOUT_S: Final = 300.0
"""Helm's default for ``--timeout``."""


def crashed_upgrades(results: Sequence[Result]) -> list[Experiment]:
    """Return the upgrade again, if it has passed, with a crash of its longest hook or a new pod."""
    passed = (run for run in results if run.group == UPGRADE and run.verdict.passed)
    pods = [pod for run in passed for pod in run.record.new_pods]
    if not pods:
        return []
    longest = max(pods, key=lambda pod: (pod.is_hook, pod.busy_s))
    return [crashed_upgrade(longest.prefix, longest.busy_s)]


def find_deadlock(plan: Plan, seed: int) -> list[RunFinding]:
    """Try ``helm install --wait`` on charts that install without it, and see whether it ends.

    With ``--wait``, Helm runs the post-install hooks only when all pods are ready.
    """
    hooks = [h for c in plan.installed_charts for h in c.hooks if is_post_install_workload(h)]
    if not (hooks and plan.real_time):  # On virtual time, Helm cannot wait for pods.
        return []
    waiting = evolve(plan, installs_with_wait=True, client=None, requests=None, suite=())
    waiting = evolve(waiting, recover_s=min(plan.recover_s, _HELM_TIMEOUT_S), schedule=Schedule())
    record = new_run(waiting, seed).execute()
    counts = replica_counts(record.objects).items()
    unready = [name for name, (ready, desired) in counts if ready < desired]
    if not (record.stop and isinstance(record.stop.problem, HookFails) and unready):
        return []
    names = tuple(f"{hook['kind'].lower()}/{hook['metadata'].get('name')}" for hook in hooks)
    return [RunFinding("start", unready[0], 0, HookDeadlock(names, waiting.recover_s))]
