"""Blocking HTTP connections to a kubeconfig's server: direct or by an HTTP or SOCKS5 proxy."""

import http.client
import io
import socket
import ssl
from base64 import b64encode
from collections.abc import Callable
from contextlib import ExitStack, suppress
from ipaddress import ip_address
from typing import Any, TypeVar
from urllib.parse import SplitResult, unquote, urlsplit

from kube_actors.client.kubeconfig import ClientConfig
from kube_actors.serialization import trusting

T = TypeVar("T")

_PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}


def send_request(
    config: ClientConfig,
    tls: ssl.SSLContext,
    cleanup: ExitStack,
    path: str,
    headers: list[tuple[str, str]],
    body: bytes | None,
    timeout_s: float,
) -> http.client.HTTPResponse:
    """Send one HTTP request to the API server and return the response.

    The request is a POST if ``body`` is given, and otherwise a GET. The connection is registered
    with the exit stack ``cleanup``, which closes it.

    Raises OSError, HTTPException and ValueError.
    """
    server, proxy = urlsplit(config.server), urlsplit(config.proxy)
    first = proxy if config.proxy else server
    stream: Any = cleanup.enter_context(socket.create_connection(_address(first), timeout_s))
    if proxy.scheme == "https":
        secured = trusting(b"").wrap_socket(stream, server_hostname=proxy.hostname)
        stream = cleanup.enter_context(secured)
    target = server.path + path
    if proxy.scheme.startswith("socks"):
        _socks_connect(stream, proxy, server)
    elif config.proxy and server.scheme == "https":
        _http_connect(stream, proxy, server)
    elif config.proxy:
        target, headers = config.server + path, [*headers, *_proxy_authorization(proxy)]
    if server.scheme == "https":
        stream = _TlsStream(stream, tls, config.server_name)
    if body is not None:
        headers = [*headers, ("content-length", str(len(body)))]
    method = "GET" if body is None else "POST"
    return _exchange(stream, method, target, [("host", server.netloc), *headers], body)


def _address(url: SplitResult) -> tuple[str, int]:
    return url.hostname or "", url.port or _PORTS[url.scheme]


def _exchange(
    stream: Any, method: str, target: str, headers: list[tuple[str, str]], body: bytes | None = None
) -> http.client.HTTPResponse:
    lines = [
        f"{method} {target} HTTP/1.1",
        *(f"{name}: {value}" for name, value in headers),
        "",
        "",
    ]
    stream.sendall("\r\n".join(lines).encode() + (body or b""))
    response = http.client.HTTPResponse(stream, method=method)
    response.begin()
    return response


def _proxy_authorization(proxy: SplitResult) -> list[tuple[str, str]]:
    if proxy.username is None:
        return []
    pair = f"{unquote(proxy.username)}:{unquote(proxy.password or '')}"
    return [("proxy-authorization", f"Basic {b64encode(pair.encode()).decode()}")]


def _http_connect(stream: socket.socket, proxy: SplitResult, server: SplitResult) -> None:
    target = server.netloc if server.port else f"{server.netloc}:443"
    headers = [("host", target), *_proxy_authorization(proxy)]
    with _exchange(stream, "CONNECT", target, headers) as response:
        if response.status != 200:
            raise OSError(f"the proxy responded {response.status} {response.reason}")


def _socks_connect(stream: socket.socket, proxy: SplitResult, server: SplitResult) -> None:
    """Open a tunnel (RFC 1928, with the passwords of RFC 1929); the proxy resolves names."""

    def counted(text: str) -> bytes:
        return bytes([len(text.encode())]) + text.encode()

    with stream.makefile("rb") as replies:
        stream.sendall(b"\5\1\0" if proxy.username is None else b"\5\2\0\2")
        method = replies.read(2)
        if method == b"\5\2" and proxy.username is not None:
            user, password = unquote(proxy.username), unquote(proxy.password or "")
            stream.sendall(b"\1" + counted(user) + counted(password))
            if replies.read(2)[1:] != b"\0":
                raise OSError("the SOCKS proxy rejected the user name or password")
        elif method != b"\5\0":
            raise OSError("the proxy is not a SOCKS5 proxy, or needs a password")
        host, port = _address(server)
        try:
            packed = ip_address(host).packed
            address = (b"\1" if len(packed) == 4 else b"\4") + packed
        except ValueError:
            address = b"\3" + counted(host)
        stream.sendall(b"\5\1\0" + address + port.to_bytes(2))
        reply = replies.read(5)
        if len(reply) < 5 or reply[1]:
            raise OSError("the SOCKS proxy could not connect to the server")
        replies.read({1: 3, 4: 15}.get(reply[3], reply[4]) + 2)


class _TlsStream(io.RawIOBase):
    """TLS over any socket. ``wrap_socket`` cannot run inside the TLS of an HTTPS proxy."""

    def __init__(self, below: socket.socket, tls: ssl.SSLContext, server_name: str) -> None:
        self._below, self._incoming, self._outgoing = below, ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = tls.wrap_bio(self._incoming, self._outgoing, server_hostname=server_name)
        self._pump(self._tls.do_handshake)

    def _pump(self, operation: Callable[[], T]) -> T:
        while True:
            try:
                return operation()
            except ssl.SSLWantReadError:
                pass
            finally:
                if self._outgoing.pending:
                    self._below.sendall(self._outgoing.read())
            if data := self._below.recv(1 << 16):
                self._incoming.write(data)
            else:
                self._incoming.write_eof()

    def sendall(self, data: bytes) -> None:
        self._pump(lambda: self._tls.write(data))

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        data = b""
        # HTTP's own framing detects a response that is cut short.
        with suppress(ssl.SSLEOFError, ssl.SSLZeroReturnError):
            data = self._pump(lambda: self._tls.read(len(buffer)))
        buffer[: len(data)] = data
        return len(data)
