"""The bugs of the recall benchmark are real, whatever the fault generator finds."""

import re
from importlib import import_module

import pytest

from benchmarks.lab.planted import HALVES, bugs
from benchmarks.lab.planted.script import Script
from kube_actors.lab import Setup, load_protocol
from kube_actors.lab.randomized.calibration import calibrate
from kube_actors.lab.randomized.nemesis import run_mix
from kube_actors.lab.randomized.swarm import SIZES, Swarm, enabled_faults

SEEDS = {
    "CasPaxosAcknowledgesBeforeSync": 3,
    "CasPaxosCountsOldPromises": 22,
    "CasPaxosForgetsPromise": 83,
    "CasPaxosRetryAppliesTwice": 3,
    "ChainIgnoresSeal": 11,
    "ChainOrdersByClock": 19,
    "ChainRecoversHighestSequence": 11,
    "RaftCommitsOldTerms": 8,
    "RaftCommitsUnmatchedEntries": 29,
    "ZabAcknowledgesLeaderBeforeSync": 8,
    "ZabForgetsAcceptedEpoch": 7,
    "ZabSynchronizesWithoutTruncating": 0,
    "CasPaxosReadSkipsAccept": 5,
    "ChainKeepsPendingReplies": 8,
    "RaftClearsVoteOnStepDown": 8,
    "RaftConfirmsReadWithOldAck": 63,
    "RaftCountsOldVotes": 3,
    "RaftForgetsVote": 6,
    "RaftReadsBeforeFirstCommit": 1,
    "RaftVotesForLongerLog": 7,
    "ZabAssumesOrderedLinks": 0,
    "ZabChoosesByZxidAlone": 8,
    "ZabExecutesDuplicates": 17,
}
"""The seed at which ``lab run`` finds each bug. The findings of variants are in ``found/``."""


@pytest.mark.system
@pytest.mark.parametrize("number", range(15))
@pytest.mark.parametrize("half", HALVES)
def test_a_witness_breaks_the_flawed_protocol_but_not_the_correct_one(half, number) -> None:
    bug = bugs(half)[number]
    witnesses = import_module(f"benchmarks.lab.planted.{half}_witnesses")
    witness = getattr(witnesses, re.sub(r"\B([A-Z])", r"_\1", bug.__name__).lower())
    flawed, correct = Script(bug), Script(bug.__base__)
    witness(flawed)
    witness(correct)
    assert correct.stepper.violation is None
    assert flawed.stepper.violation is not None, bug.__name__
    assert flawed.stepper.violation.invariant in ("agreement", "linearizability")


@pytest.mark.system
@pytest.mark.parametrize("name", SEEDS)
def test_the_saved_seed_finds_the_bug(name) -> None:
    (bug,) = (bug for half in HALVES for bug in bugs(half) if bug.__name__ == name)
    protocol, setup, seed = load_protocol(bug), Setup(), SEEDS[name]
    swarm = Swarm(bug, calibrate(protocol, setup, SIZES), setup, enabled_faults(bug, ()), SIZES)
    assert run_mix(protocol, seed, swarm.draw_mix(seed), setup).outcome.violation is not None
