"""Runs of public operators are judged again from their records, without a cluster.

``saved/`` has runs of the operators in ``benchmarks/public-operators.md``: kopf's example 02, those
of flugel-it and Sainadh086, and synator. The expected ids are those of release ed526687.
"""

import gzip
import json
from pathlib import Path

import pytest
from attrs import evolve

from kube_actors.operators import Mask
from kube_actors.operators.judge import Expectations, Failure, schedules
from kube_actors.operators.judge.work import has_done_main_job
from kube_actors.operators.plan import parse_point
from kube_actors.operators.record.fields import COUNT
from kube_actors.operators.run_cache.encoding import decode

SAVED = Path(__file__).with_name("saved")


def load(name):
    return json.loads(gzip.decompress((SAVED / f"{name}.json.gz").read_bytes()), object_hook=decode)


def expectations_of(saved):
    mask = Mask().learn(saved["first"], saved["second"])
    return Expectations(saved["second"], mask, saved["steps"])


@pytest.mark.parametrize(
    ("name", "counts", "released_id"),
    [
        ("kopf-children", ("kopf-example-1-*", 2, 1), "final-state-959c6c7c"),
        (
            "immortal-containers",
            ("example-immortal-container-immortalpod", 0, 1),
            "final-state-05682b85",
        ),
    ],
)
def test_a_saved_run_with_a_fault_gives_the_same_finding_as_in_earlier_releases(
    name, counts, released_id
):
    saved = load(name)
    faulty = expectations_of(saved).judge(saved["faulty"])
    (symptom,) = faulty.symptoms.values()
    finding = Failure.of(symptom, faulty, faults=(parse_point(saved["fault"]),))
    key, path, actual, expected = finding.differences[0]
    assert (path, (key.name, actual, expected)) == (COUNT, counts)
    assert finding.id == released_id


@pytest.mark.parametrize("name", ["kopf-children", "immortal-containers"])
def test_a_saved_fault_free_run_passes_and_shows_that_the_operator_did_real_work(name):
    saved = load(name)
    assert not Expectations(None, Mask(), saved["steps"]).judge(saved["first"]).symptoms
    assert not expectations_of(saved).judge(saved["second"]).symptoms
    assert has_done_main_job(saved["second"], saved["steps"])


@pytest.mark.parametrize(
    ("name", "released_id"),
    [("synator", "no-leak-8e5cd7f9"), ("kube-operator", "progress-52ad73f3")],
)
def test_a_saved_fault_free_run_shows_its_bug_unless_the_invariant_is_turned_off(name, released_id):
    saved = load(name)
    expectations = Expectations(None, Mask(), saved["steps"])
    first = expectations.judge(saved["first"])
    (symptom,) = schedules.fault_free_symptoms(first, is_first=True)
    assert Failure.of(symptom, first).id == released_id
    relaxed = evolve(expectations, without=frozenset([symptom.invariant]))
    assert not relaxed.judge(saved["first"]).symptoms
