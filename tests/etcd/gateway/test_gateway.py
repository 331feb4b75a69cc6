"""The gateway on virtual time: streams, disconnects, limits, WebSockets and the probes."""

from typing import Any

import anyio
import orjson
import pytest
from wsproto import ConnectionType, WSConnection
from wsproto.events import AcceptConnection, Request, TextMessage

from kube_actors.etcd.gateway.routes import ROUTES
from kube_actors.store.state.ranges import PAGE_KEYS
from tests.etcd.json_client import b64, json_world
from tests.etcd.services.test_concurrency import restricted_user

pytestmark = pytest.mark.anyio


async def test_every_method_but_grpcs_health_has_a_route() -> None:
    async with json_world() as (world, _):
        served = {path for path in world.wires.server.methods if "grpc.health" not in path}
        assert set(ROUTES.values()) == served


async def test_a_range_larger_than_a_page_of_the_store_is_whole() -> None:
    keys = [b64(f"k{number:05}") for number in range(PAGE_KEYS + 76)]
    async with json_world() as (_, client):
        for start in range(0, len(keys), 100):
            puts = [{"request_put": {"key": key}} for key in keys[start : start + 100]]
            await client.ok("kv/txn", success=puts)
        everything = {"key": b64("k"), "range_end": b64("l")}
        found = await client.ok("kv/range", **everything)
        assert ([kv["key"] for kv in found["kvs"]], found["count"]) == (keys, str(len(keys)))
        last = await client.ok("kv/range", **everything, limit=1, sort_order="DESCEND")
        assert [kv["key"] for kv in last["kvs"]] == keys[-1:]


async def test_a_watch_takes_requests_while_it_streams_and_outlives_the_last() -> None:
    create = {"create_request": {"key": b64("a")}}
    async with json_world() as (_, client), client.stream("watch", create, end=False) as watch:
        assert (await watch.next())["result"]["created"]
        await watch.send(b'{"create_request": {"key": "Yg==", "watch')
        await watch.send(b'_id": 7}}\n{"cancel_request": {}}')
        await watch.end()
        assert (await watch.next())["result"]["watch_id"] == "7"
        assert (await watch.next())["result"]["canceled"]
        await client.ok("kv/put", key=b64("a"))
        await client.ok("kv/put", key=b64("b"))
        (event,) = (await watch.next())["result"]["events"]
        assert event["kv"]["key"] == b64("b")


@pytest.mark.parametrize(
    ("bad", "text"), [(b'{"ID":"x"}', "LeaseKeepAliveRequest.ID: "), (b"ID=1", "not valid JSON")]
)
async def test_a_bad_request_in_a_stream_ends_it_with_the_reason(bad: bytes, text: str) -> None:
    stream = b'{"ID":1}' + bad
    async with (
        json_world() as (_, client),
        client.stream("lease/keepalive", stream, end=False) as lines,
    ):
        assert (await lines.next())["result"]["ID"] == "1"
        error = (await lines.next())["error"]
        assert (error["grpc_code"], error["http_code"]) == (3, 400)
        assert text in error["message"]
        assert await lines.next() is None


async def test_a_waiter_that_disconnects_or_times_out_leaves_the_queue() -> None:
    async with json_world() as (_, client):

        async def queued() -> str:
            await anyio.sleep(0.5)
            return str((await client.ok("kv/range", key=b64("n/"), range_end=b64("n0")))["count"])

        lock = {"name": b64("n")}
        await client.ok("lock/lock", **lock)
        async with client.stream("lock/lock", lock):
            assert await queued() == "2"
        assert await queued() == "1"
        status, body = await client.with_headers(grpc_timeout="1S").post("lock/lock", lock)
        assert (status, body["code"], await queued()) == (504, 4, "1")


@pytest.mark.parametrize(("size", "status"), [(1 << 20, 200), (1600 << 10, 400), (2 << 20, 429)])
async def test_a_large_value_has_the_limits_of_grpc(size: int, status: int) -> None:
    async with json_world() as (_, client):
        put = {"key": b64("a"), "value": b64("v" * size)}
        assert (await client.post("kv/put", put))[0] == status


async def test_a_request_that_never_ends_is_cut_off() -> None:
    body = b'{"key":"' + b"A" * (5 << 20)
    async with json_world() as (_, client), client.stream("kv/put", body, end=False) as response:
        assert b"larger than max" in await response.read()
        assert response.status == 429


@pytest.mark.parametrize(
    ("origin", "status"),
    [
        ("http://localhost:3000", 200),
        ("http://[::1]:2379", 200),
        ("https://example.com", 403),
        ("http://127.0.0.1.example.com", 403),
        ("null", 403),
    ],
)
async def test_a_web_page_of_another_machine_cannot_write(origin: str, status: int) -> None:
    async with json_world() as (_, client):
        browser = client.with_headers(origin=origin)
        assert (await browser.request("POST", "kv/put", {"key": b64("a")}))[0] == status
        assert ("kvs" in await client.ok("kv/range", key=b64("a"))) == (status == 200)


@pytest.mark.system
async def test_a_websocket_watches_with_the_token_of_its_subprotocol() -> None:
    async with json_world() as (_, client):
        ann = await restricted_user(client, ("a", "b"))
        protocol = WSConnection(ConnectionType.CLIENT)
        async with await client.dial() as stream:

            async def exchange(event: Any) -> Any:
                if event is not None:
                    await stream.send(protocol.send(event))
                protocol.receive_data(await stream.receive())
                return next(protocol.events())

            offered = ["Bearer", ann.headers["authorization"]]
            accepted = await exchange(Request("localhost", "/v3/watch", subprotocols=offered))
            assert isinstance(accepted, AcceptConnection)
            created = await exchange(TextMessage('{"create_request":{"key":"YQ=="}}'))
            assert "canceled" not in orjson.loads(created.data)["result"]
            await ann.ok("kv/put", key=b64("a"), value=b64("v"))
            (event,) = orjson.loads((await exchange(None)).data)["result"]["events"]
            assert event["kv"]["value"] == b64("v")


async def test_without_a_quorum_a_member_is_live_but_neither_healthy_nor_ready() -> None:
    async with json_world(3) as (world, client):
        assert await client.request("GET", "/readyz") == (200, b"ok\n")
        guarded = client.with_headers(grpc_metadata_hasleader="true")
        async with guarded.stream("watch", {"create_request": {"key": b64("a")}}) as watch:
            assert (await watch.next())["result"]["created"]
            world.supervisor.kill("store/2")
            world.supervisor.kill("store/3")
            assert (await watch.next())["error"]["message"] == "etcdserver: no leader"
        assert (await client.post("kv/put", {"key": b64("a")}))[0] == 503
        for path, expected in {
            "/health": (503, b'{"health":"false","reason":"RAFT NO LEADER"}\n'),
            "/health?serializable=true": (200, b'{"health":"true","reason":""}'),
            "/livez?verbose": (200, b"[+]serializable_read ok\nok\n"),
            "/readyz?exclude=linearizable_read": (200, b"ok\n"),
            "/readyz/linearizable_read": (
                503,
                b"[-]linearizable_read failed: etcdserver: no leader\n\n",
            ),
        }.items():
            assert await client.request("GET", path) == expected
        assert (await client.request("GET", "/readyz"))[0] == 503
        assert b"\netcd_server_has_leader 0\n" in (await client.request("GET", "/metrics"))[1]


async def test_the_probes_describe_their_own_member_when_it_is_down() -> None:
    async with json_world(3) as (world, client):
        world.supervisor.kill("store/1")
        for path in ("/health", "/livez", "/readyz", "/metrics"):
            assert (await client.request("GET", path))[0] == 503


async def test_an_alarm_is_unhealthy_unless_it_is_excluded() -> None:
    async with json_world() as (_, client):
        await client.ok("maintenance/alarm", action="ACTIVATE", memberID=1, alarm="NOSPACE")
        status, body = await client.request("GET", "/health")
        assert (status, orjson.loads(body)["reason"]) == (503, "ALARM NOSPACE")
        assert (await client.request("GET", "/health?exclude=NOSPACE"))[0] == 200
        assert (await client.request("GET", "/readyz"))[0] == 200
        await client.ok("maintenance/alarm", action="ACTIVATE", memberID=1, alarm="CORRUPT")
        assert b"alarm activated: CORRUPT" in (await client.request("GET", "/readyz"))[1]
