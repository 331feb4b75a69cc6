"""Whose leaving costs least: budgets first, then importance."""

from typing import Any

import pytest

from kube_actors.scheduler import Unschedulable, read_scheduler
from kube_actors.scheduler.cache.budgets import project_budget
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.preemption import Preemption, preempt
from tests.scheduler.test_configuration import HEAD, configured
from tests.scheduler.test_cycle import cluster, decide, node, pod

DB = {"app": "db"}


def budget(allowed: int, selector: Any = None, **status: Any) -> Any:
    return project_budget(
        {
            "metadata": {"name": "b", "namespace": "default"},
            "spec": {"selector": {"matchLabels": DB} if selector is None else selector},
            "status": {"disruptionsAllowed": allowed, **status},
        }
    )


def victims(snapshot: Snapshot, cpu: str) -> tuple[str, list[str]]:
    wanted = pod("urgent", cpu=cpu, priority=100)
    decision = decide(wanted, snapshot)
    assert isinstance(decision, Unschedulable)
    found = preempt(wanted, snapshot, decision)
    assert isinstance(found, Preemption)
    return found.node_name, [victim.name for victim in found.victims]


def two_nodes() -> Snapshot:
    return cluster(
        node("n1"),
        node("n2"),
        pods=(
            pod("db", cpu="4", on="n1", labels=DB, priority=1),
            pod("web", cpu="4", on="n2", priority=50),
        ),
    )


def test_a_budget_weighs_more_than_priority() -> None:
    snapshot = two_nodes()
    assert victims(snapshot, "4") == ("n1", ["db"])
    snapshot.set_budget(None, budget(0))
    assert victims(snapshot, "4") == ("n2", ["web"])


def test_a_budget_that_allows_it_or_counts_the_pod_as_gone_weighs_nothing() -> None:
    snapshot = two_nodes()
    snapshot.set_budget(None, budget(1))
    assert victims(snapshot, "4") == ("n1", ["db"])
    snapshot.set_budget(budget(1), budget(0, disruptedPods={"db": "2026-01-01T00:00:00Z"}))
    assert victims(snapshot, "4") == ("n1", ["db"])


def test_a_budget_without_requirements_protects_nobody() -> None:
    snapshot = two_nodes()
    snapshot.set_budget(None, budget(0, selector={}))
    assert victims(snapshot, "4") == ("n1", ["db"])


def test_those_whom_a_budget_protects_are_reprieved_before_more_important_ones() -> None:
    one = pod("protected", cpu="2", on="n1", labels=DB, priority=1)
    other = pod("important", cpu="2", on="n1", priority=50)
    snapshot = cluster(node("n1"), pods=(one, other))
    assert victims(snapshot, "2") == ("n1", ["protected"])
    snapshot.set_budget(None, budget(0))
    assert victims(snapshot, "2") == ("n1", ["important"])


def test_a_budget_is_broken_when_there_is_no_other_way() -> None:
    snapshot = cluster(node("n1"), pods=(pod("db", cpu="4", on="n1", labels=DB, priority=1),))
    snapshot.set_budget(None, budget(0))
    assert victims(snapshot, "4") == ("n1", ["db"])


def candidates(percent: int, least: int, *, tainted: int = 0, guarded: int = 0) -> int:
    """Count those found among 20 full nodes, the first ``guarded`` by a budget, and others."""
    args = f"minCandidateNodesPercentage: {percent}, minCandidateNodesAbsolute: {least}"
    [profile] = read_scheduler(HEAD + configured("DefaultPreemption", args)).profiles
    taints = [{"key": "k", "effect": "NoSchedule"}]
    snapshot = cluster(
        *(node(f"n{n:02}", taints=taints * (n >= 20)) for n in range(20 + tainted)),
        pods=tuple(
            pod(f"p{n}", cpu="4", on=f"n{n:02}", labels=DB if n < guarded else {})
            for n in range(20)
        ),
    )
    snapshot.set_budget(None, budget(0))
    wanted = pod("urgent", cpu="4", priority=100)
    decision = decide(wanted, snapshot)
    assert isinstance(decision, Unschedulable)
    found = preempt(wanted, snapshot, decision, profile=profile)
    assert isinstance(found, Preemption)
    return len(found.candidates)


@pytest.mark.parametrize(
    ("percent", "least", "found"), [(25, 3, 5), (25, 7, 7), (0, 99, 20), (100, 0, 20), (1, 0, 1)]
)
def test_the_search_ends_at_the_larger_of_share_and_number(
    percent: int, least: int, found: int
) -> None:
    assert candidates(percent, least) == found


def test_the_share_is_of_the_nodes_where_preemption_could_help() -> None:
    assert candidates(25, 0, tainted=20) == 5


def test_the_search_goes_on_until_a_candidate_breaks_no_budget() -> None:
    assert candidates(0, 2, guarded=9) == 10
