"""A saved record loads unchanged, except that the values of Secrets are removed."""

import gzip
import json
from typing import get_args

import pytest

from kube_actors import faults
from kube_actors._base.invariants import Violation
from kube_actors.chaos import record as records
from kube_actors.chaos.plan import Page, PodState, Probe, Visit
from kube_actors.chaos.record import Record, read_record, write_record
from tests.chaos.judge.records import WEB, down, ended, injected, reads, record

REJECTION = records.Rejection("got status 503")
PROBLEMS = [
    records.NotReady(0, 1, PodState("pod/a/b", "", "ready")),
    records.RequestsFail(),
    records.CheckFails("false"),
    records.NoFirstResponse("write", REJECTION),
    records.HookFails("failed", ({"kind": "Pod", "spec": [1, None]},)),
    records.FailingTest("test_login", "no page"),
    Violation("safety", "two leaders", faults=("kill",)),
]
NOTES = (
    records.Notice("late"),
    records.UnreadWorkload(WEB, REJECTION),
    records.Unloaded(WEB),
    records.ScriptedProbe(Probe.parse("web:80")),
    records.SimulatedClass("fast", "", "disk"),
    records.Misplaced(WEB),
    records.LeftOutTest(records.FailingTest("test_login", "no page"), has_passed=True),
    records.SparedVolume(WEB, "data", "no claim"),
    records.SparedVolume(WEB, "data", records.NoDisks("machine", "root")),
)


def test_the_test_fixtures_include_every_problem_type_and_note_type_of_a_record():
    assert set(map(type, PROBLEMS)) == set(get_args(records.Problem))
    assert set(map(type, NOTES)) == set(get_args(records.Note))


@pytest.mark.parametrize("problem", PROBLEMS, ids=lambda problem: type(problem).__name__)
def test_a_record_round_trips_through_its_file(problem, tmp_path):
    entry = faults.Entry(1, faults.Partition(["pod/a", "pod/b"]), 5)
    saved = record(
        schedule=faults.Schedule([entry]),
        series=faults.Schedule([entry]),
        stop=records.Stop(problem, WEB, "recovery", 3),
        withheld=(records.Withheld(entry, True, "no target"),),
        exits=(ended(3, lines=("\udcff<b>",)),),
        traffic=down(range(3, 9)),
        visits={WEB: Visit((Page("/", (("Host", "a"),), frozenset({200})),))},
        writes=reads("ab !", during="a"),
        holdups={WEB: records.Holdup("drain", float("inf"), "")},
        notes=NOTES,
        injections=(
            injected(entry.fault, losses=(faults.FileLoss(WEB, "/\udcff", "tail", 1, 2),)),
        ),
        refused_starts=(records.RefusedStart(WEB, WEB, WEB),),
    )
    assert read_record(write_record(tmp_path / "run.json.gz", saved)) == saved


def test_the_values_of_secrets_are_not_saved(tmp_path):
    metadata = {"name": "db", "annotations": {"last-applied": "hunter2"}}
    objects = {"secrets": [{"metadata": metadata, "data": {"password": "hunter2"}}]}
    path = write_record(tmp_path / "run.json.gz", Record(0, objects=objects))
    assert b"hunter2" not in gzip.decompress(path.read_bytes())
    assert read_record(path).objects["secrets"][0]["data"].keys() == {"password"}


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"{}", "not a complete record"),
        (gzip.compress(b"[1]" * 99)[:-9], "not a complete record"),
        (gzip.compress(json.dumps({"format": 2, "record": {}}).encode()), "upgrade"),
        (gzip.compress(json.dumps({"format": 1, "record": {}}).encode()), "damaged.*seed"),
    ],
    ids=["plain", "cut", "newer", "empty"],
)
def test_a_file_that_is_not_a_valid_record_is_rejected_with_the_reason(content, message, tmp_path):
    (tmp_path / "run.json.gz").write_bytes(content)
    with pytest.raises(ValueError, match=message):
        read_record(tmp_path / "run.json.gz")
