"""An HTTP proxy through which an operator's process reaches mock servers and its managed pods.

The proxy connects to nothing outside the cluster. Unless the server is a real pod, the proxy
terminates TLS, with a certificate from the cluster's authority.
"""

import socket
import ssl
from contextlib import AsyncExitStack, suppress
from functools import partial
from random import Random
from urllib.parse import urlsplit

import anyio
from anyio.abc import AnyByteStream, ByteStream
from anyio.streams.buffered import BufferedByteReceiveStream
from anyio.streams.stapled import StapledByteStream
from anyio.streams.tls import TLSStream

from kube_actors.apiserver.auth import YEAR_S, issue_server
from kube_actors.operators.runners.network import API_NAMES
from kube_actors.operators.runners.protocol import Stage
from kube_actors.operators.runners.servers import STREAM_ERRORS, splice
from kube_actors.serialization import write_private

TLS_HANDSHAKE = b"\x16"
_HEAD_MAX = 1 << 16
_ONLY_STAND_INS = "Kube-Actors-Only: stand-ins"
"""The header that asks the proxy for mocked servers only; the client dials other hosts itself."""
_NO_SERVER = b"HTTP/1.1 502 Bad Gateway\r\nconnection: close\r\n\r\n"
_MALFORMED = (ValueError, anyio.IncompleteRead, anyio.DelimiterNotFound, anyio.EndOfStream)


def proxy_environment(stage: Stage, port: int) -> dict[str, str]:
    """Return the variables that make a process use and trust the proxy on a loopback port."""
    authority = stage.directory / "proxy-ca.crt"
    authority.write_bytes(stage.cluster.keys.authority.certificate_pem)
    url = f"http://127.0.0.1:{port}"
    direct = ",".join(("127.0.0.1", "localhost", *sorted(API_NAMES)))
    env = {"HTTP_PROXY": url, "HTTPS_PROXY": url, "NO_PROXY": direct}
    trust = ("SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS")
    return (
        env
        | {name.lower(): value for name, value in env.items()}
        | dict.fromkeys(trust, str(authority))
        | {"KUBE_ACTORS_PROXY_PORT": str(port)}  # For ``tunnel_init.py``.
        | ({"KUBE_ACTORS_PROXY_HEADER": _ONLY_STAND_INS} if stage.real_network else {})
    )


async def serve_proxy(stage: Stage, client: ByteStream) -> None:
    """Serve one connection to the HTTP proxy: a CONNECT tunnel, or a single plain request."""
    with suppress(*STREAM_ERRORS, *_MALFORMED):
        async with AsyncExitStack() as stack:
            await _serve(stage, client, stack)


async def _serve(stage: Stage, client: ByteStream, stack: AsyncExitStack) -> None:
    assert stage.servers
    servers, reader = stage.servers, BufferedByteReceiveStream(client)
    head = await reader.receive_until(b"\r\n\r\n", _HEAD_MAX)
    request_line, *headers = head.decode("latin-1").split("\r\n")
    method, target, version = request_line.split(" ")
    url = urlsplit(f"//{target}" if method == "CONNECT" else target)
    host = url.hostname or ""
    port = url.port or 80
    handler, pod, is_in_cluster = servers.find(host, port), None, False
    if servers.dial_real and not servers.stand_ins.serves(host, port):
        if _ONLY_STAND_INS in headers:
            await client.send(_NO_SERVER)
            return
        try:
            pod = await stack.enter_async_context(await servers.dial_real(host, port))
        except OSError as error:
            is_in_cluster = not isinstance(error, socket.gaierror)
    if pod:
        handler = partial(splice, pod)
    if handler is None or is_in_cluster:
        if not is_in_cluster:
            stage.refused(f"{host}:{port}")
        await client.send(_NO_SERVER)
        return
    if method == "CONNECT":
        await client.send(b"HTTP/1.1 200 OK\r\n\r\n")
        first_bytes = b"" if pod else await reader.receive()
    else:
        # The client's next request on this connection could be for another server.
        forwarded = (line for line in headers if not line.lower().startswith("connection:"))
        request_line = f"{method} {url._replace(scheme='', netloc='').geturl() or '/'} {version}"
        first_bytes = "\r\n".join((request_line, *forwarded, "Connection: close", "", "")).encode(
            "latin-1"
        )
    replayed = BufferedByteReceiveStream(reader)
    replayed.feed_data(first_bytes)
    stream: AnyByteStream = StapledByteStream(client, replayed)
    if first_bytes.startswith(TLS_HANDSHAKE):
        stream = await TLSStream.wrap(
            stream, server_side=True, ssl_context=_tls(stage, host), standard_compatible=False
        )
    await handler(stream)


def _tls(stage: Stage, host: str) -> ssl.SSLContext:
    """Return a server context with a new certificate for ``host`` from the cluster's authority."""
    pair = issue_server(
        stage.cluster.keys.authority,
        "stand-in",
        [host],
        now_s=30 * YEAR_S,
        valid_s=100 * YEAR_S,
        entropy=Random(f"{stage.token}/{host}").randbytes,
    )
    path = stage.directory / "proxy.pem"
    write_private(path, pair.certificate_pem + pair.key_pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(path)
    return context
