"""What a kubelet asks when its status was refused."""

from typing import Any

import anyio
import orjson
import pytest
from attrs import evolve

from kube_actors.actor import Blob
from kube_actors.api import Object, StatusError
from kube_actors.api.errors import conflict
from kube_actors.client import ApiRequest
from kube_actors.client.informer.record import record_of
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.status_writer import RETRY_S, StatusWriter
from tests.client.fake_apiserver import FakeApiServer, Target
from tests.node.kubelet_world import NODE, open_node


@pytest.mark.anyio
async def test_after_a_conflict_it_asks_only_what_a_node_may_ask_of_a_pod_that_is_gone(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    serve, update = FakeApiServer._serve, FakeApiServer._update
    asked: list[ApiRequest] = []
    refused: list[str] = []

    def heard(self: FakeApiServer, request: ApiRequest) -> Any:
        if refused and request.method == "GET" and "/pods" in request.path:
            asked.append(request)
        return serve(self, request)

    def once(self: FakeApiServer, target: Target, live: Object, body: Object) -> Object:
        if target.subresource == "status" and target.namespace and not refused:
            refused.append(target.name)
            raise conflict(target.kind, target.name)
        return update(self, target, live, body)

    monkeypatch.setattr(FakeApiServer, "_serve", heard)
    monkeypatch.setattr(FakeApiServer, "_update", once)
    async with open_node() as node:
        node.add_pod("web")
        await node.wait_ready("web")
    selectors = [dict(request.query).get("fieldSelector") for request in asked]
    assert selectors == [f"spec.nodeName={NODE},metadata.name=web"]


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("phase", "meanwhile", "again"),
    [
        ("Running", "", False),
        ("Running", "withdrawn", True),
        ("Running", "changed", True),
        ("Succeeded", "", True),
    ],
)
async def test_a_written_status_is_news_unless_the_pod_runs_on_as_it_says(
    phase: str, meanwhile: str, again: bool
) -> None:
    pod = {"metadata": {"name": "p", "uid": "u", "resourceVersion": "1"}}
    entry = PodEntry("u", "", "p", record_of(pod, Blob(orjson.dumps(pod))), 0.0)

    class Api:
        def with_timeouts(self, attempt_s: float) -> Any:
            return self

        async def update_status(self, given: Object) -> Any:
            if meanwhile == "withdrawn":
                writer.withdraw(entry)
            if meanwhile == "changed":
                entry.apply_update(evolve(entry.record, resource_version=2))
            return orjson.loads(orjson.dumps(given))

    told: list[str] = []
    async with anyio.create_task_group() as tasks:
        writer = StatusWriter(Api().with_timeouts(0), tasks, told.append)
        writer.submit(entry, orjson.dumps({"phase": phase}), 1)
    assert told == ["u"] * again


@pytest.mark.anyio
@pytest.mark.parametrize("is_there", [False, True])
async def test_a_pod_that_is_not_found_is_not_decided_on_again_before_the_view_has_news(
    is_there: bool,
) -> None:
    """The same status would be refused again at once, for as long as the view lags."""
    pod = {
        "metadata": {"name": "p", "uid": "u", "resourceVersion": "1"},
        "spec": {"nodeName": NODE},
    }
    entry = PodEntry("u", "", "p", record_of(pod, Blob(orjson.dumps(pod))), 0.0)
    asked_at: list[float] = []

    class Api:
        def with_timeouts(self, attempt_s: float) -> Any:
            return self

        async def update_status(self, given: Object) -> Any:
            asked_at.append(anyio.current_time())
            if len(asked_at) == 1:
                raise StatusError(404, "NotFound", "no such pod", None)
            return orjson.loads(orjson.dumps(given))

        async def list(self, *_: str, field_selector: str) -> Object:
            return {"items": [pod] * is_there}

    told: list[str] = []
    async with anyio.create_task_group() as tasks:
        writer = StatusWriter(Api().with_timeouts(0), tasks, told.append)
        writer.submit(entry, orjson.dumps({"phase": "Running"}), 1)
    assert (told, entry.pending_status) == ([], None)
    assert [each - asked_at[0] for each in asked_at[1:]] == pytest.approx([RETRY_S] * is_there)
