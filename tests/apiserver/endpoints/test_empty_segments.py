"""Paths with nothing between two slashes are answered as kube-apiserver 1.34.3 answered them."""

import pytest

from kube_actors.actor import Blob
from kube_actors.apiserver.endpoints.channel import to_request
from kube_actors.apiserver.pipeline import handle
from kube_actors.apiserver.request import ApiServerResponse
from kube_actors.client import ApiRequest
from tests.apiserver.world import MAPS, MASTERS, config_map, names, world

pytestmark = pytest.mark.anyio

SERVICES = "/api/v1/namespaces/default/services"
ANSWERED = {
    "GET //": 404,
    "GET //version": 404,
    "GET //healthz": 404,
    "GET //api/v1/namespaces": 404,
    "GET /healthz//ping": 404,
    "GET /openapi//v2": 404,
    "GET /openapi/v3//api/v1": 404,
    "GET /openapi/v3/apis//v1": 404,
    "GET /api//namespaces": 404,
    "GET /api//v1/namespaces": 404,
    "GET /apis//v1": 404,
    "GET /apis//v1/namespaces": 404,
    "GET /apis//v1/namespaces/default/configmaps/c": 404,
    "POST /apis//v1/namespaces/default/configmaps": 404,
    "GET /apis/apps//v1": 404,
    "GET /apis/apps//deployments": 404,
    "GET /apis/apps/v1//deployments": 404,
    "GET /api/v1//namespaces": 404,
    "GET /api/v1/watch//namespaces": 404,
    "GET /api/v1/namespaces/default//configmaps": 404,
    "GET /api/v1/namespaces/default//status": 404,
    f"GET {MAPS}//c": 404,
    f"DELETE {MAPS}//c": 404,
    "GET /api/v1/namespaces//status": 400,
    "GET /api/v1/nodes//status": 400,
    f"GET {SERVICES}//proxy/a": 400,
    "GET /api/v1/namespaces//configmaps/c": 400,
    "DELETE /api/v1/namespaces//configmaps": 400,
    # There a 422, for the same lack.
    "POST /api/v1/namespaces//configmaps": 400,
    # Clients spell all namespaces so.
    "GET /api/v1/namespaces//configmaps": 200,
    "GET /version//": 200,
    "GET /api//": 200,
    "GET /api/v1//": 200,
    "GET /apis/apps//": 200,
    "GET /apis/apps/v1//": 200,
    "GET /api/v1/namespaces//": 200,
    f"GET {MAPS}//": 200,
    f"GET {MAPS}/c//": 200,
    f"GET {SERVICES}/kubernetes/proxy//a//b": 503,
}


async def test_what_has_an_empty_segment_means_nothing_else_and_changes_nothing() -> None:
    async with world(advertise_address="10.9.9.9") as w:
        await w.ok("POST", MAPS, config_map("c"))
        found = {}
        for line in ANSWERED:
            method, path = line.split()
            body = Blob(b'{"metadata": {"name": "d"}}' if method == "POST" else b"")
            asked = ApiRequest(method, path, (), "application/json", body, "admin", MASTERS)
            answer = await handle(w.server, to_request(asked))
            assert isinstance(answer, ApiServerResponse)
            found[line] = answer.status
        assert {line: code for line, code in found.items() if code != ANSWERED[line]} == {}
        assert names(await w.ok("GET", MAPS)) == ["c"]


@pytest.mark.parametrize("path", ["/apis//v1/namespaces", "//api/v1/namespaces"])
async def test_who_may_not_ask_does_not_learn_that_it_is_not_there(path: str) -> None:
    async with world() as w:
        assert (await w.ask("GET", path, user="ann", groups=())).status == 403


@pytest.mark.anyio
async def test_no_request_deletes_in_all_namespaces() -> None:
    async with world() as w:
        assert (await w.ask("DELETE", "/api/v1/configmaps")).status == 405
