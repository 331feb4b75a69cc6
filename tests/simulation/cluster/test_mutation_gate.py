"""A checker that cannot fail is no checker: every planted bug is found within a few seeds."""

import pytest
from attrs import evolve

from kube_actors.simulation import Mutant
from kube_actors.simulation.cluster import ClusterScenario, ClusterSimulation, Plan
from kube_actors.simulation.cluster.mutants import MUTANTS


@pytest.mark.sample(6)
@pytest.mark.parametrize("mutant", MUTANTS, ids=[mutant.name for mutant in MUTANTS])
def test_a_planted_bug_is_found(mutant: Mutant) -> None:
    caught = mutant.search()
    assert caught.finding is not None, f"{mutant.name}: not found in {caught.seeds} seeds"


@pytest.mark.soak
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("mutant", MUTANTS, ids=[mutant.name for mutant in MUTANTS])
def test_without_the_bug_its_seeds_find_nothing(mutant: Mutant) -> None:
    scenario = mutant.scenario
    assert isinstance(scenario, ClusterScenario)
    # A broken world is not waited for as patiently as a sound one.
    plan = evolve(scenario.plan, settle_s=Plan().settle_s)
    for seed in range(mutant.seeds_max):
        simulation = ClusterSimulation(seed, plan=plan)
        simulation.run()
        assert simulation.violations.first == {}
