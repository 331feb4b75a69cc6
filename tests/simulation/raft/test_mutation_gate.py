"""Mutation testing: Raft's checkers detect every harmful mutant within a few seeds.

Run with ``-s`` for the table: bug, the property that showed it, how many seeds it took.
"""

import pytest
from attrs import evolve

from kube_actors.simulation import Mutant, find_scenario
from kube_actors.simulation.raft.mutants import MUTANTS, SMALL

HARMFUL = [mutant for mutant in MUTANTS if not mutant.harmless]
BY_NAME = {mutant.name: mutant for mutant in MUTANTS}

# The built-in scenarios also find the mutants that have a small scenario, in more seeds.
BUILT_IN_SCENARIOS = {
    "counts any answer": "raft-reads",
    "leases from the newest round": "raft-reads",
    "trusts every clock": "raft-reads",
    "forgets its promise": "raft-reads",
    "takes any answer for its own": "raft-reads",
    "reads by lease after a transfer": "raft-reads",
    "waits for its heir for ever": "raft-5",
    "believes an old write": "raft-stories",
    "obeys whoever told it to campaign": "raft-stories",
    "promises nothing after a restart": "raft-reads",
    "trusts its lease again": "raft-reads",
}


@pytest.mark.parametrize("mutant", HARMFUL, ids=lambda mutant: mutant.name)
def test_mutant_is_found(mutant: Mutant) -> None:
    caught = mutant.search()
    finding = caught.finding
    assert finding is not None, f"{caught.seeds} seeds of {mutant.scenario.name} did not find it"
    print(f"\n{mutant.name} | {mutant.scenario.name} | {finding.property} | {caught.seeds} seeds")
    print(f"    {finding.text[:160]}")


@pytest.mark.system
@pytest.mark.timeout(600)
@pytest.mark.parametrize("name", BUILT_IN_SCENARIOS)
def test_mutant_is_found_by_a_built_in_scenario(name: str) -> None:
    mutant = evolve(BY_NAME[name], scenario=find_scenario(BUILT_IN_SCENARIOS[name]), seeds_max=1200)
    test_mutant_is_found(mutant)


@pytest.mark.system
@pytest.mark.parametrize("name", ["raft-elections", "raft-storage"])
@pytest.mark.parametrize(
    "mutant", [mutant for mutant in MUTANTS if mutant.harmless], ids=lambda mutant: mutant.name
)
def test_harmless_mutant_survives(mutant: Mutant, name: str) -> None:
    assert evolve(mutant, scenario=find_scenario(name)).search().finding is None


# test_simulator.py runs the built-in scenarios without mutants.
@pytest.mark.parametrize("name", SMALL)
def test_correct_raft_passes_the_mutants_scenarios(name: str) -> None:
    for seed in range(3):
        assert SMALL[name].run(seed).findings == ()
