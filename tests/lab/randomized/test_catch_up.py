"""A replica must catch up only with the leader that can still commit."""

from types import SimpleNamespace

import pytest

from kube_actors.lab.randomized.simulator import Simulation


@pytest.mark.parametrize(
    ("statuses", "sources"),
    [
        ([("leader", 16, 43), ("follower", 16, 252), ("leader", 16, 252)], [3]),
        ([("leader", 16, 252), ("leader", 16, 43)], [1]),
        ([("leader", 3, 9), ("leader", 4, 8)], [2]),
        ([("follower", 0, 1), ("follower", 0, 2)], [1, 2]),
    ],
)
def test_replicas_must_catch_up_with_the_more_advanced_of_two_leaders_in_one_term(
    statuses, sources
):
    hosts = {
        node: SimpleNamespace(status=SimpleNamespace(role=role, term=term, committed=committed))
        for node, (role, term, committed) in enumerate(statuses, 1)
    }
    simulation = SimpleNamespace(hosts=hosts, running=lambda: list(hosts))
    assert Simulation._sources_of_commits(simulation) == sources
