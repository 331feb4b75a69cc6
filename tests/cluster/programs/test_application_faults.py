"""The filters and edge cases of HTTP, DNS, bandwidth and file faults."""

import socket

import anyio
import pytest

from tests.cluster.programs.harness import TCP, fetch, pod, running_pods, service
from tests.faults.effects.world import SUBJECT, simulated_world
from tests.node.runtimes.programs.pods import needs_linux

pytestmark = pytest.mark.anyio

PODS = pod("a"), pod("b", 2), pod("c"), service("a"), service("b")


async def mirror(scope, receive, send):
    """Respond with the request, in chunks."""
    line = f"{scope['method']} {scope['path']}?{scope['query_string'].decode()} ".encode()
    parts, message = [line, dict(scope["headers"]).get(b"x-tag", b"")], {"more_body": True}
    while message.get("more_body"):
        parts.append((message := await receive())["body"])
    await send({"type": "http.response.start", "status": 200})
    for part in parts:
        await send({"type": "http.response.body", "body": part, "more_body": True})
    await send({"type": "http.response.body"})


async def test_http_faults_hit_only_what_their_filters_match():
    async with running_pods(*PODS) as (cluster, pods):
        routes = {"ab": pods["a"], "cb": pods["c"], "ba": pods["b"], "-b": cluster}
        for filters, expected in [
            ({}, "ab cb -b"),
            ({"peers": "pod/a"}, "ab"),
            ({"direction": "out"}, "ba"),
            ({"request_headers": "host: a", "direction": "both"}, "ba"),
            ({"phase": "response", "code": 200, "port": 80, "method": "GET"}, "ab cb -b"),
            ({"phase": "response", "code": 404}, ""),
            ({"port": 81}, ""),
            ({"method": "PUT"}, ""),
            ({"path": "/api/*"}, ""),
        ]:
            with cluster.faults.http_abort("pod/b", **filters) as handle:
                failed = [r for r, client in routes.items() if await fetch(client, r[1]) != r[1]]
            assert failed == expected.split(), filters
            assert handle.affected == len(failed)


async def test_http_faults_rewrite_messages_and_keep_their_framing():
    async with running_pods(*PODS, app=mirror) as (cluster, pods):
        faults = cluster.faults

        async def post(body=b'{"a": 1}'):
            response = await pods["a"].http.request("POST", "http://b/p?q=1", body=body)
            return f"{response.status} {response.text}"

        with faults.http_replace("pod/b", new_method="PUT", new_path="/n", queries="q=2", body="x"):
            assert await post() == "200 PUT /n?q=2 x"
        with faults.http_patch("pod/b", queries="q=2", headers="X-Tag: t", body='{"b": 2}'):
            assert await post() == '200 POST /p?q=1&q=2 t{"a": 1, "b": 2}'
        with faults.http_replace("pod/b", phase="response", new_code=204):
            assert await post() == "204 "
        with faults.http_delay("pod/b", 1), faults.http_delay("pod/b", 1, phase="response"):
            assert (await post(b"x" * 2_000_000)).count("x") == 2_000_000
            with faults.http_replace("pod/b", body="short"):
                assert await post(b"x" * 2_000_000) == "200 POST /p?q=1 short"
        faults.http_delay("pod/b", 100, for_s=1)
        assert await post(b"") == "200 POST /p?q=1 "


async def test_http_fault_reaches_an_open_connection_and_spares_other_protocols():
    async with running_pods(*PODS) as (cluster, pods):
        web, echo = await pods["a"].connect_tcp("b", 80), await pods["a"].connect_tcp("b", TCP)

        async def status():
            await web.send(b"GET / HTTP/1.1\r\nHost: b\r\n\r\n")
            await anyio.sleep(0.1)
            return int((await web.receive()).split()[1])

        assert await status() == 200
        with cluster.faults.http_replace("pod/b", phase="response", new_code=503):
            assert [await status(), await status()] == [503, 503]
            await echo.send(b"GET key\r\n")
            assert await echo.receive() == b"GET key\r\n"
        assert await status() == 200


async def test_connections_share_a_bandwidth_limit():
    async with running_pods(*PODS, app=mirror) as (cluster, pods):

        async def upload(name):
            await pods[name].http.request("POST", "http://b", body=bytes(400_000), timeout_s=9)

        cluster.faults.bandwidth("pod/b", 400_000, direction="in")
        began_s = anyio.current_time()
        async with anyio.create_task_group() as tasks:
            for name in "ac":
                tasks.start_soon(upload, name)
        assert anyio.current_time() - began_s == pytest.approx(2, abs=0.1)


async def test_lookups_fail_by_pattern_and_time_out_on_an_isolated_node():
    async with running_pods(*PODS) as (cluster, pods):
        with cluster.faults.dns_error("pod/c", "b.default.svc.*"):
            seen = [await fetch(pods[name], host) for name, host in ("cb", "ca", "ab")]
            assert seen == ["gaierror", "a", "b"]
        with cluster.faults.dns_random("pod/c"):
            assert await fetch(pods["c"], "b") == "TimeoutError"
        with cluster.faults.partition("node/node-1"):
            began_s = anyio.current_time()
            with pytest.raises(socket.gaierror, match="name server is unreachable"):
                await pods["c"].connect_tcp("a", TCP)
            assert anyio.current_time() - began_s == pytest.approx(10)
            assert pods["b"].resolve("a")


@pytest.mark.parametrize(
    "kind", ["coroutine", pytest.param("python", marks=[needs_linux, pytest.mark.system])]
)
async def test_file_faults_follow_their_filters_and_release_at_healing(kind):
    async with simulated_world(kind) as world:
        faults = world.cluster.faults
        for filters, expected in [
            ({"methods": "read", "volume": "/data/", "path": "/data/**/*"}, "EIO"),
            ({"methods": "unlink"}, "ok"),
            ({"path": "*.log"}, "ok"),
        ]:
            with faults.io_error(SUBJECT, **filters):
                assert await world.write() == expected, filters
        faults.disk_slow(SUBJECT, 100, for_s=2)
        assert await world.write() == "slow"
        if kind == "python":
            with faults.partition(f"{SUBJECT},pod/peer", for_s=3):
                assert await world.lookup() == "slow"  # The second attempt succeeds.
            with faults.disk_full(SUBJECT):
                assert await world.database() == "database or disk is full"
            with faults.disk_slow(SUBJECT, 0.2):
                assert await world.database() == "slow"
            assert await world.database() == "ok"
