"""One blocking HTTP request to a registry or token service, directly or through a proxy.

Redirects and authentication are left to the caller, who decides what each host may see.
"""

import os
import ssl
from base64 import b64encode
from collections.abc import Mapping
from functools import cached_property
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from ipaddress import ip_address
from urllib.parse import SplitResult, unquote, urlsplit

from kube_actors.node.images.errors import BadImage

_SILENCE_S = 30.0


class Unreachable(BadImage):
    """No HTTP response was received; ``__cause__`` holds the reason."""


def is_loopback(url: SplitResult) -> bool:
    """Return whether a URL names this machine."""
    try:
        return ip_address(url.hostname or "").is_loopback
    except ValueError:
        return url.hostname == "localhost"


def basic(login: str) -> str:
    """Return the value of an Authorization header for ``user:password``."""
    return f"Basic {b64encode(login.encode()).decode()}"


class Transport:
    """An HTTP client that opens a new connection for each request."""

    @cached_property
    def _verifying(self) -> ssl.SSLContext:
        return ssl.create_default_context()

    def send(
        self, method: str, url: SplitResult, headers: Mapping[str, str], body: bytes | None = None
    ) -> HTTPResponse:
        """Send a request and return its response, for the caller to close. Raises BadImage."""
        if url.scheme not in ("http", "https") or not url.hostname:
            raise BadImage(
                f"the registry refers to {url.scheme}://{url.hostname or ''}, which is not an HTTP "
                "or HTTPS URL; check the registry's configuration"
            )
        host, proxy = _address(url), _proxy_for(url)
        target = (url.path or "/") + (f"?{url.query}" if url.query else "")
        sent = {"User-Agent": "kube-actors", "Connection": "close", **headers}
        connection = self._connection(url, _address(proxy) if proxy else host)
        if proxy:
            login = f"{unquote(proxy.username or '')}:{unquote(proxy.password or '')}"
            for_proxy = {"Proxy-Authorization": basic(login)} if proxy.username else {}
            if url.scheme == "https":
                connection.set_tunnel(url.hostname, url.port or 443, for_proxy)
            else:
                target, sent = f"http://{host}{target}", sent | for_proxy
        try:
            connection.request(method, target, body, sent)
            socket, response = connection.sock, connection.getresponse()
        except (OSError, HTTPException) as error:
            connection.close()
            through = f" through the proxy http://{_address(proxy)}" if proxy else ""
            problem = f"cannot reach {url.scheme}://{host}{through}: {error}"
            if isinstance(error, ssl.SSLCertVerificationError):
                problem += "; if the registry has a private CA, name its file in SSL_CERT_FILE"
            raise Unreachable(problem) from error
        # The descriptor stays open until the response is closed too.
        socket.close()
        return response

    def _connection(self, url: SplitResult, address: str) -> HTTPConnection:
        if url.scheme == "http":
            return HTTPConnection(address, timeout=_SILENCE_S)
        if not is_loopback(url):
            return HTTPSConnection(address, timeout=_SILENCE_S, context=self._verifying)
        # Skip verification, as containerd does: a loopback registry may even use plain HTTP.
        unverified = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        unverified.check_hostname, unverified.verify_mode = False, ssl.CERT_NONE
        return HTTPSConnection(address, timeout=_SILENCE_S, context=unverified)


def _address(url: SplitResult) -> str:
    """Return ``host[:port]``, without user and password."""
    return url.netloc.rpartition("@")[2]


def _proxy_for(url: SplitResult) -> SplitResult | None:
    # Imported here, so that starting a cluster does not pay for it.
    from kube_actors.client.kubeconfig import BadKubeconfig, proxy_from_environment

    try:
        found = proxy_from_environment(url, os.environ)
    except BadKubeconfig as error:
        raise BadImage(str(error)) from None
    if not found:
        return None
    proxy = urlsplit(found)
    if proxy.scheme != "http":
        raise BadImage(
            f"images cannot be pulled through {proxy.scheme}://{_address(proxy)}: "
            f"use an http:// proxy, or add {url.hostname} to NO_PROXY"
        )
    return proxy if proxy.port else proxy._replace(netloc=f"{proxy.netloc}:80")
