"""What a kubelet asks when its status was refused."""

from typing import Any

import pytest

from kube_actors.api import Object
from kube_actors.api.errors import conflict
from kube_actors.client import ApiRequest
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
