"""Ordinary clients and servers run on simulated sockets."""

import http.server
import socket
import threading
import time
from typing import Any

import anyio
import httpx
import pytest
from anyio.abc import SocketAttribute
from anyio.to_thread import run_sync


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
