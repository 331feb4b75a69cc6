"""Clients of exec and attach that send their input and disconnect without waiting for a result."""

import socket
from collections.abc import Sequence
from urllib.parse import urlencode, urlsplit

from kube_actors.apiserver.auth.pki import client_context
from kube_actors.client.streaming import spdy
from tests.clients.test_websockets import opened
from tests.node.real.site import PATIENCE_S, Site

WAYS = ("websocket-close", "websocket-drop", "spdy-drop")
_PROTOCOL, _PIECE_BYTES = "v4.channel.k8s.io", 32_000


def send_and_leave(
    site: Site, way: str, pod: str, data: bytes, command: Sequence[str] = (), *, tty: bool = False
) -> None:
    """Run a command, or attach if there is none; ``way`` is one of ``WAYS``."""
    query = urlencode({"stdin": 1, "stdout": 1, "tty": int(tty), "command": command}, doseq=True)
    path = f"namespaces/{site.namespace}/pods/{pod}/{'exec' if command else 'attach'}?{query}"
    pieces = [data[at : at + _PIECE_BYTES] for at in range(0, len(data), _PIECE_BYTES)]
    if way == "spdy-drop":
        _over_spdy(site, path, pieces, ["error", "stdin", "stdout", *["resize"] * tty])
        return
    with opened(site.cluster, path, subprotocols=[_PROTOCOL]) as client:
        client.recv()
        for piece in pieces:
            client.send_binary(b"\0" + piece)
        if way == "websocket-close":
            client.close(timeout=PATIENCE_S)


def _over_spdy(site: Site, path: str, pieces: list[bytes], roles: list[str]) -> None:
    keys, url, framer = site.cluster.cluster.keys, urlsplit(site.cluster.cluster.url), spdy.Framer()
    context = client_context(keys.authority.certificate_pem, keys.admin)
    plain = socket.create_connection((url.hostname, url.port), PATIENCE_S)
    with context.wrap_socket(plain, server_hostname=url.hostname) as client:
        client.sendall(
            f"POST /api/v1/{path} HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\n"
            f"Upgrade: SPDY/3.1\r\nX-Stream-Protocol-Version: {_PROTOCOL}\r\n\r\n".encode()
        )
        assert b" 101 " in client.recv(4096)
        for index, role in enumerate(roles):
            client.sendall(framer.open(2 * index + 1, {"streamtype": role}))
            # A socket that is closed with an unread reply discards what it has not sent yet.
            assert [*framer.feed(client.recv(4096))] == [spdy.Accepted(2 * index + 1)]
        for piece in pieces:
            client.sendall(spdy.data_frame(3, piece))
