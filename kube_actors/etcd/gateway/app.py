"""Routes HTTP requests on the client port to the probes and to the JSON gateway.

``Grpc-Timeout`` sets a deadline, and ``Grpc-Metadata-Hasleader: true`` ends a stream when the
member loses its leader. Watch, keep-alive, observe and snapshot stream one ``{"result": ...}`` per
line, and a watch or keep-alive body may hold several requests. An error is ``{"error": TEXT,
"code": GRPC_CODE, "message": TEXT}`` with grpc-gateway's HTTP status. In a stream it is a last line
whose ``error`` has ``grpc_code``, ``http_code``, ``message`` and ``http_status``.
"""

from ipaddress import ip_address
from urllib.parse import parse_qs, urlsplit

from kube_actors.actor import Actor, Address
from kube_actors.etcd.gateway.calls import run_call
from kube_actors.etcd.gateway.probes import Probes
from kube_actors.etcd.gateway.routes import BIDIRECTIONAL, ROUTES
from kube_actors.etcd.gateway.transports import (
    TEXT,
    HttpTransport,
    Receive,
    Scope,
    Send,
    WebSocketTransport,
)
from kube_actors.net.grpc import GrpcServer

_PREFIXES = ("v3", "v3beta")
_NOT_ALLOWED = b"Method Not Allowed\n"


class Gateway:
    """The ASGI application for etcd's HTTP endpoints: the JSON gateway and the health probes.

    JSON requests run the gRPC methods of ``server``. The probes report on the store member at the
    address ``member``. ``secure`` is True if the connections use TLS.
    """

    def __init__(self, server: GrpcServer, actor: Actor, member: Address, *, secure: bool) -> None:
        self._server = server
        self._probes = Probes(actor, member)
        self._secure = secure

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Serve one request or WebSocket."""
        websocket = scope["type"] == "websocket"
        transport = (WebSocketTransport if websocket else HttpTransport)(scope, receive, send)
        verb = "POST" if websocket else scope["method"]
        prefix, _, route = scope["path"].removeprefix("/").partition("/")
        probe = self._probes.routes.get(scope["path"])
        if not _origin_allowed(dict(scope["headers"]), secure=self._secure):
            await transport.respond(403, b"requests from other web origins are not allowed\n", TEXT)
        elif verb == "OPTIONS":
            await transport.respond(200, b"", TEXT)
        elif probe is not None and verb != "GET":
            await transport.respond(405, _NOT_ALLOWED, TEXT, allow=b"GET")
        elif probe is not None:
            query = parse_qs(scope["query_string"].decode("latin-1"), keep_blank_values=True)
            await transport.respond(*await probe(query))
        elif prefix not in _PREFIXES:
            await transport.respond(404, b"404 page not found\n", TEXT)
        elif route not in ROUTES:
            await transport.respond(404, b"Not Found\n", TEXT)
        elif verb != "POST":
            await transport.respond(405, _NOT_ALLOWED, TEXT, allow=b"POST")
        else:
            method = self._server.methods[ROUTES[route]]
            await run_call(self._server, method, transport, bidirectional=route in BIDIRECTIONAL)


def _origin_allowed(headers: dict[bytes, bytes], *, secure: bool) -> bool:
    """Check the ``Origin`` header, so that web pages cannot reach a store on loopback.

    WebSocket libraries send the server's own address as the origin. Without TLS that is accepted
    only for a loopback address, because of DNS rebinding.
    """
    if b"origin" not in headers:
        return True
    try:
        origin = urlsplit(headers[b"origin"].decode("latin-1"))
        if secure and origin.netloc.encode("latin-1") == headers.get(b"host"):
            return True
        return origin.hostname == "localhost" or ip_address(origin.hostname or "").is_loopback
    except ValueError:
        return False
