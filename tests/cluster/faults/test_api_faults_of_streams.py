"""Logs, proxied responses and sessions under every API fault that affects a response."""

from contextlib import AsyncExitStack, asynccontextmanager

import anyio
import pytest
from attrs import evolve

from kube_actors import Cluster, FaultRule
from kube_actors.api import StatusError
from tests.apiserver.http.loopback import served
from tests.cluster.faults.test_api_faults import client_of
from tests.cluster.programs.harness import pod

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.system]

SERVER = """
import http.server, os

class Counter(http.server.BaseHTTPRequestHandler):
    posts = 0

    def do_GET(self):
        Counter.posts += self.command == "POST"
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"%8d" % self.posts)

    do_POST = do_GET
    log_message = lambda *_: None

print("abcdefg", flush=True)
http.server.HTTPServer((os.environ["POD_IP"], 8080), Counter).serve_forever()
"""
RULES = [
    *map(FaultRule, ("lose-request", "lose-answer", "cut-head", "cut-answer")),
    FaultRule("slow-answer", delay_s=0.2),
]
PODS = "/api/v1/namespaces/default/pods"
CLOSE = "connection: close"
WEBSOCKET = (
    "connection: Upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n"
    "sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\nsec-websocket-protocol: v5.channel.k8s.io"
)
LAST_CHUNK, CLOSE_FRAME = b"0\r\n\r\n", b"\x88\x02\x03\xe8"
# The request, its headers, and the status and the last bytes of a complete response.
STREAMS = [
    (f"GET {PODS}/web/log", CLOSE, 200, LAST_CHUNK),
    (f"GET {PODS}/silent/log", CLOSE, 200, b"content-length: 0\r\nconnection: close\r\n\r\n"),
    (f"GET {PODS}/web/log?follow=true&limitBytes=8", CLOSE, 200, LAST_CHUNK),
    (f"GET {PODS}/web/log?follow=true&limitBytes=8", WEBSOCKET, 101, CLOSE_FRAME),
    (f"POST {PODS}/web:8080/proxy/", f"content-length: 0\r\n{CLOSE}", 200, LAST_CHUNK),
    (f"GET {PODS}/web/exec?command=true&stdout=true", WEBSOCKET, 101, CLOSE_FRAME),
]


@asynccontextmanager
async def streaming_pods():
    """Yield a cluster whose pod ``web`` has a log and an HTTP server, and ``silent`` has no log."""
    probe = {"tcpSocket": {"port": 8080}, "periodSeconds": 1}
    containers = {
        "web": {"command": ["python", "-c", SERVER], "readinessProbe": probe},
        "silent": {"command": ["sleep", "600"]},
    }
    async with Cluster(1, 1, runtime="process") as cluster:
        await cluster.wait_for("serviceaccount/default", "create", timeout_s=120)
        for name, each in containers.items():
            await cluster.client.create(pod(name, container=each, terminationGracePeriodSeconds=0))
        for name in containers:
            await cluster.wait_for(f"pod/{name}", "Ready", timeout_s=120)
        yield cluster


async def count_posts(cluster):
    async with cluster.client.proxy("pod/web:8080", "/") as response:
        return int(await response.read())


async def exchange(port, token, request, headers, end):
    """Return the status, or None without a whole head, and whether the response is complete."""
    received = b""
    with anyio.fail_after(30):
        async with await anyio.connect_tcp("127.0.0.1", port) as socket:
            head = f"{request} HTTP/1.1\r\nhost: a\r\nauthorization: Bearer {token}\r\n{headers}"
            await socket.send(f"{head}\r\n\r\n".encode())
            async for data in socket:
                if (received := received + data).endswith(end):
                    break
    return int(received[9:12]) if b"\r\n\r\n" in received else None, received.endswith(end)


async def test_response_faults_break_or_delay_every_streamed_http_response():
    async with streaming_pods() as cluster, served(cluster.app) as port:
        token = cluster.keys.admin_token
        for request, headers, status, end in STREAMS:
            outcomes = [*[(None, False)] * 3, (status, False), (status, True)]
            for rule, expected in zip(RULES, outcomes, strict=True):
                is_slow, began_s = rule.fault == "slow-answer", anyio.current_time()
                # A slow response starts before its length is known.
                last = LAST_CHUNK if is_slow and headers == CLOSE else end
                with cluster.faults.inject(rule):
                    seen = await exchange(port, token, request, headers, last)
                assert seen == expected, (rule.fault, request, headers)
                assert not is_slow or anyio.current_time() - began_s >= rule.delay_s
        assert await count_posts(cluster) == 4, "only lose-request spares the proxied backend"

        with cluster.faults.inject(FaultRule("cut-answer")):
            request = f"GET {PODS}/silent/log?follow=true"
            assert await exchange(port, token, request, CLOSE, LAST_CHUNK) == (200, False)


async def read_stream(client, stream):
    """Return how many of a stream's 8 bytes arrived, and the status code if it failed."""
    seen = b""
    try:
        async with AsyncExitStack() as stack:
            if stream == "exec":
                return len((await client.pod("web").exec(["echo", "abcdefg"])).stdout), None
            if stream == "proxy":
                opening = client.proxy("pod/web:8080", "/", method="POST")
            else:
                opening = client.pod("web").follow_logs()
            async for chunk in await stack.enter_async_context(opening):
                if len(seen := seen + chunk) == 8:
                    break
            return len(seen), None
    except StatusError as error:
        return len(seen), error.code


@pytest.mark.parametrize("way", ["connect", "acting_as"])
async def test_response_faults_of_streams_are_the_same_over_http_and_in_process(way, tmp_path):
    outcomes = {
        "log": [*[(8, None)] * 3, (4, 503), (8, None)],
        "proxy": [*[(0, 504)] * 3, (4, 503), (8, None)],
    }
    if way == "acting_as":
        outcomes["exec"] = [*[(0, 504)] * 4, (8, None)]
    async with streaming_pods() as cluster, client_of(cluster, way, tmp_path) as client:
        for stream, expected in outcomes.items():
            seen = []
            for rule in RULES:
                with cluster.faults.inject(evolve(rule, times=1)) as fault:
                    seen.append(await read_stream(client, stream))
                assert fault.affected == 1
            assert seen == expected, stream
        assert await count_posts(cluster) == 4
