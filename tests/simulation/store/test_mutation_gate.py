"""Mutation testing: the store's checkers detect every mutant within a few seeds."""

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


@pytest.mark.parametrize(
    "mutant",
    [
        pytest.param(
            mutant, id=mutant.name, marks=pytest.mark.system if mutant.name in RARE else ()
        )
        for mutant in MUTANTS
    ],
)
def test_mutant_is_detected_within_its_seed_budget(mutant: Mutant) -> None:
    caught = mutant.search()
    assert caught.finding is not None, f"{mutant.name}: not found in {caught.seeds} seeds"


SCENARIOS = {mutant.scenario.name: mutant.scenario for mutant in MUTANTS if mutant.name not in RARE}
"""The scenarios of the other mutants. ``test_simulator.py`` runs the built-in ones."""


@pytest.mark.parametrize("scenario", SCENARIOS.values(), ids=SCENARIOS)
def test_mutant_scenario_passes_without_the_mutant(scenario: StoreScenario) -> None:
    assert scenario.run(0).findings == ()


@pytest.mark.system
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("mutant", MUTANTS, ids=[mutant.name for mutant in MUTANTS])
def test_every_seed_of_a_mutant_scenario_passes_without_the_mutant(mutant: Mutant) -> None:
    for seed in range(mutant.seeds_max):
        assert mutant.scenario.run(seed).findings == ()
