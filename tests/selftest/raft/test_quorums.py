"""The Raft simulation's checkers follow the quorum system."""

from random import Random

from attrs import evolve

from kube_actors.raft import QuorumSystem
from kube_actors.selftest import find_scenario
from kube_actors.selftest.raft.scenarios import RaftScenario
from kube_actors.selftest.raft.swarm import SwarmConfig


def findings(quorum: str, seeds: range) -> set[str]:
    base = find_scenario("raft-quorums")
    assert isinstance(base, RaftScenario)

    def draw(random: Random) -> SwarmConfig:
        config = base.draw(random)
        system = QuorumSystem.parse(quorum, allow_unsafe=True)
        return evolve(config, options={**config.options, "quorum": system})

    scenario = evolve(base, draw=draw)
    return {finding.property for seed in seeds for finding in scenario.run(seed).findings}


def test_intersecting_flexible_quorums_are_not_a_violation() -> None:
    assert findings("flexible:4/2", range(4)) == set()


def test_disjoint_quorums_cause_safety_violations() -> None:
    violated = findings("flexible:1/1", range(4))
    assert violated
    assert not violated & {"crash", "durable on a quorum", "elected by a quorum"}
