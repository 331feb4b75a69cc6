"""A remedy is not suggested if the manifest already follows it, or if it would be unsafe."""

import pytest

from kube_actors.chaos.plan.application import Workload
from kube_actors.chaos.report.remedies import add_replica, roll, sleep_before_stop
from tests.chaos.test_verdict import app


def hook(script):
    return {"lifecycle": {"preStop": {"exec": {"command": ["/bin/sh", "-c", script]}}}}


@pytest.mark.parametrize(
    ("containers", "grace_s", "advice"),
    [
        ([hook("kill 1")], 30, "begin its preStop hook with a sleep"),
        ([hook("sleep 5 && kill 1")], 30, ""),
        ([{"lifecycle": {"preStop": {"sleep": {"seconds": 9}}}}], 30, ""),
        ([hook("sleep 0.1")], 30, "lengthen its preStop sleep to 5 s"),
        ([hook("sleep 5")], 0, "raise terminationGracePeriodSeconds above its preStop sleep"),
        ([hook("sleep 5"), {}], 30, "give each of its containers a preStop sleep"),
    ],
)
def test_a_pre_stop_sleep_is_not_advised_if_the_pod_already_sleeps(containers, grace_s, advice):
    pod = {"spec": {"containers": containers, "terminationGracePeriodSeconds": grace_s}}
    assert sleep_before_stop(Workload(pod)).text == advice


@pytest.mark.parametrize(
    ("image", "ports", "has_patch"),
    [
        ("shop:1", [80], True),
        ("shop:1", [5432], False),
        ("example.com:5000/library/postgres:16", [80], False),
        ("postgres-exporter", [80], True),
    ],
)
def test_a_second_replica_is_not_advised_for_a_database_even_without_a_declared_port(
    image, ports, has_patch
):
    obj = app("db", container={"image": image, "ports": []})[0]
    obj["metadata"]["namespace"] = "default"
    remedy = add_replica(Workload(obj, [obj["spec"]["template"]]), ports)
    assert (remedy.patch is not None) == has_patch


@pytest.mark.parametrize(("image", "has_patch"), [("shop", True), ("redis:7", False)])
def test_a_rollout_that_overlaps_old_and_new_pods_is_not_advised_for_a_database(image, has_patch):
    obj = app("db", container={"image": image})[0]
    obj["metadata"]["namespace"] = "default"
    remedy = roll(Workload(obj, [obj["spec"]["template"]]), unavailable=0)
    assert (remedy.patch is not None) == has_patch
