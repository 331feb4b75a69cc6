"""What a user's client passes on: the server's warnings, and the objects of a watch."""

import json

import anyio
import pytest

from kube_actors import BlockingCluster, Cluster
from kube_actors.api import UnknownKind
from kube_actors.client import WatchEvent
from kube_actors.plugins import CustomController, Result, crd_of
from tests.support.core_api import CONFIG_MAP, Widget

pytestmark = pytest.mark.anyio
WIDGET = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: a}, spec: {size: 1}}"


async def test_each_warning_is_logged_once_and_those_of_components_are_not(caplog):
    async def misspell(actor, client):
        await client.patch("cm", "a", {"dtaa": {}})

    async with Cluster(1, 0, listen=None) as cluster:
        client = cluster.client
        await client.create(CONFIG_MAP | {"daat": {}})
        await client.with_timeouts(attempt_s=5).patch("cm", "a", {"daat": {}, "lables": {}})
        await client.acting_as("a", ["system:masters"]).patch("cm", "a", {"lables": {}})
        cluster.spawn("mine", misspell)
        # The controller gets a warning for the Endpoints, which are deprecated.
        await client.apply(
            "{apiVersion: v1, kind: Service, metadata: {name: a}, "
            "spec: {selector: {a: b}, ports: [{port: 1}]}}"
        )
        await anyio.sleep(5)
    root = "/api/v1/namespaces/default/configmaps"
    assert caplog.messages == [
        f'POST {root}: unknown field "daat"',
        f'PATCH {root}/a: unknown field "lables"',
        f'PATCH {root}/a: unknown field "dtaa"',
    ]


async def test_a_watch_discovers_its_kind_and_decodes_its_objects():
    async with Cluster(1, 0, listen=None) as cluster:
        by_name, by_class = (cluster.client.with_timeouts(attempt_s=5) for _ in range(2))
        await cluster.client.apply([crd_of(Widget), WIDGET])
        async with by_name.watch("widgets") as dicts, by_class.watch(Widget) as instances:
            event, typed = await anext(dicts), await anext(instances)
        assert typed.decode() == Widget({"size": 1})
        assert event.decode() == json.loads(event.object)
        assert event == WatchEvent("ADDED", event.object, event.resource_version) == typed
        with pytest.raises(UnknownKind, match="did you mean 'widgets'"):
            async with by_name.watch("wigdets"):
                pass


def test_a_blocking_watch_is_as_easy():
    with BlockingCluster(1, 0, listen=None) as cluster:
        with cluster.watch("namespaces", field_selector="metadata.name=default") as events:
            assert next(iter(events)).decode()["metadata"]["name"] == "default"
        with pytest.raises(TypeError, match=r"write `with watch\(…\) as"):
            iter(cluster.watch("namespaces"))
        with pytest.warns(RuntimeWarning, match=r"always\(\) does nothing until it is entered"):
            cluster.always("namespaces", "Active")


def test_an_outcome_of_pytest_in_a_condition_leaves_a_blocking_cluster_running():
    def gives_up(obj):
        pytest.fail("no")

    with BlockingCluster(1, 0, listen=None) as cluster:
        with pytest.raises(pytest.fail.Exception):
            cluster.wait_for("namespace/default", gives_up)
        with pytest.raises(pytest.fail.Exception), cluster.always("namespaces", gives_up):
            pass
        assert cluster.items("namespaces")


def test_a_reset_leaves_no_child_of_a_deleted_kind():
    def reconcile(widget, context):
        return Result(children=[CONFIG_MAP])

    controller = CustomController("widgets", "widgets", reconcile, owns=["configmaps"])
    with BlockingCluster(1, 0, listen=None, controllers=[controller]) as cluster:
        cluster.keep()
        cluster.apply([crd_of(Widget), WIDGET])
        cluster.wait_for("cm/a", "create")
        cluster.reset()
        assert cluster.wait_for("cm/a", "delete", timeout_s=0) is None
