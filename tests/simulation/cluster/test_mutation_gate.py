"""Mutation testing: the cluster's checkers detect every mutant within a few seeds."""

import pytest
from attrs import evolve

from kube_actors.simulation import Mutant
from kube_actors.simulation.cluster import ClusterScenario, ClusterSimulation, Plan
from kube_actors.simulation.cluster.mutants import MUTANTS


@pytest.mark.parametrize("mutant", MUTANTS, ids=[mutant.name for mutant in MUTANTS])
def test_mutant_is_detected_within_its_seed_budget(mutant: Mutant) -> None:
    caught = mutant.search()
    assert caught.finding is not None, f"{mutant.name}: not found in {caught.seeds} seeds"


@pytest.mark.system
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("mutant", MUTANTS, ids=[mutant.name for mutant in MUTANTS])
def test_mutant_scenario_passes_without_the_mutant(mutant: Mutant) -> None:
    scenario = mutant.scenario
    assert isinstance(scenario, ClusterScenario)
    # The mutants' plans shorten the convergence timeout; correct code gets the default.
    plan = evolve(scenario.plan, settle_s=Plan().settle_s)
    for seed in range(mutant.seeds_max):
        simulation = ClusterSimulation(seed, plan=plan)
        simulation.run()
        assert simulation.violations.first == {}
