"""A pod is counted once, whatever is lost on the way, and none is held back by its finalizer."""

import pytest

from kube_actors.controllers.loop import Patch, Together
from kube_actors.controllers.workloads.job.intervals import read_intervals
from kube_actors.controllers.workloads.job.job import JOB
from kube_actors.controllers.workloads.job.tracking import JOB_TRACKING
from tests.controllers.workloads.job.jobs import TRACKING, active, end, ended, indexed, job, status
from tests.controllers.world import World

KEY = "default/work"


def test_a_crash_between_any_two_writes_counts_each_pod_once():
    """Cut the effects of every decision at every place: the end is the same."""
    for cut in range(1, 5):
        world = World(job(parallelism=3, completions=3))
        world.settle(JOB)
        one, *others = active(world)
        end(world, "Failed", one)
        end(world, "Succeeded", *others)
        for _ in range(12):
            world.apply(JOB, KEY, world.decide(JOB, KEY)[:cut])
        world.now_s += 10
        world.settle(JOB)
        assert (status(world)["succeeded"], status(world)["failed"]) == (2, 1)
        end(world, "Succeeded")
        world.settle(JOB)
        assert (ended(world)[0], status(world)["succeeded"]) == ("Complete", 3)


def test_a_pod_is_noted_before_it_loses_its_finalizer():
    world = World(job())
    world.settle(JOB)
    end(world, "Succeeded")
    effects = world.decide(JOB, KEY)
    written, untracked = effects[0], effects[1]
    assert isinstance(written, Patch)
    (uid,) = written.body["status"]["uncountedTerminatedPods"]["succeeded"]
    assert isinstance(untracked, Together)
    assert [one.body["metadata"]["uid"] for one in untracked.effects] == [uid]


def test_a_pod_deleted_by_hand_is_counted_before_it_goes():
    world = World(job())
    world.settle(JOB)
    (name,) = active(world)
    world.delete("Pod", name)
    assert world.get("Pod", name)["metadata"]["finalizers"] == [TRACKING]
    world.settle(JOB)
    assert (status(world)["failed"], len(active(world))) == (1, 1)
    assert active(world) != [name]


def test_a_pod_that_is_still_ending_is_replaced_later_if_the_job_says_so():
    world = World(job(podReplacementPolicy="Failed"))
    world.settle(JOB)
    world.run()
    (name,) = active(world)
    world.delete("Pod", name)
    world.now_s += 20
    world.settle(JOB)
    assert (active(world), status(world)["terminating"]) == ([name], 1)
    end(world, "Failed", name)
    world.settle(JOB)
    world.now_s += 20
    world.finish()
    world.settle(JOB)
    assert (len(active(world)), status(world)["failed"]) == (1, 1)


@pytest.mark.parametrize("orphaned", [True, False])
def test_pods_whose_job_is_gone_are_free(orphaned):
    world = World(job(parallelism=2, completions=2))
    world.settle(JOB, JOB_TRACKING)
    assert all(one["metadata"]["finalizers"] == [TRACKING] for one in world.all("pods"))
    world.delete("Job", "work")
    if orphaned:
        for name in active(world):
            world.edit("Pod", name, {"metadata": {"ownerReferences": None}})
    world.settle(JOB, JOB_TRACKING)
    assert not any(one["metadata"].get("finalizers") for one in world.all("pods"))


def test_a_job_adopts_what_it_selects_and_releases_what_it_does_not():
    world = World(job(selector={"matchLabels": {"mine": "yes"}}, manualSelector=True))
    template = {"spec": {"template": {"metadata": {"labels": {"mine": "yes"}}}}}
    world.edit("Job", "work", template)
    world.settle(JOB, JOB_TRACKING)
    (name,) = active(world)
    world.edit("Pod", name, {"metadata": {"ownerReferences": None}})
    world.settle(JOB, JOB_TRACKING)
    assert world.get("Pod", name)["metadata"]["ownerReferences"][0]["name"] == "work"
    assert world.get("Pod", name)["metadata"]["finalizers"] == [TRACKING]
    world.edit("Pod", name, {"metadata": {"labels": None}})
    world.settle(JOB, JOB_TRACKING)
    released = world.get("Pod", name)["metadata"]
    assert (released.get("ownerReferences"), released.get("finalizers")) == ([], [])
    assert len(active(world)) == 2


def test_one_pod_of_an_index_stays():
    world = World(indexed(completions=2, parallelism=2))
    world.settle(JOB)
    first = world.all("pods")[0]
    meta = {key: first["metadata"][key] for key in ("annotations", "ownerReferences")}
    world.create({**first, "metadata": {"name": "twin", **meta}})
    world.settle(JOB)
    assert len(active(world)) == 2


@pytest.mark.parametrize(
    ("text", "completions", "written", "size"),
    [
        ("", 9, "", 0),
        ("1,3-5", 9, "1,3-5", 4),
        ("1,3-5", 4, "1,3", 2),
        ("0-1,2", 9, "0-2", 3),
        ("x,4", 9, "4", 1),
    ],
)
def test_indexes_are_read_and_written_as_intervals(text, completions, written, size):
    found = read_intervals(text, completions)
    assert (str(found), len(found)) == (written, size)
    assert [index for index in range(9) if index in found] == sorted(
        {index for first, last in found.pairs for index in range(first, last + 1)}
    )
    assert found.shared_with(read_intervals("0-8", 9)) == size
