"""Quorum systems and ``RaftOptions``, compared with counting every subset of the voters."""

from itertools import combinations, product
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest

from kube_actors.raft import (
    ChangeType,
    ConfigChange,
    ConfigState,
    InvalidChange,
    MemberChange,
    QuorumSystem,
    Raft,
    RaftOptions,
    Role,
    VoteResult,
    quorum_of,
)


@pytest.mark.parametrize("seed", range(10))
def test_quorum_validation_and_counting_match_brute_force(seed: int) -> None:
    random = Random(seed)
    for _ in range(30):
        voters = tuple(range(1, random.randint(2, 6)))
        weights = [random.randint(1, 4), *(random.randint(0, 3) for _ in voters[1:])]
        sizes = random.randint(1, sum(weights)), random.randint(1, sum(weights))
        subsets = [
            set(members)
            for count in range(len(voters) + 1)
            for members in combinations(voters, count)
        ]
        election_quorums, commit_quorums = (
            [members for members in subsets if sum(weights[voter - 1] for voter in members) >= size]
            for size in sizes
        )
        system = QuorumSystem(*sizes, weights)
        assert QuorumSystem.parse(str(system)) == system
        if all(
            first & second
            for first, second in product(election_quorums, election_quorums + commit_quorums)
        ):
            system.validate(voters)
        else:
            with pytest.raises(ValueError, match="allow_unsafe_quorum"):
                system.validate(voters)
        quorum = quorum_of(ConfigState(voters), QuorumSystem(*sizes, weights, allow_unsafe=True))
        for subset in subsets:
            assert quorum.is_met(subset) == (subset in commit_quorums)
            won = quorum.vote_result(dict.fromkeys(subset, True)) is VoteResult.WON
            lost = quorum.vote_result(dict.fromkeys(subset, False)) is VoteResult.LOST
            assert (won, lost) == (
                subset in election_quorums,
                set(voters) - subset not in election_quorums,
            )
        progress = {voter: SimpleNamespace(match_index=random.randint(0, 5)) for voter in voters}
        expected = max(
            min(progress[voter].match_index for voter in members) for members in commit_quorums
        )
        assert quorum.committed_index(progress) == expected


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"tick": 1}, "unknown Raft option 'tick'; the options are tick_s"),
        ({"tick_s": 0}, "tick_s must be above 0"),
        ({"tick_s": float("nan")}, "tick_s must be above 0"),
        ({"pre_vote": "no"}, "pre_vote must be true or false"),
        ({"election_ticks_max": 10}, "must be greater than election_ticks"),
        ({"heartbeat_ticks": 10}, "must be less than election_ticks"),
        ({"quorum": "4/2"}, "such as flexible:4/2"),
        ({"quorum": "flexible:0/5"}, "at least one member"),
        ({"quorum": "flexible:6/1"}, "needs 6, but there are 5 voters"),
        ({"quorum": "flexible:3/2"}, "need not intersect a commit quorum"),
        ({"quorum": "flexible:2/4"}, "need not intersect another election quorum"),
        ({"quorum": "weighted:1,1,1"}, "has 3 weights"),
        ({"quorum": "weighted:0,0,0,0,0"}, "add up to 0"),
    ],
)
def test_invalid_options_are_rejected(options: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        RaftOptions.from_mapping(options).validate(range(1, 6))


@pytest.mark.parametrize(("upper", "expected"), [(0, range(10, 20)), (13, range(10, 13))])
def test_election_timeouts_cover_exactly_their_range(upper: int, expected: range) -> None:
    timeouts = set()
    for seed in range(200):
        config = RaftOptions(election_ticks_max=upper).config(1)
        raft = Raft(config, random=Random(seed), members=(1, 2, 3))
        ticks = 0
        while raft.role is Role.FOLLOWER:
            raft.tick()
            ticks += 1
        timeouts.add(ticks)
    assert timeouts == set(expected)


def test_voters_are_fixed_under_weighted_quorums() -> None:
    raft = Raft(RaftOptions(quorum="weighted:3,1,1").config(1), random=Random(0), members=(1, 2, 3))
    raft.campaign()
    while raft.has_ready():
        raft.advance(raft.ready())
    assert (raft.is_leader, raft.commit_index) == (True, 1)
    with pytest.raises(InvalidChange, match="weighted:3,1,1"):
        raft.propose_change(ConfigChange((MemberChange(ChangeType.REMOVE, 3),)))
