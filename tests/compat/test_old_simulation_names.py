"""The names and module paths that the simulations had in earlier releases still resolve."""

from pkgutil import resolve_name

import pytest


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("raft:RaftWorld", "raft:RaftSimulation"),
        ("raft:Weather", "raft:SwarmConfig"),
        ("store:PROMISES", "store:INVARIANTS"),
        ("cluster:ClusterWorld", "cluster:ClusterSimulation"),
        ("raft.judges:Ledger", "raft.checkers:Ledger"),
        ("surroundings.disk:SimulatedDisk", "harness:SimulatedDisk"),
    ],
)
def test_an_old_name_is_the_new_object(old: str, new: str) -> None:
    package = "kube_actors.simulation"
    assert resolve_name(f"{package}.{old}") is resolve_name(f"{package}.{new}")
