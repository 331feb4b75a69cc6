"""CronJobs: what an expression means, and what is made when."""

import pytest

from kube_actors.controllers.loop import RequeueAfter
from kube_actors.controllers.workloads.cronjob import CRONJOB
from tests.controllers.world import World, timestamp


def cronjob(**spec):
    container = {"name": "main", "image": "v1"}
    pod = {"spec": {"containers": [container], "restartPolicy": "Never"}}
    return {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "tick", "namespace": "default"},
        "spec": {"schedule": "*/10 * * * *", "jobTemplate": {"spec": {"template": pod}}, **spec},
    }


def jobs(world):
    return [one["metadata"]["name"] for one in world.all("jobs")]


def finish(world):
    for name in jobs(world):
        done = {"type": "Complete", "status": "True"}
        now = timestamp(world.now_s)
        world.edit("Job", name, {"status": {"conditions": [done], "completionTime": now}})


def test_a_job_is_made_when_it_is_due_and_once():
    world = World(cronjob())
    assert RequeueAfter(600.0) in world.decide(CRONJOB, "default/tick")
    world.now_s += 601
    world.settle(CRONJOB)
    (made,) = world.all("jobs")
    assert made["metadata"]["name"] == f"tick-{int((world.now_s - 1) // 60)}"
    assert made["metadata"]["ownerReferences"][0]["kind"] == "CronJob"
    status = world.get("cj", "tick")["status"]
    assert status["lastScheduleTime"] == timestamp(world.now_s - 1)
    assert [one["name"] for one in status["active"]] == jobs(world)
    finish(world)
    world.settle(CRONJOB)
    status = world.get("cj", "tick")["status"]
    assert "active" not in status
    assert status["lastSuccessfulTime"] == timestamp(world.now_s)


def test_the_time_of_the_last_success_stays_when_its_job_is_deleted():
    world = World(cronjob())
    for _ in range(2):
        world.now_s += 601
        world.settle(CRONJOB)
        newest = max(jobs(world))
        done = {"conditions": [{"type": "Complete", "status": "True"}]}
        world.edit("Job", newest, {"status": {**done, "completionTime": timestamp(world.now_s)}})
        world.settle(CRONJOB)
    world.delete("Job", newest)
    world.settle(CRONJOB)
    assert world.get("cj", "tick")["status"]["lastSuccessfulTime"] == timestamp(world.now_s)


def test_of_missed_times_only_the_latest_is_served_and_not_after_its_deadline():
    world = World(cronjob(startingDeadlineSeconds=120))
    world.now_s += 3 * 600 + 60
    world.settle(CRONJOB)
    assert len(jobs(world)) == 1
    late = World(cronjob(startingDeadlineSeconds=30))
    late.now_s += 660
    late.settle(CRONJOB)
    assert jobs(late) == []


@pytest.mark.parametrize(("policy", "running"), [("Allow", 2), ("Forbid", 1), ("Replace", 1)])
def test_what_happens_while_the_last_one_runs(policy, running):
    world = World(cronjob(concurrencyPolicy=policy))
    world.now_s += 601
    world.settle(CRONJOB)
    first = jobs(world)
    world.now_s += 600
    world.settle(CRONJOB)
    assert len(jobs(world)) == running
    assert (jobs(world) == first) == (policy == "Forbid")


def test_finished_jobs_beyond_the_history_go_and_a_suspended_one_makes_none():
    world = World(cronjob(successfulJobsHistoryLimit=2))
    for _ in range(4):
        world.now_s += 600
        world.settle(CRONJOB)
        finish(world)
        world.settle(CRONJOB)
    assert len(jobs(world)) == 2
    world.edit("cj", "tick", {"spec": {"suspend": True}})
    before = jobs(world)
    world.now_s += 3600
    world.settle(CRONJOB)
    assert jobs(world) == before


@pytest.mark.parametrize(("missed", "told"), [(100, False), (101, True)])
def test_more_than_a_hundred_missed_times_are_told_of_and_the_last_is_served(missed, told):
    world = World(cronjob())
    world.now_s += missed * 600 + 1
    world.settle(CRONJOB)
    assert len(jobs(world)) == 1
    assert any("TooManyMissedTimes" in each for each in world.events) is told


@pytest.mark.parametrize("policy", ["Forbid", "Replace"])
def test_a_job_made_by_hand_neither_holds_a_time_back_nor_is_replaced(policy):
    world = World(cronjob(concurrencyPolicy=policy))
    made = world.get("cj", "tick")
    owner = {"apiVersion": "batch/v1", "kind": "CronJob", "name": "tick", "controller": True}
    owners = [{**owner, "uid": made["metadata"]["uid"]}]
    metadata = {"name": "by-hand", "namespace": "default", "ownerReferences": owners}
    world.create(
        {
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": metadata,
            **made["spec"]["jobTemplate"],
        }
    )
    world.now_s += 601
    world.settle(CRONJOB)
    (active,) = world.get("cj", "tick")["status"]["active"]
    assert sorted(jobs(world)) == ["by-hand", active["name"]]
