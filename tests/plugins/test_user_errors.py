"""A mistake in a user's function is named where it is made, and never ends the cluster."""

import sys

import anyio
import pytest

from kube_actors import Cluster, StatusError
from kube_actors.actor import Child
from kube_actors.plugins import CustomController, Mutating, Result, SchedulerPlugin
from tests.cluster.few_controllers import only


def one(obj): ...
def two(obj, context): ...
async def awaiting(obj, context=None): ...
async def yielding(obj, context):
    yield


def pod(name, image="app"):
    spec = {"restartPolicy": "Never", "containers": [{"name": "c", "image": image}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: CustomController("a", "po", one), r"function\(obj, context\), not one\(obj\)"),
        (lambda: CustomController("a", "po", yielding), "must return, not yield"),
        (lambda: CustomController("a", "po", two, finalize=one), "finalize must be a function"),
        (lambda: CustomController("a", "po", two, watches={"cm": awaiting}), "cannot be async"),
        (lambda: CustomController("a", "po", two, watches={"cm": "web"}), "not 'web'"),
        (lambda: SchedulerPlugin("A", filter=awaiting), "A's filter cannot be async"),
        (lambda: SchedulerPlugin("A", score=one), r"A's score must be a function\(pod, node\)"),
        (lambda: SchedulerPlugin("A", score=two, weight="2"), "from 1 to 100, not '2'"),
        (lambda: Mutating("pods", one), r"function\(obj, request\), not one"),
        (lambda: Result(requeue_after_s="soon"), "number of seconds"),
        (lambda: Child("a", awaiting, "always"), "'permanent', .* not 'always'"),
    ],
)
def test_a_wrong_function_or_argument_is_rejected_at_once(make, message):
    with pytest.raises((TypeError, ValueError), match=message):
        make()


@pytest.mark.anyio
async def test_sys_exit_in_a_users_function_fails_only_that_function(caplog):
    def exits_for(name):
        return lambda obj, _: sys.exit(name) if obj["metadata"]["name"] == name else None

    async def actor(actor, client):
        sys.exit("actor")

    async with Cluster(
        1,
        1,
        runtime="simulated",
        listen=None,
        controllers=[*only(), CustomController("mine", "pods", exits_for("reconcile"))],
        scheduler_plugins=[SchedulerPlugin("Mine", filter=exits_for("filter"))],
        admission=[Mutating("pods", exits_for("admission"))],
    ) as cluster:
        cluster.spawn("mine", actor)
        with pytest.raises(StatusError, match="SystemExit"):
            await cluster.client.create(pod("admission"))
        for name in ("reconcile", "filter", "healthy"):
            await cluster.client.create(pod(name))
        await anyio.sleep(1)
        await cluster.wait_for("pod/healthy", "Ready")
    for name in ("actor", "reconcile", "filter", "admission"):
        assert f"SystemExit: {name}" in caplog.text


@pytest.mark.anyio
async def test_a_function_that_must_be_async_or_an_app_is_told_so(caplog):
    images = {"sync": one, "swapped": lambda container: container.serve(80, awaiting)}
    async with Cluster(
        1, 1, runtime="simulated", listen=None, images=images, controllers=only()
    ) as cluster:
        cluster.spawn("mine", two, restart="temporary")
        for name, message in (
            ("sync", "is not async"),
            ("swapped", "app takes a function, not 80"),
        ):
            await cluster.client.create(pod(name, name))
            await cluster.wait_for(f"pod/{name}", "jsonpath={.status.phase}=Failed")
            assert message in await cluster.pod(name).logs()
    assert caplog.text.count("mine crashed: TypeError") == 1
    assert "define it with `async def`" in caplog.text
