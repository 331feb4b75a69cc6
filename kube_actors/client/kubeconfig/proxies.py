"""HTTPS_PROXY, HTTP_PROXY and NO_PROXY as Go's ``net/http`` reads them."""

from collections.abc import Mapping
from contextlib import suppress
from ipaddress import ip_address, ip_network
from urllib.parse import SplitResult, urlsplit

from kube_actors.client.kubeconfig.files import BadKubeconfig

_SCHEMES = ("http", "https", "socks5", "socks5h")


def proxy_from_environment(server: SplitResult, environ: Mapping[str, str]) -> str:
    """Return the URL of the proxy for a server, "" for none. Raises BadKubeconfig.

    Upper-case names win, ALL_PROXY is not read, and loopback addresses are never proxied.
    """
    name = f"{server.scheme.upper()}_PROXY"
    proxy = environ.get(name) or environ.get(name.lower())
    host, port = server.hostname or "", server.port or (443 if server.scheme == "https" else 80)
    exempt = (environ.get("NO_PROXY") or environ.get("no_proxy") or "").lower().split(",")
    exempt += ["127.0.0.0/8", "::1"]
    if not proxy or host == "localhost" or any(_matches(e.strip(), host, port) for e in exempt):
        return ""
    with suppress(ValueError):
        url = urlsplit(proxy if "://" in proxy else f"http://{proxy}")
        if url.scheme in _SCHEMES and url.hostname and url.port != 0:
            return url.geturl()
    raise BadKubeconfig(f"${name} is not an http, https or socks5 URL: correct it or set NO_PROXY")


def without_password(url: str) -> str:
    """Return a proxy's URL without its user name and password, for use in messages."""
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"


def _matches(entry: str, host: str, port: int) -> bool:
    if entry == "*":
        return True
    name, colon, only_port = entry.rpartition(":")
    if colon and (name.endswith("]") or ":" not in name):
        if only_port not in ("", str(port)):
            return False
        entry = name.strip("[]")
    try:
        address = ip_address(host)
    except ValueError:
        # "example.com" covers that host and those below it; ".example.com" only those below.
        domain = entry[1:] if entry.startswith("*.") else entry
        return bool(domain) and (host == domain or host.endswith(f".{domain.removeprefix('.')}"))
    try:
        return address in ip_network(entry, strict=False)
    except ValueError:
        return False
