"""Small servers on loopback, in threads: an API server that follows a script, and a proxy."""

import json
import select
import socket
import socketserver
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any

Response = tuple[int, dict[str, str], Any]
"""A status (0 drops the connection), headers and a body: bytes, an object, or a list of events."""


@contextmanager
def _serving(handler: type[socketserver.BaseRequestHandler]) -> Iterator[int]:
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), handler) as server:
        server.daemon_threads = True
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()
            thread.join()


@contextmanager
def scripted(directory: Path, *responses: Response) -> Iterator[tuple[Path, list[str]]]:
    """Yield a kubeconfig for a server below ``/prefix``, and the requests that it has had."""
    script, seen = list(responses), list[str]()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.rfile.read(int(self.headers.get("content-length", 0)))
            seen.append(f"{self.command} {self.path}")
            status, headers, body = script.pop(0) if script else (404, {}, b"")
            if isinstance(body, list):
                body = b"".join(json.dumps(each).encode() + b"\n" for each in body)
            if status:
                self.send_response_only(status)
                for name, value in headers.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body if isinstance(body, bytes) else json.dumps(body).encode())

        do_POST = do_GET  # noqa: N815

    with _serving(Handler) as port:
        cluster = {"server": f"http://127.0.0.1:{port}/prefix/"}
        config = {
            "current-context": "a",
            "contexts": [{"name": "a", "context": {"cluster": "a", "namespace": "shop"}}],
            "clusters": [{"name": "a", "cluster": cluster}],
        }
        (directory / "config").write_text(json.dumps(config))
        yield directory / "config", seen


@contextmanager
def proxy(port: int, tls: ssl.SSLContext | None = None) -> Iterator[tuple[int, list[bytes]]]:
    """Yield a CONNECT and SOCKS5 proxy's port and greetings; every tunnel leads to ``port``."""
    seen: list[bytes] = []

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            near = tls.wrap_socket(self.request, server_side=True) if tls else self.request
            with suppress(OSError), near, socket.create_connection(("127.0.0.1", port)) as far:
                greeting = near.recv(1 << 16)
                if greeting.startswith(b"CONNECT"):
                    near.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
                else:
                    for reply in (b"\5\2", b"\1\0"):
                        near.sendall(reply)
                        greeting += near.recv(1 << 16)
                    near.sendall(b"\5\0\0\1" + bytes(6))
                seen.append(greeting)
                while True:
                    source = select.select([near, far], [], [])[0][0]
                    if not (data := source.recv(1 << 16)):
                        return
                    (far if source is near else near).sendall(data)

    with _serving(Handler) as own:
        yield own, seen
