"""Ordinary clients and servers run on simulated sockets."""

import errno
import http.server
import socket
import threading
import time
from tempfile import TemporaryDirectory
from typing import Any

import anyio
import httpx
import pytest
from anyio.abc import SocketAttribute
from anyio.to_thread import run_sync

import kube_actors
from kube_actors.simulation.determinism import Nondeterminism
from tests.cluster.programs.harness import pod, running_pods


def test_tcp_delivers_a_payload_larger_than_its_buffers(run: Any) -> None:
    payload = bytes(range(256)) * 8000

    async def send(stream: Any) -> None:
        async with stream:
            await stream.send(payload)

    async def main() -> bytes:
        listener = await anyio.create_tcp_listener(local_host="127.0.0.1")
        async with listener, anyio.create_task_group() as tasks:
            tasks.start_soon(listener.serve, send)
            port = listener.extra(SocketAttribute.local_port)
            async with await anyio.connect_tcp("localhost", port) as stream:
                await anyio.sleep(60)
                received = b"".join([chunk async for chunk in stream])
            tasks.cancel_scope.cancel()
        return received

    assert run(main) == payload


def test_udp_delivers_datagrams_on_localhost(run: Any) -> None:
    async def main() -> bytes:
        async with await anyio.create_udp_socket(socket.AF_INET, local_host="127.0.0.1") as udp:
            await udp.sendto(b"ping", *udp.extra(SocketAttribute.local_address))
            return (await udp.receive())[0]

    assert run(main) == b"ping"


class Slow(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        time.sleep(30)
        self.send_response(204)
        self.end_headers()


def test_blocking_clients_and_servers_run_in_threads(run: Any) -> None:
    async def main() -> str:
        with (
            http.server.ThreadingHTTPServer(("127.0.0.1", 0), Slow) as server,
            httpx.Client(trust_env=False, verify=False, timeout=60) as client,
        ):
            threading.Thread(target=server.serve_forever).start()
            url = f"http://localhost:{server.server_port}"
            with pytest.raises(httpx.ReadTimeout):
                await run_sync(lambda: client.get(url, timeout=5))
            response = await run_sync(client.get, url)
            server.shutdown()
        return response.headers["Date"]

    assert run(main, check=True) == "Thu, 01 Jan 2026 00:00:35 GMT"


@pytest.mark.skipif(not hasattr(socket, "AF_UNIX"), reason="needs Unix sockets")
def test_a_unix_socket_reaches_the_runs_servers_and_no_real_one(run: Any) -> None:
    async def main() -> bytes:
        with pytest.raises(Nondeterminism, match="real is not in the simulated world"):
            await anyio.connect_unix(f"{top}/real")
        async with (
            await anyio.create_unix_listener(f"{top}/own") as listener,
            await anyio.connect_unix(f"{top}/own") as client,
            await listener.accept() as server,
            anyio.create_task_group() as tasks,
        ):
            tasks.start_soon(client.send, b"ping")
            return await server.receive()

    with TemporaryDirectory(dir="/tmp") as top, socket.socket(socket.AF_UNIX) as real:
        real.bind(f"{top}/real")
        real.listen()
        assert run(main) == b"ping"


@pytest.mark.system
def test_sockets_of_pods_follow_their_nodes_families_and_faults() -> None:
    sockets: dict[str, Any] = {}

    async def server(_: Any) -> None:
        sockets["unix"] = socket.create_server(f"{top}/s", family=socket.AF_UNIX)
        sockets["tcp"] = socket.create_server(("::", 80), family=socket.AF_INET6)
        sockets["tcp"].setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option in socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL:
            sockets["tcp"].setsockopt(socket.IPPROTO_TCP, option, 1)
        await anyio.sleep_forever()

    async def client(container: Any) -> None:
        await anyio.sleep(1)
        sockets[container.pod] = socket.socket(socket.AF_UNIX).connect_ex(f"{top}/s")
        await anyio.sleep_forever()

    async def main() -> None:
        pods = pod("a", image="s"), pod("near", image="c"), pod("far", 2, image="c")
        images = {"s": server, "c": client}
        async with running_pods(*pods, pod("b"), images=images, ip_family="dual") as (cluster, of):
            assert (sockets["near"], sockets["far"]) == (0, errno.ECONNREFUSED)
            ipv4, ipv6 = (await cluster.client.get("pods", "a"))["status"]["podIPs"]
            with pytest.raises(OSError, match="attempts failed"):
                await anyio.connect_tcp(ipv4["ip"], 80)
            async with await of["b"].connect_tcp(ipv6["ip"], 80):
                accepted = sockets["tcp"].accept()[0]
                cluster.faults.partition("pod/default/a")
                await anyio.sleep(15)
                assert accepted.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == errno.ETIMEDOUT

    with TemporaryDirectory(dir="/tmp") as top:
        kube_actors.run(main, virtual_time=True)
