"""A pod's volumes end up with the latest contents of their sources, whenever those change."""

import random
from collections.abc import Callable

import anyio
import pytest

from kube_actors.api import errors
from kube_actors.node import SimulatedRuntime
from kube_actors.node.pods.referenced_objects import ReferencedObjects
from tests.client.fake_apiserver import config_map
from tests.node.kubelet_world import Node, open_node

pytestmark = pytest.mark.anyio

SETTLE_S = 30


class RecordingRuntime(SimulatedRuntime):
    """Keeps the file ``key`` of each volume, by pod. ``starting`` is called in a slow sandbox."""

    def __init__(self) -> None:
        super().__init__(random.Random(1))
        self.files: dict[str, dict[str, bytes | None]] = {}
        self.starting: Callable[[], object] = lambda: None

    def runs(self, image):
        return True

    def provide(self, pod, contents, shared):
        volumes = self.files.setdefault(pod["metadata"]["name"], {})
        for name, files in contents.items():
            volumes[name] = files["key"][0] if "key" in files else None

    async def connect(self, container_id, port):
        raise ConnectionRefusedError

    def pause_pod(self, address, paused):
        pass

    async def run_sandbox(self, config, now):
        self.starting()
        await anyio.sleep(1)
        await super().run_sandbox(config, now)


def add_pod(node: Node, name: str, *sources: str, optional: bool = True) -> None:
    """Add a pod with a volume for each of the ConfigMaps ``sources``."""
    volumes = [
        {"name": each, "configMap": {"name": each, "optional": optional}} for each in sources
    ]
    node.add_pod(name, volumes=volumes)


def after_next_read(monkeypatch, name: str, change: Callable[[], object]) -> None:
    """Call ``change`` once the kubelet has read the ConfigMap ``name``, and delay that reader."""
    original, changes = ReferencedObjects.mounted, [change]

    async def mounted(self, entry, references, **options):
        found = await original(self, entry, references, **options)
        if changes and any(each.name == name for each in references):
            changes.pop()()
            await anyio.sleep(1)
        return found

    monkeypatch.setattr(ReferencedObjects, "mounted", mounted)


async def test_a_slow_refresh_does_not_undo_a_later_one(monkeypatch):
    runtime = RecordingRuntime()
    async with open_node(runtime) as node:
        node.world.add(config_map("old", key="1"))
        add_pod(node, "p", "new", "old")
        await anyio.sleep(SETTLE_S)
        after_next_read(monkeypatch, "new", lambda: node.world.add(config_map("new", key="3")))
        node.world.change("configmaps", "default", "old", data={"key": "2"})
        await anyio.sleep(SETTLE_S)
        assert runtime.files["p"] == {"new": b"3", "old": b"2"}


async def test_a_change_while_the_sandbox_starts_arrives():
    runtime = RecordingRuntime()
    async with open_node(runtime) as node:
        runtime.starting = lambda: node.world.add(config_map("c", key="1"))
        add_pod(node, "p", "c")
        await anyio.sleep(SETTLE_S)
        assert runtime.files["p"] == {"c": b"1"}


async def test_a_change_of_what_another_pod_already_mounts_arrives(monkeypatch):
    runtime = RecordingRuntime()
    async with open_node(runtime) as node:
        add_pod(node, "first", "c")
        await anyio.sleep(SETTLE_S)
        after_next_read(monkeypatch, "c", lambda: node.world.add(config_map("c", key="1")))
        add_pod(node, "second", "c")
        await anyio.sleep(SETTLE_S)
        assert runtime.files == {"first": {"c": b"1"}, "second": {"c": b"1"}}


async def test_a_deletion_before_the_watch_begins_arrives():
    runtime = RecordingRuntime()
    async with open_node(runtime) as node:
        await anyio.sleep(SETTLE_S)
        node.world.add(config_map("c", key="1"))
        node.world.store.refuse_watch = errors.forbidden(None, "", "not now")
        add_pod(node, "p", "c")
        await anyio.sleep(SETTLE_S)
        assert runtime.files["p"] == {"c": b"1"}
        node.world.remove("configmaps", "default", "c")
        node.world.store.refuse_watch = None
        await anyio.sleep(2 * SETTLE_S)
        assert runtime.files["p"] == {"c": None}


async def test_a_deletion_arrives_although_the_api_server_then_refuses_requests():
    runtime = RecordingRuntime()
    async with open_node(runtime) as node:
        node.world.add(config_map("c", key="1"))
        add_pod(node, "p", "c")
        await anyio.sleep(SETTLE_S)
        node.world.remove("configmaps", "default", "c")
        node.world.store.refuse = errors.forbidden(None, "", "not now")
        await anyio.sleep(SETTLE_S)
        assert runtime.files["p"] == {"c": None}


async def test_a_volume_whose_source_is_gone_keeps_its_files_and_holds_up_no_other():
    runtime = RecordingRuntime()
    async with open_node(runtime) as node:
        node.world.add(config_map("gone", key="1"))
        node.world.add(config_map("kept", key="1"))
        add_pod(node, "p", "gone", "kept", optional=False)
        await anyio.sleep(SETTLE_S)
        node.world.remove("configmaps", "default", "gone")
        node.world.change("configmaps", "default", "kept", data={"key": "2"})
        await anyio.sleep(SETTLE_S)
        assert runtime.files["p"] == {"gone": b"1", "kept": b"2"}
        assert "FailedMount" in node.events()


async def test_a_slow_refresh_does_not_bring_back_the_files_of_a_deleted_pod(monkeypatch):
    class Removing(RecordingRuntime):
        async def remove_sandbox(self, pod_uid):
            await super().remove_sandbox(pod_uid)
            self.files.clear()

    runtime = Removing()
    async with open_node(runtime) as node:
        add_pod(node, "p", "c")
        await anyio.sleep(SETTLE_S)
        after_next_read(monkeypatch, "c", lambda: node.delete_pod("p"))
        node.world.add(config_map("c", key="1"))
        await node.wait_gone("p")
        await anyio.sleep(SETTLE_S)
        assert runtime.files == {}
