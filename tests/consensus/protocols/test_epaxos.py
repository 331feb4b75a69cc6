"""EPaxos: its paths to a commit, its recovery, and the flaw of the published recovery."""

import pytest

from kube_actors.lab import LabError, Stepper


def deliver(group: Stepper, source: int, target: int, kind: str) -> None:
    """Deliver the newest message of a kind on a link."""
    link = [
        message.kind
        for message in group.messages
        if (message.source, message.target) == (source, target)
    ]
    group.deliver(source, target, len(link) - link[::-1].index(kind))


def round_trips(group: Stepper, leader: int, acceptor: int, *phases: str) -> None:
    for phase in phases:
        deliver(group, leader, acceptor, phase)
        deliver(group, acceptor, leader, f"{phase}-ok")


@pytest.mark.parametrize("nodes", [1, 2, 3, 5])
def test_concurrent_commands_execute_in_one_order(nodes: int) -> None:
    group = Stepper("epaxos", nodes)
    requests = [group.write(node, node) for node in range(1, nodes + 1)]
    group.stabilize()
    assert sorted(group.replies) == requests
    assert len({tuple(group.status(node).log) for node in range(1, nodes + 1)}) == 1


def test_fast_path_needs_all_replicas_but_one() -> None:
    group = Stepper("epaxos", 5)
    group.write(1, 7)
    group.stabilize(among=[1, 2, 3])
    assert not group.replies
    slow = group.branch()
    round_trips(group, 1, 4, "pre-accept")
    slow.timeout(1, "0.1.1")
    slow.stabilize(among=[1, 2, 3])
    assert group.replies == slow.replies == {1: None}


def test_recovery_keeps_a_fast_commit_that_only_the_leader_knows() -> None:
    group = Stepper("epaxos")
    group.write(3, 1)
    group.write(1, 2)
    round_trips(group, 1, 2, "pre-accept")
    deliver(group, 1, 3, "pre-accept")
    group.timeout(3, "0.1.1")
    round_trips(group, 3, 2, "prepare", "accept")
    assert group.node(3).committed == group.node(1).committed != {}


@pytest.mark.parametrize(("recovery", "deps"), [("corrected", (1, 0, 0)), ("sosp13", (0, 0, 1))])
def test_published_recovery_commits_a_stale_vote_and_the_corrected_one_does_not(
    recovery: str, deps: tuple[int, ...]
) -> None:
    group = Stepper("epaxos", options={"recovery": recovery})
    group.write(3, 1)
    group.write(1, 2)
    deliver(group, 1, 3, "pre-accept")
    group.timeout(3, "0.1.1")
    round_trips(group, 3, 2, "prepare")
    group.timeout(2, "0.1.1")
    round_trips(group, 2, 1, "prepare", "pre-accept", "accept")
    group.timeout(3, "0.1.1")
    group.timeout(3, "0.1.1")
    round_trips(group, 3, 1, "prepare", "accept")
    assert [group.node(node).committed[0, 1, 1].deps for node in (2, 3)] == [(1, 0, 0), deps]
    assert bool(group.violation) == (recovery == "sosp13")


def test_unknown_recovery_is_rejected() -> None:
    with pytest.raises(LabError, match="corrected or sosp13"):
        Stepper("epaxos", options={"recovery": "paper"})
