"""A checker that cannot fail is no checker: every planted bug is found within a few seeds."""

import pytest

from kube_actors.simulation import Mutant
from kube_actors.simulation.store import StoreScenario
from kube_actors.simulation.store.mutants import MUTANTS

RARE = {
    "a store's member serves what is damaged",
    "a store's place is rebuilt under its old number",
    "applies what was sent again",
    "gives up too surely",
    "never has room again",
    "segments go too early",
    "a renewal forgets the checkpoint",
    "a snapshot forgets the sessions",
    "watches go on past a compaction",
}
"""Those that take more than a second or two to find."""


@pytest.mark.sample(5)
@pytest.mark.parametrize(
    "mutant",
    [
        pytest.param(mutant, id=mutant.name, marks=[pytest.mark.soak] * (mutant.name in RARE))
        for mutant in MUTANTS
    ],
)
def test_a_planted_bug_is_found(mutant: Mutant) -> None:
    caught = mutant.search()
    assert caught.finding is not None, f"{mutant.name}: not found in {caught.seeds} seeds"


OF_ITS_OWN = {
    mutant.scenario.name: mutant.scenario for mutant in MUTANTS if mutant.name not in RARE
}
"""Where the others are found. What ships is run without a bug in ``test_simulator.py``."""


@pytest.mark.parametrize("scenario", OF_ITS_OWN.values(), ids=OF_ITS_OWN)
def test_without_the_bug_its_seeds_find_nothing(scenario: StoreScenario) -> None:
    assert scenario.run(0).findings == ()


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("mutant", MUTANTS, ids=[mutant.name for mutant in MUTANTS])
def test_without_the_bug_no_seed_finds_anything(mutant: Mutant) -> None:
    for seed in range(mutant.seeds_max):
        assert mutant.scenario.run(seed).findings == ()
