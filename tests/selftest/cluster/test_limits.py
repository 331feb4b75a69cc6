"""The checkers of limits, and the fault budget."""

from typing import Any

import pytest
from attrs import evolve

from kube_actors._base.invariants import Violations
from kube_actors.faults import BitRot, Destroy, DiskLoss, Entry, Schedule
from kube_actors.selftest.cluster import INVARIANTS, Change
from kube_actors.selftest.cluster.checkers.limits import (
    RecentValues,
    max_pods,
)
from kube_actors.selftest.cluster.checkers.objects import requests
from kube_actors.selftest.cluster.checkers.registry import history_checker
from kube_actors.selftest.cluster.faults import Shape
from kube_actors.selftest.cluster.history import History
from kube_actors.selftest.cluster.scenarios import GENERAL, ClusterScenario


@pytest.mark.parametrize(
    ("replicas", "strategy", "most"),
    [
        (4, {}, 5),
        (5, {"rollingUpdate": {"maxSurge": "25%"}}, 7),
        (5, {"rollingUpdate": {"maxSurge": 0}}, 5),
        (0, {"rollingUpdate": {"maxSurge": 3}}, 0),
        (5, {"type": "Recreate"}, 5),
    ],
)
def test_deployment_pod_limit_is_replicas_plus_max_surge(
    replicas: int, strategy: dict[str, Any], most: int
) -> None:
    assert max_pods({"spec": {"replicas": replicas, "strategy": strategy}}) == most


def test_recent_maximum_ignores_values_older_than_the_staleness_window() -> None:
    recent = RecentValues()
    for revision, number in ((10, 7), (50, 2), (300, 3)):
        recent.record("a", revision, number)
    assert [recent.most("a", revision) for revision in (300, 600)] == [3, 3]
    recent.record("a", 610, 1)
    assert recent.most("a", 620) == 3
    assert recent.most("b", 620) == 0


def test_pod_requests_are_the_sum_of_its_container_requests() -> None:
    containers = [{"resources": {"requests": {"cpu": "250m"}}}, {},
                  {"resources": {"requests": {"cpu": 1, "memory": "1Ki"}}}]  # fmt: skip
    assert requests({"spec": {"containers": containers}}) == {"cpu": 1.25, "memory": 1024}


def test_duplicate_cluster_ip_is_a_violation_but_reuse_after_deletion_is_not() -> None:
    violations = Violations(INVARIANTS)
    checker = history_checker(History(violations))

    def service(name: str, revision: int, ip: str, old_ip: str = "") -> None:
        key = f"/registry/core/services/default/{name}"
        new, old = (
            {"metadata": {}, "spec": {"clusterIPs": [address]}} if address else None
            for address in (ip, old_ip)
        )
        checker(Change(revision, key, b"", new, old))

    service("a", 1, "10.0.0.1")
    service("h", 2, "None")
    service("i", 3, "None")
    service("a", 4, "", "10.0.0.1")
    service("b", 5, "10.0.0.1")
    assert not violations.first
    service("c", 6, "10.0.0.1")
    assert "as /registry/core/services/default/b has" in violations.first[
        "service-address-unique"
    ].text  # fmt: skip


@pytest.mark.system
def test_run_lists_faults_skipped_to_preserve_a_quorum() -> None:
    plan = evolve(GENERAL, shape=Shape(nodes=1, faults_s=3.0), users=0, registers=False)
    schedule = Schedule(
        [
            Entry.at(0.5, DiskLoss("store/1"), 2.5),
            Entry.at(1.0, BitRot("store/2"), 2.0),
            Entry(1.5, Destroy("master/3")),
        ]
    )
    run = ClusterScenario("one", "", plan).run(1, schedule=schedule)
    assert run.findings == ()
    assert run.withheld == (
        "1.000 s: bit-rot store/2: a majority must keep its data (store/1 already lost)",
        "1.500 s: destroy master/3: a majority must keep its data (store/1 already lost)",
    )
