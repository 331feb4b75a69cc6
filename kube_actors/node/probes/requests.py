"""The request of an ``httpGet`` probe or hook, byte for byte as the kubelet sends it. Pure.

The rules are those of Kubernetes' ``pkg/probe/http/request.go`` and of Go's ``net/url`` and
``net/http`` beneath it.
"""

import re
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote, unquote_to_bytes, urljoin, urlsplit

from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.api import with_port

_CONTROL = re.compile(r"[\x00-\x1f\x7f]")
_BAD_ESCAPE = re.compile(r"%(?![0-9A-Fa-f]{2})")
_AUTHORITY = re.compile(r"^(?:[A-Za-z][A-Za-z0-9+.-]*://|//(?!/))[^/]*")
_ESCAPED_PATH = re.compile(r"[A-Za-z0-9\-_.~/!$&'()*+,;=:@\[\]%]*")
_BLANKS = " \t"
_PATH_SAFE = "$&+,/:;=@"
_NOT_FORWARDED = ("Host", "User-Agent", "Content-Length", "Transfer-Encoding", "Trailer")


@frozen
class Request:
    """A probe's or hook's GET request; ``headers`` are its custom ones, with canonical names."""

    scheme: str
    authority: str
    target: str
    headers: tuple[tuple[str, str], ...]
    user_agent: str
    referer: str = ""

    @property
    def url(self) -> str:
        """The URL as error messages show it."""
        return f"{self.scheme}://{self.authority}{self.target}"

    def without(self, name: str) -> "Request":
        """Return a copy of the request without the custom headers of this name."""
        return evolve(self, headers=tuple(each for each in self.headers if each[0] != name))

    def redirected(self, location: str) -> "Request":
        """Return the request that follows a redirect. Raises ValueError for a bad ``location``."""
        url = urlsplit(urljoin(self.url, location))
        # A custom Host header is kept only for relative redirects.
        kept = self.without("Host") if urlsplit(location).scheme else self
        return evolve(
            kept,
            scheme=url.scheme,
            authority=url.netloc.rpartition("@")[2],
            target=_escaped(url.path) + (f"?{url.query}" if url.query else ""),
            referer="" if (self.scheme, url.scheme) == ("https", "http") else self.url,
        )

    def encode(self) -> bytes:
        """Serialize the request. Raises ValueError for a header value that cannot be sent."""
        first: dict[str, str] = {}
        for name, value in self.headers:
            if _CONTROL.search(value.replace("\t", " ")):
                raise ValueError(f'net/http: invalid header field value for "{name}"')
            first.setdefault(name, value)
        lines = [("Host", first.get("Host") or self.authority)]
        if user_agent := first.get("User-Agent", self.user_agent):
            lines.append(("User-Agent", user_agent))
        others = [each for each in self.headers if each[0] not in _NOT_FORWARDED]
        if "Accept" not in first:
            others.append(("Accept", "*/*"))
        elif not first["Accept"]:
            others = [each for each in others if each[0] != "Accept"]
        if self.referer and "Referer" not in first:
            others.append(("Referer", self.referer))
        lines += sorted(others, key=lambda each: each[0])
        if first.get("Connection", "").lower() != "close":
            lines.append(("Connection", "close"))
        head = "".join(f"{name}: {value.strip(_BLANKS)}\r\n" for name, value in lines)
        return f"GET {self.target} HTTP/1.1\r\n{head}\r\n".encode()


def request_for(action: Mapping[str, Any], host: str, port: int, purpose: str) -> Request:
    """Build the request of an ``HTTPGetAction``; ``purpose`` is "probe" or "lifecycle"."""
    headers = tuple(
        ("-".join(map(str.capitalize, each["name"].split("-"))), each.get("value", ""))
        for each in action.get("httpHeaders") or ()
    )
    scheme, target = (action.get("scheme") or "HTTP").lower(), target_of(action.get("path") or "")
    return Request(scheme, with_port(host, port), target, headers, f"kube-{purpose}/1.37")


def target_of(path: str) -> str:
    """Convert an ``httpGet`` probe's ``path`` field to the target of the HTTP request line.

    The field is parsed as a URL reference, and its query is sent as written. If it cannot be
    parsed, the whole value is treated as a path and is escaped.
    """
    reference, _, fragment = path.partition("#")
    location, mark, query = reference.partition("?")
    if _CONTROL.search(reference) or _BAD_ESCAPE.search(f"{location}#{fragment}"):
        return _escaped(quote(path, _PATH_SAFE))
    return _escaped(_AUTHORITY.sub("", location)) + mark + query


def _escaped(path: str) -> str:
    if not _ESCAPED_PATH.fullmatch(path):
        path = quote(unquote_to_bytes(path), _PATH_SAFE)
    return path if path.startswith("/") else f"/{path}"
