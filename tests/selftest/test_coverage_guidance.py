"""Coverage guidance prefers the scenarios that reach rare coverage points."""

import time
from collections import Counter
from random import Random

import pytest

from kube_actors.campaign import parse_seeds
from kube_actors.faults import Schedule
from kube_actors.selftest import Run, run_campaign
from kube_actors.selftest.rarity import Rarity


def run(scenario: str, *events: str) -> Run:
    counted = tuple((name, 1) for name in events)
    return Run(scenario, 0, (), 0, 0.0, "", Schedule(), events=(*counted, ("never", 0)))


def rarity_of(*runs: Run) -> Rarity:
    rarity = Rarity(("plain", "odd"), Random(1))
    for finished_run in runs:
        rarity.record(finished_run)
    return rarity


def test_scenario_that_reaches_rare_coverage_points_scores_higher() -> None:
    rarity = rarity_of(*[run("plain", "elected")] * 8, *[run("odd", "elected", "torn")] * 2)
    assert rarity.score("plain") == pytest.approx(0.1)
    assert rarity.score("odd") == pytest.approx(0.1 + 0.5)


def test_half_of_the_runs_are_split_evenly_and_half_by_rarity_score() -> None:
    rarity = rarity_of(*[run("plain", "elected")] * 98, *[run("odd", "elected", "torn")] * 2)
    chosen = Counter(rarity.round(100))
    assert chosen.total() == 100
    assert chosen["plain"] >= 25
    assert chosen["odd"] > 60


def test_first_round_is_split_evenly_and_short_rounds_include_every_scenario() -> None:
    assert Counter(rarity_of().round(6)) == {"plain": 3, "odd": 3}
    assert {*rarity_of(run("odd", "torn")).round(2)} == {"plain", "odd"}


def test_scenario_without_coverage_is_still_scheduled() -> None:
    assert "plain" in rarity_of(run("plain"), run("odd", "torn")).round(4)


@pytest.mark.system
@pytest.mark.real_time
def test_coverage_guided_campaign_is_independent_of_the_worker_count() -> None:
    names = ("raft-3", "raft-crossing")
    one_worker, two_workers = (
        run_campaign(
            names, parse_seeds("5..13"), clock=time.monotonic, jobs=jobs, shrink_s=0, seek_rare=True
        )
        for jobs in (1, 2)
    )
    assert one_worker.seeds == 18
    assert one_worker.digest == two_workers.digest
    assert one_worker.runs == two_workers.runs
    assert one_worker.events == two_workers.events
    assert {seed for _, seed, *_ in one_worker.sound} >= {5, 6, 7, 8}
