"""A pod's token is renewed in time, and the old one serves while no new one is to be had."""

from typing import Any

import anyio
import orjson
import pytest
from attrs import Factory, define

from kube_actors.actor import Blob, Clock
from kube_actors.api import errors
from kube_actors.client import ApiRequest, ApiResponse
from kube_actors.node.pods.tokens import PodTokens, TokenUnavailable
from kube_actors.node.volumes import Token

TOKEN = Token("token", "vault", 1000)
POD: Any = {"metadata": {"name": "p", "namespace": "n", "uid": "u"}, "spec": {}}


@define
class Issuer:
    """Answers token requests with numbers as long as it ``serves``; its own actor and client."""

    clock: Clock = Factory(lambda: Clock(0.0))
    serves: bool = True
    issued: int = 0

    @property
    def actor(self) -> "Issuer":
        return self

    async def raw(self, request: ApiRequest) -> ApiResponse:
        assert request.path == "/api/v1/namespaces/n/serviceaccounts/default/token"
        if not self.serves:
            return ApiResponse(404, Blob(orjson.dumps(errors.no_such_path().status())))
        self.issued += 1
        spec = orjson.loads(request.body)["spec"]
        assert (spec["audiences"], spec["boundObjectRef"]["uid"]) == (["vault"], "u")
        body = {"spec": spec, "status": {"token": str(self.issued)}}
        return ApiResponse(201, Blob(orjson.dumps(body)))


@pytest.mark.anyio
async def test_a_token_is_renewed_before_it_ends_and_kept_while_it_cannot_be() -> None:
    issuer, changed = Issuer(), list[str]()
    client: Any = issuer
    async with anyio.create_task_group() as tasks:
        tokens = PodTokens(client, tasks, changed.append)
        assert await tokens.issue(POD, [TOKEN]) == {TOKEN: "1"}
        await anyio.sleep(799)
        assert (await tokens.issue(POD, [TOKEN]), changed) == ({TOKEN: "1"}, [])
        await anyio.sleep(12)
        assert changed == ["u"]
        assert await tokens.issue(POD, [TOKEN]) == {TOKEN: "2"}
        issuer.serves = False
        await anyio.sleep(850)
        assert await tokens.issue(POD, [TOKEN]) == {TOKEN: "2"}
        await anyio.sleep(11)
        assert changed == ["u"] * 3
        await anyio.sleep(200)
        with pytest.raises(TokenUnavailable, match="failed to fetch token: "):
            await tokens.issue(POD, [TOKEN])
        await anyio.sleep(11)
        assert changed == ["u"] * 4
        tokens.forget("u")
        await anyio.sleep(11)
        assert changed == ["u"] * 4
