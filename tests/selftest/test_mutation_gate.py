"""Mutation testing: one known seed kills each mutant, and passes without it.

``make soak`` checks that a search from new seeds finds each mutant too.
"""

import shlex

import pytest
from attrs import evolve

from kube_actors.selftest import Mutant, Scenario, find_scenario, load_mutants
from kube_actors.selftest.cluster import ClusterScenario, SimulationPlan
from tests.selftest.killing_seeds import CLUSTER, RAFT, RAFT_BUILT_IN, STORE
from tests.selftest.runs import shared_run

MUTANTS = load_mutants()
KILLS = RAFT | STORE | CLUSTER
HARMLESS = [name for name, mutant in MUTANTS.items() if mutant.harmless]
HARMLESS_SCENARIOS = ("raft-elections", "raft-storage")
OWN_SCENARIOS = {mutant.scenario.name: mutant.scenario for mutant in MUTANTS.values()}
BUILT_IN_SEARCHES = {name: scenario for name, (scenario, _, _) in RAFT_BUILT_IN.items()}
QUICK = {
    *RAFT,
    "bootstraps an empty disk after a timeout",
    "a store's disk forgets what was synced",
    "serves stale local reads",
    "a snapshot forgets the sessions",
    "reports a timeout as not applied",
    "a lagging watch skips events",
    "reads what is compacted",
    "a new leader shortens leases",
    "a new leader ignores existing leases",
    "ignores cluster-scoped owners",
    "acknowledges early",
}
"""The mutants that ``make test`` runs: all of Raft's, and the cheapest of the others."""


def system_unless(is_quick: bool) -> tuple[pytest.MarkDecorator, ...]:
    return () if is_quick else (pytest.mark.system,)


def violated(mutant: Mutant, scenario: Scenario, seed: int) -> list[str]:
    with mutant.injected():
        return [finding.property for finding in scenario.run(seed).findings]


def advice(command: str) -> str:
    return (
        f"If a change has only moved the seed, find a new one with `kube-actors sim {command}` "
        "and write it into tests/selftest/killing_seeds.py."
    )


def test_every_harmful_mutant_has_a_killing_seed_within_its_seed_budget() -> None:
    assert sorted(KILLS) == sorted(MUTANTS.keys() - HARMLESS)
    assert KILLS.keys() >= QUICK
    for name, (seed, invariant) in KILLS.items():
        mutant = MUTANTS[name]
        assert seed < mutant.seeds_max, name
        assert not mutant.invariants or invariant in mutant.invariants, name


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=system_unless(name in QUICK)) for name in KILLS]
)
def test_killing_seed_violates_the_expected_invariant(name: str) -> None:
    mutant = MUTANTS[name]
    seed, invariant = KILLS[name]
    command = f"mutants {shlex.quote(name)} --seeds {mutant.seeds_max}"
    assert invariant in violated(mutant, mutant.scenario, seed), advice(command)


@pytest.mark.system
@pytest.mark.parametrize("name", RAFT_BUILT_IN)
def test_built_in_scenario_kills_a_mutant_that_has_a_small_one(name: str) -> None:
    scenario, seed, invariant = RAFT_BUILT_IN[name]
    command = f"run --scenario {scenario} --mutant {shlex.quote(name)} --seeds 0..1199"
    assert invariant in violated(MUTANTS[name], find_scenario(scenario), seed), advice(command)


def killing_runs() -> list[tuple[str, int]]:
    own = {(MUTANTS[name].scenario.name, seed) for name, (seed, _) in KILLS.items()}
    return sorted(own | {(scenario, seed) for scenario, seed, _ in RAFT_BUILT_IN.values()})


@pytest.mark.system
@pytest.mark.parametrize(("scenario", "seed"), killing_runs())
def test_killing_seed_passes_without_the_mutant(scenario: str, seed: int) -> None:
    if scenario == "cluster-small-busy":
        # The brief scenario is the same run with less time to converge.
        busy, brief = find_scenario(scenario), find_scenario("cluster-small-brief")
        assert brief.plan.settle_s < busy.plan.settle_s
        assert evolve(brief.plan, settle_s=busy.plan.settle_s) == busy.plan
        scenario = brief.name
    found = {finding.property for finding in shared_run(scenario, seed).findings}
    if scenario == "cluster-small-dark":
        # This scenario ends before the controllers can converge, so that must not kill a mutant.
        kills = {KILLS[name][1] for name in KILLS if MUTANTS[name].scenario.name == scenario}
        found -= {"controllers-converge"} - kills
    assert not found


def assert_survives(name: str, scenario: str, seeds: range) -> None:
    for seed in seeds:
        assert violated(MUTANTS[name], find_scenario(scenario), seed) == [], f"seed {seed}"


@pytest.mark.system
@pytest.mark.parametrize("scenario", HARMLESS_SCENARIOS)
@pytest.mark.parametrize("name", HARMLESS)
def test_harmless_mutant_survives(name: str, scenario: str) -> None:
    assert_survives(name, scenario, range(10))


@pytest.mark.soak
@pytest.mark.parametrize("scenario", HARMLESS_SCENARIOS)
@pytest.mark.parametrize("name", HARMLESS)
def test_harmless_mutant_survives_new_seeds(name: str, scenario: str, first_seed: int) -> None:
    assert_survives(name, scenario, range(first_seed, first_seed + 100))


def assert_found(mutant: Mutant, scenario: Scenario, seeds: range) -> None:
    for seed in seeds:
        found = set(violated(mutant, scenario, seed))
        if found.intersection(mutant.invariants or found):
            return
    pytest.fail(f"{mutant.name!r} survives seeds {seeds[0]}..{seeds[-1]} of {scenario.name}")


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("name", KILLS)
def test_search_from_new_seeds_finds_the_mutant(name: str, first_seed: int) -> None:
    mutant = MUTANTS[name]
    # seeds_max holds for a search from 0. From anywhere else, bad luck must not fail the test.
    count = max(10 * mutant.seeds_max, 50)
    assert_found(mutant, mutant.scenario, range(first_seed, first_seed + count))


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("name", BUILT_IN_SEARCHES)
def test_search_of_a_built_in_scenario_finds_the_mutant(name: str, first_seed: int) -> None:
    scenario = find_scenario(BUILT_IN_SEARCHES[name])
    assert_found(MUTANTS[name], scenario, range(first_seed, first_seed + 5_000))


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("name", OWN_SCENARIOS)
def test_correct_code_passes_new_seeds_of_a_mutants_scenario(name: str, first_seed: int) -> None:
    scenario = OWN_SCENARIOS[name]
    if isinstance(scenario, ClusterScenario):
        # The mutants' plans shorten the convergence timeout; correct code gets the default.
        scenario = evolve(scenario, plan=evolve(scenario.plan, settle_s=SimulationPlan().settle_s))
    count = max(mutant.seeds_max for mutant in MUTANTS.values() if mutant.scenario.name == name)
    for seed in range(first_seed, first_seed + count):
        assert scenario.run(seed).findings == (), f"seed {seed}"
