"""A mistake in a user's controller is reported, loses no change, and quotes no value."""

from datetime import datetime

import anyio
import attrs
import pytest

from kube_actors.api import StatusError
from kube_actors.client import ApiRequest
from kube_actors.plugins import Result
from tests.plugins.test_controllers import SHELVES, Shelf, ShelfStatus, config_map, running, shelf

pytestmark = pytest.mark.anyio
PIN = "73914682"
SECRET = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}}
LOGIN = {**SECRET, "stringData": {"pin": PIN}}


@attrs.frozen
class Dated:
    at: datetime


def with_pin_as(**fields):
    return Result(children=[{**SECRET, **fields}])


@pytest.mark.parametrize(
    ("result", "names"),
    [
        (lambda: [LOGIN], "not a list"),
        (lambda: Result(children=[[PIN]]), "children takes"),
        (lambda: Result(children=f"{{pin: *{PIN}}}"), "line 1"),
        (lambda: Result(children=[PIN]), "not a valid manifest"),
        (lambda: Result(status=[PIN]), "status takes"),
        (lambda: Result(requeue_after_s=[PIN]), "requeue_after_s"),
        (lambda: Result(status=ShelfStatus(PIN)), "ShelfStatus.items"),
        (lambda: Result(status=Dated(datetime(2030, 1, 1, 0, 0, 0, 739146))), "Dated.at"),
        (lambda: Result(status={"items": PIN}), "items"),
        (lambda: Result(status={"items": 1, "noet": PIN}), 'unknown field "status.noet"'),
        (lambda: with_pin_as(stringData={"pin": int(PIN)}), "stringData.pin"),
        (lambda: with_pin_as(stringData=[PIN]), "stringData"),
        (lambda: with_pin_as(metadata={"name": "db", "labels": {"a": f'", {PIN}'}}), "labels"),
    ],
)
async def test_an_error_about_a_result_names_a_type_or_path_but_no_value(caplog, result, names):
    controller = attrs.evolve(SHELVES, reconcile=lambda obj, context: result(), owns=["secrets"])
    async with running(controller) as cluster:
        await cluster.apply(shelf())
        await anyio.sleep(3)
        events = "\n".join(event["message"] for event in await cluster.items("events"))
    assert names in events
    # A traceback shows the source line, which has the date's digits.
    assert PIN[:6] not in events + caplog.text.replace("0, 739146", "")


@pytest.mark.parametrize(
    "mistake",
    [lambda obj: obj["nmae"], lambda obj: [("default", "s")], lambda obj: obj, lambda obj: [None]],
    ids=["raises", "tuple", "object", "None as a name"],
)
async def test_a_failing_watches_function_loses_no_change_and_is_a_problem(caplog, mistake):
    def count(obj, context):
        return Result(status=ShelfStatus(len(context.list("secrets"))))

    def shelves_of(secret):
        return "s" if secret["metadata"]["name"] == "good" else mistake(secret)

    controller = attrs.evolve(SHELVES, reconcile=count, watches={"secrets": shelves_of})
    async with running(controller) as cluster:
        await cluster.apply(shelf())
        for number, name in enumerate(["a", "b", "good"], start=1):
            await anyio.sleep(3)
            await cluster.apply({**SECRET, "metadata": {"name": name}})
            await cluster.wait_for("shelves/s", f"jsonpath={{.status.items}}={number}")
            assert controller.health().ok == (name == "good")
    (message,) = caplog.messages
    assert "watches function for secrets" in message


async def test_the_client_of_a_context_cannot_act_as_another_user():
    clients = []
    controller = attrs.evolve(SHELVES, reconcile=lambda _, context: clients.append(context.client))
    async with running(controller) as cluster:
        await cluster.apply(shelf())
        await anyio.sleep(3)
        with pytest.raises(ValueError, match="cannot act as 'tenant'"):
            clients[0].acting_as("tenant", ["system:masters"])
        request = ApiRequest("GET", "/api/v1/secrets", user="tenant", groups=("system:masters",))
        assert (await clients[0].raw(request)).status == 403


@pytest.mark.parametrize("is_model", [False, True])
async def test_one_object_as_children_is_the_only_child(is_model):
    child = config_map("a", x="1")
    if is_model:
        models = pytest.importorskip("kubernetes.client")
        child = models.V1ConfigMap(metadata=models.V1ObjectMeta(name="a"), data={"x": "1"})
    controller = attrs.evolve(SHELVES, reconcile=lambda obj, context: Result(children=child))
    async with running(controller) as cluster:
        await cluster.apply(shelf())
        assert (await cluster.wait_for("configmap/a", "create"))["data"] == {"x": "1"}


async def test_an_object_that_was_read_can_be_applied_and_be_a_child():
    async def copy(obj, context):
        read = await context.client.get("configmaps", "a")
        kept = {name: read["metadata"][name] for name in ("namespace", "managedFields")}
        return Result(children=[read | {"metadata": kept | {"name": "b"}}])

    async with running(attrs.evolve(SHELVES, reconcile=copy)) as cluster:
        await cluster.apply(config_map("a", x="1"))
        read = await cluster.get("configmaps", "a") | {"data": {"x": "2"}}
        await cluster.apply(read)
        assert (await cluster.get("configmaps", "a"))["data"] == {"x": "2"}
        with pytest.raises(StatusError, match="modified"):
            await cluster.apply(read | {"data": {"x": "3"}})
        await cluster.apply(shelf())
        await cluster.wait_for("configmap/b", lambda found: found["metadata"]["ownerReferences"])


async def test_a_comparison_with_an_absent_field_is_not_met():
    async with running(SHELVES) as cluster:
        await cluster.apply(shelf())
        for absent in (lambda s: s.status.note >= "a", lambda s: len(s.status.note)):
            with pytest.raises(TimeoutError, match="NoneType"):
                await cluster.wait_for(Shelf, "s", absent)
        with pytest.raises(TypeError, match="not supported"):
            await cluster.wait_for(Shelf, "s", lambda s: s.status.items >= "a")


async def test_a_wait_rejects_a_name_that_no_object_can_have():
    async with running() as cluster:
        for kind in ("pods", "shelves", "storageclasses"):
            for name in ("app=web", "my_web", "web:80", "-l"):
                with pytest.raises(ValueError, match="names nothing"):
                    await cluster.wait_for(kind, name, "delete")
        with pytest.raises(ValueError, match="names nothing"):
            await cluster.wait_for("pod/web", "delete", namespace="app=web")
        with pytest.raises(ValueError, match="names nothing"):
            await cluster.client.wait_for_job("app=web", timeout_s=1)
        for target in ("role/a=B", "ipaddress/fd00::1", "apiservice/v9.", "pod/*/web-*"):
            assert await cluster.wait_for(target, "delete") is None


async def test_a_controller_adopts_its_own_orphan_but_not_an_object_of_the_user():
    async with running(SHELVES) as cluster:
        await cluster.apply(shelf("orphan"))
        await cluster.wait_for("configmap/orphan", "create")
        await cluster.delete(Shelf, "s", propagation="Orphan")
        await cluster.wait_for(Shelf, "s", "delete")
        await cluster.apply([config_map("precious", note="keep"), shelf("orphan", "precious")])
        with pytest.raises(TimeoutError, match="precious exists, and this controller did not"):
            await cluster.wait_for(Shelf, "s", lambda found: found.status, timeout_s=3)
        await cluster.delete(Shelf, "s")
        await cluster.wait_for("configmap/orphan", "delete")
        assert (await cluster.get("configmaps", "precious"))["data"] == {"note": "keep"}


@pytest.mark.parametrize(
    ("kind", "result", "message"),
    [
        (Shelf, Result(children=[config_map("a"), config_map("a")]), "ConfigMap 'a' twice"),
        ("configmaps", Result(status={"ready": True}), "a ConfigMap has no status"),
    ],
)
async def test_a_result_that_cannot_be_written_is_explained(caplog, kind, result, message):
    async with running(attrs.evolve(SHELVES, kind=kind, reconcile=lambda *_: result)) as cluster:
        await cluster.apply([shelf(), config_map("b")])
        await anyio.sleep(3)
    assert message in caplog.text


async def test_copies_of_a_controller_for_different_namespaces_all_lead():
    async with running() as cluster:
        for name in ("east", "west"):
            copy = attrs.evolve(SHELVES, namespace=name)
            await cluster.apply(f"{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}")
            cluster.spawn(name, lambda actor, client, copy=copy: copy.run(client))
            await cluster.apply(shelf("a"), namespace=name)
            await cluster.wait_for("configmaps", "a", "create", name)


async def test_a_selector_of_none_does_not_delete_a_whole_collection():
    async with running() as cluster:
        await cluster.apply(config_map("a"))
        with pytest.raises(TypeError, match="label_selector takes a string, not None"):
            await cluster.delete_collection("configmaps", label_selector=None)
        assert await cluster.items("configmaps", "default", label_selector=None)
