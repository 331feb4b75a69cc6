"""A real API server of somebody else stands behind an APIService, and kubectl sees one API."""

import random
import ssl
import time
from base64 import b64encode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from pathlib import Path
from typing import Any

import anyio
import pytest
import websocket

from kube_actors.apiserver import create_app
from kube_actors.apiserver.auth import (
    create_authority,
    create_key,
    encode_key,
    issue_server,
    server_context,
)
from kube_actors.apiserver.non_resource import discovery
from tests.apiserver.aggregation.flavors import META, ROOT, Flavors
from tests.apiserver.endpoints.test_endpoints import Exchange
from tests.apiserver.http.loopback import served
from tests.apiserver.test_kubectl import Site, site
from tests.apiserver.world import MERGE, Events

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]

SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"
NAME = "v1.flavors.example.com"
SERVICE = f"{SERVICES}/{NAME}"


@asynccontextmanager
async def flavors(s: Site, **how: Any) -> AsyncIterator[Flavors]:
    """Serve them to the front proxy that the cluster says it is, and register them."""
    trust = await s.world.ok(
        "GET", "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication"
    )
    assert trust["data"]["requestheader-allowed-names"] == '["front-proxy-client"]'
    proxies = trust["data"]["requestheader-client-ca-file"].encode()
    entropy, now_s = random.Random(2).randbytes, time.time()
    authority = create_authority("flavors", now_s=now_s, entropy=entropy)
    host = "flavors.default.svc"
    pair = issue_server(authority, "flavors", [host], now_s=now_s, entropy=entropy)
    here = Flavors(**how)
    async with served(here, tls=server_context(pair, proxies)) as here.port:
        spec = {"type": "ExternalName", "externalName": "localhost"}
        service = {"metadata": {"name": "flavors"}, "spec": spec}
        await s.world.ok("POST", "/api/v1/namespaces/default/services", service)
        spec = {
            "group": "flavors.example.com",
            "version": "v1",
            "groupPriorityMinimum": 1000,
            "versionPriority": 15,
            "service": {"namespace": "default", "name": "flavors", "port": here.port},
            "caBundle": b64encode(authority.certificate_pem).decode(),
        }
        await s.world.ok(
            "POST", SERVICES, {"metadata": {"name": "v1.flavors.example.com"}, "spec": spec}
        )
        await available(s, "True", "Passed")
        yield here


async def available(s: Site, status: str, reason: str) -> None:
    """Wait until the condition says so."""
    listed = await s.world.ok("GET", SERVICES)
    from_here = {"resourceVersion": listed["metadata"]["resourceVersion"]}
    found = [each for each in listed["items"] if each["metadata"]["name"] == NAME]
    async with s.world.watch(
        SERVICES, {**from_here, "fieldSelector": f"metadata.name={NAME}"}
    ) as w:
        events = Events(w)
        with anyio.fail_after(60):
            while (status, reason) not in map(condition, found):
                found = [(await events.next())[1]]


def condition(service: dict[str, Any]) -> tuple[str, str]:
    [told] = service.get("status", {}).get("conditions") or [{"status": "", "reason": ""}]
    return told["status"], told["reason"]


def options() -> dict[str, bytes]:
    entropy = random.Random(3).randbytes
    authority = create_authority("ca", now_s=time.time(), entropy=entropy)
    key = encode_key(create_key(entropy))
    return {"authority_pem": authority.certificate_pem, "service_account_key_pem": key}


@pytest.mark.system("kubectl")
async def test_another_api_server_is_part_of_the_api(tmp_path: Path) -> None:
    async with site(tmp_path, **options()) as s, flavors(s) as other:
        assert "mint" in await s.kubectl("get", "fl")
        assert "flavors.example.com/v1" in await s.kubectl("api-resources")
        assert "what a thing tastes of" in await s.kubectl("explain", "flavors")
        assert "default/flavors" in await s.kubectl("get", "apiservices")
        assert 'Conflict): flavors "salt"' in await s.fails("get", "flavors", "salt")
        path, headers = next(each for each in other.asked if each[0].endswith("/salt"))
        assert path == f"{ROOT}/namespaces/default/flavors/salt"
        assert headers["x-remote-user"] == ["admin"]
        assert headers["x-remote-group"] == ["system:masters", "system:authenticated"]
        assert "authorization" not in headers
        assert other.proxies == {"front-proxy-client"}


@pytest.mark.system("kubectl")
async def test_a_group_of_subresources_alone_is_discovered(tmp_path: Path) -> None:
    metric = {"name": "pods/rps", "namespaced": True, "kind": "MetricValueList", "verbs": ["get"]}
    async with site(tmp_path, **options()) as s, flavors(s, resource=metric):
        assert "flavors.example.com/v1" in await s.kubectl("api-versions")
        group = await s.world.ok("GET", "/apis/flavors.example.com")
        assert group["preferredVersion"]["version"] == "v1"


@pytest.mark.parametrize("path", ["flavors?watch=1", "namespaces/default/flavors/mint/log"])
async def test_what_goes_on_is_passed_on_as_it_comes(tmp_path: Path, path: str) -> None:
    async with site(tmp_path, **options()) as s, flavors(s) as other:
        said = [(b"if-none-match", b"7"), (b"x-remote-group", b"forged")]
        watch = Exchange("GET", f"{ROOT}/{path}", headers=said)
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(watch.run, create_app(s.world.server))
            with anyio.fail_after(60):
                while b"mint" not in watch.body:
                    await watch.progress.wait()
            assert b"plum" not in watch.body
            other.more.set()
        assert watch.body.count(b"ADDED") == 2
        [headers] = [each for _, each in other.asked if "if-none-match" in each]
        assert "forged" not in headers["x-remote-group"]


async def test_a_websocket_leads_there(tmp_path: Path) -> None:
    def talk(port: int) -> tuple[str, str]:
        keys = {"certfile": str(tmp_path / "admin.pem"), "cert_reqs": ssl.CERT_NONE}
        url = f"wss://127.0.0.1:{port}{ROOT}/namespaces/default/flavors/mint/taste"
        opened = websocket.create_connection(
            url, 60, subprotocols=["chat"], sslopt=keys, http_no_proxy=["*"]
        )
        with closing(opened) as socket:
            socket.send("fresh")
            return str(socket.getsubprotocol()), str(socket.recv())

    async with site(tmp_path, **options()) as s, flavors(s) as other:
        (tmp_path / "admin.pem").write_bytes(s.admin.key_pem + s.admin.certificate_pem)
        assert await anyio.to_thread.run_sync(talk, s.port) == ("chat", "FRESH")
        [headers] = [each for path, each in other.asked if path.endswith("/taste")]
        assert headers["x-remote-user"] == ["admin"]


@pytest.mark.system("kubectl")
async def test_its_kinds_are_in_openapi_v2_and_its_rubbish_is_not(tmp_path: Path) -> None:
    async with site(tmp_path, **options()) as s, flavors(s) as other:
        old = ("--output", "plaintext-openapiv2")
        assert "what a thing tastes of" in await s.kubectl("explain", "flavors", *old)
        whole = await s.world.ok("GET", "/openapi/v2")
        assert whole["paths"][f"{ROOT}/flavors"]["get"]["parameters"][0]["name"] == "limit"
        assert "/apis/apps/v1/flavors" not in whole["paths"]
        assert "com.example.v1.Unused" not in whole["definitions"]
        assert whole["definitions"][META]["type"] == "object"

        broken = {"get": {"responses": {}, "tags": [1], "parameters": [{"in": "body"}]}}
        for other.swagger in ([], {"paths": 1}, {"paths": {ROOT: broken}}):
            touched = {"metadata": {"annotations": {"says": str(other.swagger)}}}
            await s.world.ok("PATCH", SERVICE, touched, content_type=MERGE)
            assert f"{ROOT}/flavors" not in (await s.world.ok("GET", "/openapi/v2"))["paths"]
        assert "KIND:" in await s.kubectl("explain", "pods", *old)


@pytest.mark.system
async def test_its_openapi_v2_is_asked_for_once_a_minute_however_many_want_ours(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with site(tmp_path, **options()) as s, flavors(s) as other:
        async with anyio.create_task_group() as tasks:
            for _ in range(3):
                tasks.start_soon(s.world.ok, "GET", "/openapi/v2")
        other.swagger = []
        assert f"{ROOT}/flavors" in (await s.world.ok("GET", "/openapi/v2"))["paths"]
        assert [path for path, _ in other.asked].count("/openapi/v2") == 1
        monkeypatch.setattr(discovery, "_FRESH_S", 0.0)
        assert f"{ROOT}/flavors" not in (await s.world.ok("GET", "/openapi/v2"))["paths"]


async def test_who_may_not_is_refused_before_it_gets_there(tmp_path: Path) -> None:
    async with site(tmp_path, **options()) as s, flavors(s) as other:
        before = len(other.asked)
        path = f"{ROOT}/namespaces/default/flavors"
        assert (await s.world.ask("GET", path, user="eve", groups=())).status == 403
        forged = [(b"x-remote-user", b"admin"), (b"x-remote-group", b"system:masters")]
        nobody = {"kube_actors.client_certificate": None}
        app = create_app(s.world.server)
        done = await Exchange("GET", path, headers=forged, extensions=nobody).run(app)
        assert done.status == 403
        assert [each for each, _ in other.asked[before:] if each == path] == []


@pytest.mark.system("kubectl")
async def test_one_that_is_away_is_a_503_and_says_why(tmp_path: Path) -> None:
    async with site(tmp_path, **options()) as s:
        async with flavors(s):
            pass
        gone = await s.world.ask("GET", f"{ROOT}/flavors")
        assert (gone.status, gone.body["reason"]) == (503, "ServiceUnavailable")
        assert "connection refused" in gone.body["message"]
        touched = {"metadata": {"labels": {"look": "again"}}}
        await s.world.ok("PATCH", SERVICE, touched, content_type=MERGE)
        await available(s, "False", "FailedDiscoveryCheck")
        # The others are served as ever, and so is what is known of it.
        assert "v1.apps" in await s.kubectl("get", "apiservices")
        await s.world.ok("DELETE", "/api/v1/namespaces/default/services/flavors")
        await s.world.ok("PATCH", SERVICE, {"metadata": {"labels": None}}, content_type=MERGE)
        await available(s, "False", "ServiceNotFound")
        await s.world.ok("DELETE", SERVICE)
        assert (await s.world.ask("GET", f"{ROOT}/flavors")).status == 404


async def test_nothing_gets_there_that_was_not_authorized_as_it_is_read_there(
    tmp_path: Path,
) -> None:
    async with site(tmp_path, **options()) as s, flavors(s) as other:
        inner = f"DELETE {ROOT}/flavors/x HTTP/1.1\r\nX-Remote-User: admin\r\n\r\n".encode()
        said = [(b"upgrade", b"websocket"), (b"a", b"b\r\nx-remote-group: forged")]
        said += [(b"content-length", b"%d" % len(inner))]
        await Exchange("POST", f"{ROOT}/flavors/a", inner, headers=said).run(
            create_app(s.world.server)
        )
        [headers] = [each for path, each in other.asked if path.endswith("/flavors/a")]
        assert headers["content-length"] == [str(len(inner))]
        assert "forged" not in headers["x-remote-group"]

        anybody = {"user": "eve", "groups": ("system:authenticated",)}
        for path in (f"{ROOT}//flavors", f"{ROOT}//../v1/flavors", f"/openapi/v3{ROOT}/flavors"):
            assert (await s.world.ask("GET", path, **anybody)).status == 404, path
        assert [path for path, _ in other.asked if path.endswith("/flavors")] == []
