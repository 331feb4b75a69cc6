"""Users' controllers: children, status, finalizers, failures, failover and replacement."""

from contextlib import asynccontextmanager
from typing import Any, Literal

import anyio
import attrs
import pytest

from kube_actors import Cluster, InvalidConfig
from kube_actors.api import StatusError
from kube_actors.plugins import CustomController, Result, crd_of, custom_resource
from tests.cluster.few_controllers import DEPLOYMENTS, only

pytestmark = pytest.mark.anyio


@attrs.frozen
class ShelfSpec:
    """The desired ConfigMaps."""

    item_names: list[str]
    copies: int = attrs.field(default=1, metadata={"schema": {"minimum": 1}})


@attrs.frozen
class ShelfStatus:
    items: int
    note: str | None = None


@custom_resource("example.com/v1", plural="shelves")
@attrs.frozen
class Shelf:
    spec: ShelfSpec
    status: ShelfStatus | None = None


def shelf(*names, **spec):
    body = {"apiVersion": "example.com/v1", "kind": "Shelf", "metadata": {"name": "s"}}
    return {**body, "spec": {"itemNames": list(names), **spec}}


def config_map(name, **data):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}


def stock(obj, context):
    children = [config_map(name, copies=str(obj.spec.copies)) for name in obj.spec.item_names]
    return Result(children=children, status=ShelfStatus(len(context.owned("configmaps"))))


SHELVES = CustomController("shelves", Shelf, stock, owns=["configmaps"])


@asynccontextmanager
async def running(*controllers, masters=1):
    async with Cluster(
        masters,
        0,
        listen=None,
        dns=False,
        controllers=[*only("garbage-collector", "crd-finalizer", *DEPLOYMENTS), *controllers],
    ) as cluster:
        await cluster.client.apply(crd_of(Shelf))
        yield cluster


async def stocked(client):
    await anyio.sleep(3)
    items = (await client.list("configmaps", "default"))["items"]
    return {each["metadata"]["name"]: each["data"] for each in items if "copies" in each["data"]}


async def test_children_are_created_repaired_pruned_and_collected():
    async with running(SHELVES) as cluster:
        client = cluster.client
        await client.apply(shelf("a", "b"))
        assert await stocked(client) == {"a": {"copies": "1"}, "b": {"copies": "1"}}
        assert (await client.get("shelves", "s"))["status"] == {"items": 2}
        await client.patch("configmaps", "a", {"data": {"copies": "tampered"}})
        await client.delete("configmaps", "b")
        assert await stocked(client) == {"a": {"copies": "1"}, "b": {"copies": "1"}}
        await client.apply([shelf("b", copies=2), config_map("foreign", copies="9")])
        assert await stocked(client) == {"b": {"copies": "2"}, "foreign": {"copies": "9"}}
        version = (await client.get("shelves", "s"))["metadata"]["resourceVersion"]
        await anyio.sleep(20)
        assert (await client.get("shelves", "s"))["metadata"]["resourceVersion"] == version
        with pytest.raises(StatusError, match=r"spec\.copies"):
            await client.apply(shelf(copies=0))
        await client.delete("shelves", "s")
        assert list(await stocked(client)) == ["foreign"]


async def test_a_finalizer_holds_the_object_until_finalize_is_done():
    ready = []

    async def finalize(obj, context):
        await context.client.apply(config_map("farewell", copies=context.name))
        return None if ready else Result(requeue_after_s=1)

    async with running(attrs.evolve(SHELVES, finalize=finalize)) as cluster:
        await cluster.client.apply(shelf("a"))
        await anyio.sleep(3)
        await cluster.client.delete("shelves", "s")
        assert list(await stocked(cluster.client)) == ["a", "farewell"]
        ready.append(True)
        await cluster.wait_for("shelves/s", "delete", timeout_s=2)


@pytest.mark.parametrize(
    ("result", "message"),
    [
        (lambda: 1 / 0, "ZeroDivisionError"),
        pytest.param(lambda: "done", "return a Result or None", marks=pytest.mark.system),
        pytest.param(
            lambda: Result(children=[{**config_map("a"), "kind": "Secret"}]),
            "add that kind",
            marks=pytest.mark.system,
        ),
    ],
)
async def test_a_failure_is_reported_once_and_retried_with_backoff(caplog, result, message):
    calls = []

    def flaky(obj, context):
        calls.append(context.now_s)
        return result() if len(calls) <= 10 else stock(obj, context)

    async with running(attrs.evolve(SHELVES, reconcile=flaky)) as cluster:
        await cluster.client.apply(shelf("a"))
        await anyio.sleep(10)
        assert list(await stocked(cluster.client)) == ["a"]
        (event,) = (await cluster.client.list("events", "default"))["items"]
    assert calls[10] - calls[9] > 2
    assert message in event["message"]
    assert [bool(each.exc_info) for each in caplog.records if "shelves" in each.message] == [True]


async def test_a_watched_kind_triggers_the_objects_that_its_function_names():
    def copy(obj, context):
        source = context.get("secrets", "source")
        return Result(status={"items": len(source["data"]) if source else 0})

    def shelves_of(secret):
        return [secret["metadata"]["labels"]["shelf"]]

    controller = CustomController("copy", "shelves", copy, watches={"secrets": shelves_of})
    async with running(controller) as cluster:
        await cluster.client.apply(shelf())
        await cluster.wait_for("shelves/s", "jsonpath={.status.items}=0")
        secret = {"apiVersion": "v1", "kind": "Secret", "stringData": {"k": "v"}}
        await cluster.client.apply({**secret, "metadata": {"name": "no-labels"}})
        labelled = {"name": "source", "labels": {"shelf": "s"}}
        await cluster.client.apply({**secret, "metadata": labelled})
        await cluster.wait_for("shelves/s", "jsonpath={.status.items}=1")


async def test_spawned_replicas_elect_one_leader_and_fail_over():
    seen = set()

    def record(obj, context):
        seen.add(str(context.client.actor.address))
        return Result(requeue_after_s=1)

    controller = CustomController("shelves", Shelf, record)
    async with running() as cluster:
        for name in ("mine/1", "mine/2"):
            cluster.spawn(name, lambda actor, client: controller.run(client))
        await cluster.client.apply(shelf())
        await anyio.sleep(10)
        (leader,) = seen
        cluster.faults.kill(leader)
        await anyio.sleep(25)
    assert seen == {"mine/1", "mine/2"}


@pytest.mark.parametrize("replaced", [False, True])
async def test_a_built_in_controller_is_switched_off_or_replaced(replaced):
    mine = CustomController("deployment", "deployments", lambda *_: Result(status={"replicas": 7}))
    async with running(mine if replaced else "-deployment") as cluster:
        await cluster.client.apply("examples/web/web.yaml")
        await anyio.sleep(3)
        assert (await cluster.client.list("replicasets"))["items"] == []
        status = (await cluster.client.get("deployments", "web"))["status"]
    assert status.get("replicas") == (7 if replaced else None)


@pytest.mark.parametrize(
    ("controllers", "message"),
    [(["-deploymnet"], "built-in controllers: .*deployment"), ([SHELVES] * 2, "two controllers")],
)
def test_a_wrong_list_of_controllers_is_rejected(controllers, message):
    with pytest.raises(InvalidConfig, match=message):
        Cluster(controllers=controllers)


@pytest.mark.parametrize(
    ("hint", "schema"),
    [
        (float | None, {"type": "number", "nullable": True}),
        (int | str, {"x-kubernetes-int-or-string": True}),
        (Literal["a", "b"], {"type": "string", "enum": ["a", "b"]}),
        (tuple[bool, ...], {"type": "array", "items": {"type": "boolean"}}),
        (dict[str, int], {"type": "object", "additionalProperties": {"type": "integer"}}),
        (dict[str, Any], {"type": "object", "x-kubernetes-preserve-unknown-fields": True}),
    ],
)
def test_field_types_become_schemas(hint, schema):
    policy = attrs.make_class("Policy", {"the_value": attrs.field(type=hint)})
    crd = crd_of(custom_resource("example.com/v1")(policy))
    assert crd["metadata"]["name"] == "policies.example.com"
    found = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    assert (found["properties"], found["required"]) == ({"theValue": schema}, ["theValue"])


def test_a_type_without_a_schema_is_named_with_its_field():
    odd = attrs.make_class("Odd", {"when": attrs.field(type=complex)})
    with pytest.raises(TypeError, match=r"Odd\.when: .*complex.* has no OpenAPI schema"):
        custom_resource("example.com/v1")(odd)


@pytest.mark.system
async def test_an_object_is_applied_while_its_crd_waits_for_another_leader():
    async with Cluster(
        3,
        0,
        listen=None,
        dns=False,
        seed=1,
        controllers=only("garbage-collector", "crd-finalizer", *DEPLOYMENTS),
    ) as cluster:
        await anyio.sleep(2)
        (leader,) = (each for each in cluster.system.ports if "crd-naming" in each)
        with cluster.faults.kill(f"controllers/{leader.rpartition('/')[2]}"):
            await cluster.client.apply([crd_of(Shelf), shelf()])
