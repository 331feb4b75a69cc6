"""What a user's controller logs, and shows in its health, when it cannot work."""

import threading
from contextlib import asynccontextmanager

import anyio
import attrs
import pytest

import kube_actors
from kube_actors import Cluster, FaultRule
from kube_actors.client import Informer
from kube_actors.plugins import Result, crd_of
from tests.cluster.few_controllers import only
from tests.plugins.test_controller_roles import running_in
from tests.plugins.test_controllers import SHELVES, Shelf, running, shelf, stock

pytestmark = pytest.mark.anyio
ACCOUNT = "system:serviceaccount:default:shelves"


def announce(obj, context):
    context.event("Stocked", f"{len(obj.spec.item_names)} items")
    return stock(obj, context)


@asynccontextmanager
async def deployed_without(controller, resource):
    """Run a controller under its stored manifests, from which one resource's rules are removed."""
    manifests = controller.manifests()
    for role in (each for each in manifests if "rules" in each):
        role["rules"] = [rule for rule in role["rules"] if rule["resources"] != [resource]]
    async with running() as cluster, anyio.create_task_group() as tasks:
        await cluster.apply(manifests)
        tasks.start_soon(controller.run, cluster.client.acting_as(ACCOUNT, []))
        yield cluster
        tasks.cancel_scope.cancel()


@pytest.mark.parametrize(
    ("resource", "task"),
    [
        ("leases", "elect a leader with the Lease default/shelves"),
        ("shelves", "list and watch shelves"),
        ("configmaps", "list and watch configmaps"),
        ("shelves/status", "reconcile default/s"),
        ("events", "record Events"),
    ],
)
async def test_a_denial_is_logged_once_and_is_a_problem_until_the_role_is_fixed(
    caplog, resource, task
):
    controller = attrs.evolve(SHELVES, reconcile=announce)
    async with deployed_without(controller, resource) as cluster:
        await cluster.apply(shelf("a"))
        await anyio.sleep(20)
        (problem,) = controller.health().problems
        assert problem.startswith(f"controller shelves cannot {task}")
        assert f'"resources": ["{resource}"]' in problem
        assert caplog.messages == [problem]
        await cluster.apply([controller.manifests(), shelf("a", "b")])
        await anyio.sleep(10)
        assert controller.health().problems == ()
        assert (await cluster.get(Shelf, "s")).status.items == 2


@pytest.mark.parametrize(
    ("rule", "task"),
    [
        (FaultRule("status", code=500, resources=["leases"]), "elect a leader"),
        (FaultRule("status", code=500, resources=["configmaps"]), "list and watch configmaps"),
        (FaultRule("lose-request", resources=["configmaps"]), "list and watch configmaps"),
        (FaultRule("end-watch", resources=["configmaps"]), "list and watch configmaps"),
    ],
    ids=["election", "watch with an error", "lost watch", "incomplete list"],
)
async def test_another_failure_is_a_problem_only_while_it_lasts(caplog, rule, task):
    controller = attrs.evolve(SHELVES)
    async with running() as cluster:
        with cluster.faults.inject(rule):
            cluster.spawn("mine", lambda actor, client: controller.run(client))
            await anyio.sleep(5)
            assert controller.health().ok
            assert not caplog.messages
            await anyio.sleep(40)
            (problem,) = controller.health().problems
            assert problem.startswith(f"controller shelves cannot {task}")
        await anyio.sleep(15)
        assert controller.health().ok
    assert caplog.messages == [problem]


async def test_a_controller_is_unhealthy_without_its_crd_and_when_it_does_not_run():
    controller = attrs.evolve(SHELVES)
    assert controller.health().problems == ("controller shelves is not running",)
    async with Cluster(1, 0, listen=None, controllers=[*only(), controller]) as cluster:
        await anyio.sleep(15)
        assert "is its CRD applied?" in controller.health().problems[0]
        await cluster.apply(crd_of(Shelf))
        await anyio.sleep(3)
        assert controller.health()
    assert not controller.health()


async def test_a_failover_of_the_api_is_not_reported(caplog):
    controller = attrs.evolve(SHELVES)
    async with running(masters=3) as cluster:
        cluster.spawn("mine", lambda actor, client: controller.run(client))
        for master in (1, 2, 3):
            with cluster.faults.kill(f"master/{master}"):
                await anyio.sleep(8)
            await anyio.sleep(4)
        assert controller.health().ok
    assert "controller shelves" not in caplog.text


async def test_an_informer_of_a_users_client_logs_a_denial(caplog):
    async with running() as cluster:
        with anyio.move_on_after(20):
            await Informer(cluster.client.acting_as("ann", []), "secrets", namespace="shop").run()
    (line,) = caplog.messages
    assert line.startswith("the client cannot list and watch secrets in the namespace shop")


async def test_a_hung_reconcile_is_reported_with_its_line_until_it_returns(caplog):
    answered = anyio.Event()

    async def ask_database(obj, context):
        await answered.wait()
        return Result(status={"items": 1})

    controller = attrs.evolve(SHELVES, reconcile=ask_database)
    async with running_in("task", controller) as cluster:
        await cluster.apply(shelf())
        with pytest.raises(TimeoutError, match="ReconcileHung"):
            await cluster.wait_for(Shelf, "s", lambda found: found.status)
        (problem,) = controller.health().problems
        assert problem.endswith(f"{__file__}:{ask_database.__code__.co_firstlineno + 1}")
        assert caplog.messages == [problem]
        answered.set()
        await cluster.wait_for(Shelf, "s", lambda found: found.status)
        assert controller.health().ok


def test_a_hung_blocking_reconcile_is_reported():
    async def main():
        answered = threading.Event()
        controller = attrs.evolve(
            SHELVES, reconcile=lambda *_: answered.wait() and None, blocking=True
        )
        async with running_in("task", controller) as cluster:
            await cluster.apply(shelf())
            await anyio.sleep(25)
            (problem,) = controller.health().problems
            assert "cannot finish reconciling default/s" in problem
            answered.set()
            await anyio.sleep(1)
            assert controller.health().ok

    kube_actors.run(main, virtual_time=True)
