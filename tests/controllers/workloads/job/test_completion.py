"""When a Job ends, and why: limits, policies of failure and success, indexes."""

import pytest

from kube_actors.controllers.workloads.job.job import JOB
from tests.controllers.objects import condition
from tests.controllers.workloads.job.jobs import (
    active,
    end,
    ended,
    indexed,
    job,
    of_index,
    status,
)
from tests.controllers.world import World

EXIT_3 = {"operator": "In", "values": [3]}
NOT_3 = {"operator": "NotIn", "values": [3]}


def policy(*rules):
    return {"podFailurePolicy": {"rules": list(rules)}, "podReplacementPolicy": "Failed"}


@pytest.mark.parametrize(
    ("limit", "restarts", "fails"),
    [(0, 0, False), (0, 1, True), (1, 1, True), (3, 2, False), (3, 3, True)],
)
def test_restarts_in_place_use_up_the_backoff_limit(limit, restarts, fails):
    world = World(job(restart="OnFailure", backoffLimit=limit))
    world.settle(JOB)
    world.run()
    (name,) = active(world)
    runs = [{"name": "main", "restartCount": restarts}]
    world.edit("Pod", name, {"status": {"containerStatuses": runs}})
    world.settle(JOB)
    world.finish()
    world.settle(JOB)
    assert ended(world)[1] == ("BackoffLimitExceeded" if fails else "")


@pytest.mark.parametrize(
    ("rule", "code", "why", "reason", "failed"),
    [
        ({"action": "FailJob", "onExitCodes": EXIT_3}, 3, "", "PodFailurePolicy", 1),
        ({"action": "FailJob", "onExitCodes": EXIT_3}, 4, "", "", 1),
        ({"action": "FailJob", "onExitCodes": NOT_3}, 4, "", "PodFailurePolicy", 1),
        ({"action": "Ignore", "onExitCodes": EXIT_3}, 3, "", "", 0),
        ({"action": "Count", "onExitCodes": EXIT_3}, 3, "", "", 1),
        ({"action": "FailJob", "onExitCodes": {**EXIT_3, "containerName": "x"}}, 3, "", "", 1),
        (
            {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]},
            3,
            "DisruptionTarget",
            "",
            0,
        ),
    ],
)
def test_the_failure_policy_decides_about_a_failed_pod(rule, code, why, reason, failed):
    world = World(job(**policy(rule)))
    world.settle(JOB)
    end(world, "Failed", code=code, why=why)
    world.settle(JOB)
    assert (ended(world)[1], status(world).get("failed", 0)) == (reason, failed)


def test_a_job_failed_by_its_policy_names_container_code_and_rule():
    world = World(job(**policy({"action": "FailJob", "onExitCodes": EXIT_3})))
    world.settle(JOB)
    (name,) = active(world)
    end(world, "Failed", code=3)
    world.settle(JOB)
    assert ended(world)[2] == (
        f"Container main for pod default/{name} failed with exit code 3"
        " matching FailJob rule at index 0"
    )


def test_an_index_is_tried_as_often_as_its_own_limit_allows():
    world = World(indexed(backoffLimitPerIndex=1, backoffLimit=2**31 - 1))
    world.settle(JOB)
    end(world, "Failed", of_index(world, 1))
    world.settle(JOB)
    assert len(active(world)) == 2
    world.now_s += 10
    world.settle(JOB)
    again = world.get("Pod", of_index(world, 1))["metadata"]["annotations"]
    assert again["batch.kubernetes.io/job-index-failure-count"] == "1"
    end(world, "Failed", of_index(world, 1))
    world.settle(JOB)
    world.now_s += 600
    world.settle(JOB)
    assert (status(world)["failedIndexes"], len(active(world)), ended(world)[0]) == ("1", 2, "")
    end(world, "Succeeded")
    world.settle(JOB)
    assert ended(world) == ("Failed", "FailedIndexes", "Job has failed indexes")
    assert (status(world)["completedIndexes"], status(world)["failed"]) == ("0,2", 2)


def test_too_many_failed_indexes_end_the_job():
    limits = {"backoffLimitPerIndex": 0, "maxFailedIndexes": 0}
    world = World(indexed(**limits, backoffLimit=2**31 - 1))
    world.settle(JOB)
    end(world, "Failed", of_index(world, 0))
    world.settle(JOB)
    assert ended(world)[1] == "MaxFailedIndexesExceeded"
    assert active(world) == []


def test_an_index_can_be_given_up_by_the_failure_policy():
    rule = {"action": "FailIndex", "onExitCodes": EXIT_3}
    limits = {"backoffLimitPerIndex": 5, "backoffLimit": 2**31 - 1}
    world = World(indexed(**limits, **policy(rule)))
    world.settle(JOB)
    end(world, "Failed", of_index(world, 2), code=3)
    world.settle(JOB)
    assert status(world)["failedIndexes"] == "2"


@pytest.mark.parametrize(
    ("rule", "succeeded", "met"),
    [
        ({"succeededIndexes": "0,2"}, (0, 2), True),
        ({"succeededIndexes": "0,2"}, (0, 1), False),
        ({"succeededIndexes": "0-2", "succeededCount": 1}, (1,), True),
        ({"succeededCount": 2}, (0, 1), True),
        ({"succeededCount": 2}, (1,), False),
    ],
)
def test_a_success_policy_ends_the_job_early(rule, succeeded, met):
    world = World(indexed(successPolicy={"rules": [rule]}))
    world.settle(JOB)
    end(world, "Succeeded", *[of_index(world, index) for index in succeeded])
    world.settle(JOB)
    expected = ("Complete", "SuccessPolicy", "Matched rules at index 0") if met else ("", "", "")
    assert ended(world) == expected
    assert len(active(world)) == (0 if met else 3 - len(succeeded))
    assert "failed" not in status(world)


def test_the_deadline_does_not_run_while_a_job_is_suspended():
    world = World(job(activeDeadlineSeconds=30))
    world.settle(JOB)
    world.now_s += 20
    world.edit("Job", "work", {"spec": {"suspend": True}})
    world.settle(JOB)
    world.now_s += 100
    world.settle(JOB)
    world.edit("Job", "work", {"spec": {"suspend": False}})
    world.settle(JOB)
    world.now_s += 29
    world.settle(JOB)
    assert (ended(world)[0], len(active(world))) == ("", 1)
    world.now_s += 1
    world.settle(JOB)
    assert ended(world)[1] == "DeadlineExceeded"
    assert "Job Suspended: Job suspended" in world.events
    assert "Job Resumed: Job resumed" in world.events


def test_pods_removed_by_suspension_have_not_failed():
    world = World(job(parallelism=2, completions=4))
    world.settle(JOB)
    world.run()
    world.edit("Job", "work", {"spec": {"suspend": True}})
    world.settle(JOB)
    assert (status(world).get("active"), status(world)["terminating"]) == (None, 2)
    assert "startTime" not in status(world)
    world.finish()
    world.settle(JOB)
    assert "failed" not in status(world)
    assert condition(world.get("Job", "work"), "Suspended")["reason"] == "JobSuspended"


def test_a_job_that_another_controller_manages_is_left_alone():
    world = World(job(managedBy="example.com/queue"))
    world.settle(JOB)
    assert (world.all("pods"), "status" in world.get("Job", "work")) == ([], False)


def test_an_elastic_job_grows_and_shrinks_with_its_indexes():
    world = World(indexed(completions=2, parallelism=2))
    world.settle(JOB)
    world.edit("Job", "work", {"spec": {"completions": 3, "parallelism": 3}})
    world.settle(JOB)
    assert of_index(world, 2)
    end(world, "Succeeded", of_index(world, 2))
    world.settle(JOB)
    assert status(world)["completedIndexes"] == "2"
    world.edit("Job", "work", {"spec": {"completions": 1, "parallelism": 1}})
    world.settle(JOB)
    assert active(world) == [of_index(world, 0)]
    assert (status(world)["completedIndexes"], status(world).get("succeeded")) == ("", None)


def test_a_job_does_not_end_before_it_began_by_the_clock_of_another_master():
    world = World(job())
    world.settle(JOB)
    began = status(world)["startTime"]
    end(world, "Succeeded")
    world.now_s -= 5
    world.settle(JOB)
    assert status(world)["completionTime"] == began
