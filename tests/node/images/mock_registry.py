"""The content of a mock registry, and a server that answers by a function."""

import threading
from collections.abc import Callable
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import orjson

from kube_actors.node.images import ARCHITECTURE, ImageStore, pull
from tests.node.real.archives import OCI, digest, tar

Response = tuple[int, dict[str, str], bytes]
Handler = Callable[[Any], Response | None]
OWN = {"os": "linux", "architecture": ARCHITECTURE}


class Content(dict[str, bytes]):
    """Blobs and manifests by digest; the last manifest or index added has the tag ``1``."""

    def put(self, kind: str, value: Any) -> dict[str, Any]:
        data = value if isinstance(value, bytes) else orjson.dumps(value)
        self[digest(data)] = self["1"] = data
        return {"mediaType": f"{OCI}.{kind}", "digest": digest(data), "size": len(data)}

    def image(self, text: bytes = b"a", platform: Any = OWN, **members: Any) -> dict[str, Any]:
        """Add an image whose file ``a`` holds ``text``."""
        layer = tar(("a", text))
        config = platform | {"rootfs": {"diff_ids": [digest(layer)]}}
        manifest = {
            "config": self.put("config.v1+json", config),
            "layers": [self.put("layer.v1.tar", layer), *members.pop("more_layers", ())],
        }
        return self.put("manifest.v1+json", manifest | members)

    def index(self, *manifests: Any) -> dict[str, Any]:
        return self.put("index.v1+json", {"manifests": manifests})

    def respond(self, request: Any) -> Response:
        data = self[request.path.rpartition("/")[2]]
        return 200, {"Docker-Content-Digest": digest(data)}, data


class Server(ThreadingHTTPServer):
    """Records each request; a handler that returns None has answered by itself."""

    def __init__(self, handler: Handler) -> None:
        super().__init__(("127.0.0.1", 0), _Request)
        self.handler, self.requests, self.host = handler, [], f"127.0.0.1:{self.server_port}"

    def authorizations(self) -> set[str | None]:
        return {each.headers["authorization"] for each in self.requests}


class _Request(BaseHTTPRequestHandler):
    # Answer a TLS handshake with a status line, by which containerd recognizes plain HTTP.
    default_request_version = "HTTP/1.0"

    def do_GET(self) -> None:
        self.body = self.rfile.read(int(self.headers["content-length"] or 0)).decode()
        self.server.requests.append(self)
        if response := self.server.handler(self):
            status, headers, body = response
            self.send_response_only(status)
            for header in ({"Content-Length": str(len(body))} | headers).items():
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(b"" if self.command == "HEAD" else body)

    do_HEAD = do_POST = do_CONNECT = do_GET  # noqa: N815


def pulled(store: ImageStore, host: str, *logins: str, reference: str = ":1") -> bytes:
    """Pull an image, and return its file ``a``."""
    pull(store, name := f"{host}/app{reference}", logins, threading.Event())
    with closing(store.open(name)) as image:
        return (image.root / "a").read_bytes()
