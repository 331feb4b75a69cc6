"""Bulk simulation: many seeds of every scenario, with every invariant checked at each step."""

import os
import subprocess
import sys
from collections import Counter

import pytest
from attrs import evolve

from kube_actors.faults import Schedule
from kube_actors.selftest import find_scenario, load_scenarios, parse_schedule
from kube_actors.selftest.coverage import Coverage
from kube_actors.selftest.raft.checkers import INVARIANTS
from kube_actors.selftest.raft.coverage_points import COVERAGE_POINTS
from kube_actors.selftest.raft.scenarios import RaftScenario
from kube_actors.selftest.raft.simulator import RaftSimulation
from kube_actors.selftest.raft.swarm import SwarmConfig
from tests.selftest.runs import assert_seeds_pass, shared_run

SCENARIOS = [name for name in load_scenarios() if name.startswith("raft-")]


def raft_scenario(name: str) -> RaftScenario:
    scenario = find_scenario(name)
    assert isinstance(scenario, RaftScenario)
    return scenario


@pytest.mark.parametrize("name", SCENARIOS)
def test_invariants_hold_in_every_scenario(name: str) -> None:
    assert shared_run(name, 0).findings == ()


@pytest.mark.system
def test_first_seeds_reach_every_coverage_point_without_violations() -> None:
    counts: Counter[str] = Counter()
    for name in SCENARIOS:
        # Storage faults and sequences are many, so each of them is rare.
        for seed in range(20 if name in ("raft-storage", "raft-stories") else 8):
            run = shared_run(name, seed)
            assert run.findings == ()
            counts.update(dict(run.events))
    assert sorted(counts) == sorted(COVERAGE_POINTS)
    assert [name for name, count in counts.items() if not count] == []


def test_unknown_coverage_point_is_an_error() -> None:
    coverage = Coverage(COVERAGE_POINTS)
    coverage["crash"] += 1
    assert coverage["crash"] == 1
    with pytest.raises(KeyError):
        coverage["a crash"] += 1


@pytest.mark.parametrize(
    "name",
    [
        name if name == "raft-5" else pytest.param(name, marks=pytest.mark.system)
        for name in SCENARIOS
    ],
)
def test_same_seed_gives_the_same_run(name: str) -> None:
    assert shared_run(name, 0) == find_scenario(name).run(0)


@pytest.mark.system
def test_another_process_with_another_hash_seed_repeats_the_run() -> None:
    program = (
        "from kube_actors.selftest import find_scenario as find\n"
        f"for name in {SCENARIOS}:\n"
        "    for seed in (1, 2, 3): print(find(name).run(seed).digest)"
    )
    hash_seed = "4242" if os.environ.get("PYTHONHASHSEED") == "1" else "1"
    env = os.environ | {"PYTHONHASHSEED": hash_seed}
    digests = subprocess.check_output([sys.executable, "-c", program], env=env, text=True)
    local_digests = "".join(
        shared_run(name, seed).digest + "\n" for name in SCENARIOS for seed in (1, 2, 3)
    )
    assert digests == local_digests


def test_run_without_faults_elects_once_and_answers_everything() -> None:
    swarm = SwarmConfig(members=5, operations=200)
    outcome = RaftSimulation(1, swarm, Schedule()).run()
    assert outcome.terms == 1
    assert outcome.answered == 200 + 1 + 5  # and the fresh write, and a fresh read at each
    assert outcome.withheld == 0


def test_seeds_generate_every_supported_fault() -> None:
    seen: set[str] = set()
    for name in SCENARIOS:
        for seed in range(60):
            seen.update(each.fault.name for each in raft_scenario(name).prepare(seed)[1].entries)
    # Each of these is covered by another fault or by the swarm configuration.
    implied = {"crash", "reorder", "duplicate", "corrupt", "straggler", "torn-write", "clock-skew"}
    implied.add("disk-read-only")
    assert seen == set(raft_scenario("raft-5").catalogue_faults) - implied


def test_fault_budget_skips_corruption_of_a_majority_of_disks() -> None:
    scenario = raft_scenario("raft-storage")
    scenario = evolve(scenario, draw=lambda random: SwarmConfig(members=3, operations=50))
    rot = [
        f'{{"at_s": {1 + member / 10}, "verb": "rot", "targets": ["{member}"], "amount": 0.5}}\n'
        f'{{"at_s": {2 + member / 10}, "verb": "crash", "targets": ["{member}"], "until_s": 2.5}}'
        for member in (1, 2, 3)
    ]
    schedule = parse_schedule("\n".join(rot), scenario, 1)
    assert scenario.run(1, schedule=schedule).findings == ()
    simulation = RaftSimulation(1, SwarmConfig(members=3, operations=50), schedule)
    assert simulation.run().withheld == 2
    assert simulation.budget.lost == {1: "damaged"}


def test_invariants_and_coverage_points_have_descriptions() -> None:
    for table in (INVARIANTS, COVERAGE_POINTS):
        assert all(text and not text.endswith(".") for text in table.values())


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("name", SCENARIOS)
def test_invariants_hold_in_thousands_of_new_seeds(name: str, first_seed: int) -> None:
    assert_seeds_pass(name, range(first_seed, first_seed + 2_000))
