"""Probes and hooks that connect: TCP, HTTP and HTTPS.

Rules and words are the kubelet's (``pkg/probe/http``): no certificate is verified, redirects are
followed while they stay on the host, and a hook is content with any answer.
"""

import re
import ssl
from collections.abc import Mapping
from functools import cache
from typing import Any
from urllib.parse import SplitResult, quote, urljoin, urlsplit

import anyio
import h11
from anyio.abc import ByteStream
from anyio.streams.tls import TLSStream
from attrs import field, frozen

from kube_actors.api import with_port
from kube_actors.network import connect_tcp, reason_of

BODY_BYTES_MAX = 10240
REQUESTS_MAX = 10
_REDIRECTS = (301, 302, 303, 307, 308)
_PORTS = {"http": 80, "https": 443}
_URL_SAFE = "/?:@!$&'()*+,;=%[]"
_FRAMING = re.compile("connection|content-length|transfer-encoding", re.IGNORECASE)

Headers = list[tuple[str, str]]


class ProbeFailed(Exception):
    """The container is not well; the text says how that showed."""


@frozen
class _Answer:
    """``body`` is read of a redirect only."""

    status: int
    location: str
    body: bytes = field(repr=False)


async def dial(host: str, port: int) -> ByteStream:
    """Connect; raises ProbeFailed."""
    try:
        return await connect_tcp(host, port)
    except OSError as error:
        raise ProbeFailed(
            f"dial tcp {with_port(host, port)}: connect: {reason_of(error)}"
        ) from None


async def http_get(host: str, port: int, action: Mapping[str, Any], *, hook: bool) -> str:
    """Carry out an ``HTTPGetAction``; return what to warn of. Raises ProbeFailed."""
    scheme, path = (action.get("scheme") or "HTTP").lower(), action.get("path") or ""
    url = f"{scheme}://{with_port(host, port)}/{path.removeprefix('/')}"
    given = [(each["name"], each.get("value", "")) for each in action.get("httpHeaders") or ()]
    agent = f"kube-{'lifecycle' if hook else 'probe'}/1.36"
    for _ in range(REQUESTS_MAX):
        try:
            there = urlsplit(url)
            answer = await _get(there, _headers(there, given, agent))
            url = urljoin(url, answer.location)
            stays = urlsplit(url).hostname == there.hostname
        except (ProbeFailed, ValueError, h11.ProtocolError) as error:
            raise ProbeFailed(f'Get "{url}": {error}') from None
        if not (answer.status in _REDIRECTS and answer.location and stays):
            return "" if hook else _judged(answer)
    raise ProbeFailed(f'Get "{url}": stopped after {REQUESTS_MAX} redirects')


def _judged(answer: _Answer) -> str:
    if not 200 <= answer.status < 400:
        raise ProbeFailed(f"HTTP probe failed with statuscode: {answer.status}")
    if answer.status < 300:
        return ""
    return f"Probe terminated redirects, Response body: {answer.body.decode(errors='replace')}"


def _headers(url: SplitResult, given: Headers, agent: str) -> Headers:
    """What is given goes in place of the usual; given without a value, that is left out."""
    usual = {"Host": url.netloc, "User-Agent": agent, "Accept": "*/*"}
    own = [(name, value.strip()) for name, value in given if not _FRAMING.fullmatch(name)]
    named = {name.lower() for name, value in own if value or name.lower() != "host"}
    headers = [(name, value) for name, value in usual.items() if name.lower() not in named]
    headers += [(name, value) for name, value in own if value or name.title() not in usual]
    return [*headers, ("Connection", "close")]


async def _get(url: SplitResult, headers: Headers) -> _Answer:
    if url.scheme not in _PORTS:
        raise ProbeFailed(f'unsupported protocol scheme "{url.scheme}"')
    target = quote((url.path or "/") + (f"?{url.query}" if url.query else ""), _URL_SAFE)
    talk = h11.Connection(h11.CLIENT)
    encoded = [(name.encode(), value.encode()) for name, value in headers]
    request = talk.send(h11.Request(method="GET", target=target, headers=encoded))
    async with await dial(url.hostname or "", url.port or _PORTS[url.scheme]) as plain:
        stream = plain
        try:
            if url.scheme == "https":
                stream = await TLSStream.wrap(
                    plain, server_side=False, ssl_context=_unverified(), standard_compatible=False
                )
            await stream.send(request)
            return await _read(talk, stream)
        except OSError as error:
            raise ProbeFailed(reason_of(error)) from None
        except (anyio.EndOfStream, anyio.BrokenResourceError):
            raise ProbeFailed("EOF") from None


async def _read(talk: h11.Connection, stream: ByteStream) -> _Answer:
    status, location, body = 0, b"", b""
    while not status or (300 <= status < 400 and len(body) < BODY_BYTES_MAX):
        event = talk.next_event()
        if event is h11.NEED_DATA:
            data = await anext(stream, b"")
            if not (data or status):
                raise anyio.EndOfStream
            talk.receive_data(data)
        elif isinstance(event, h11.Response):
            status, location = event.status_code, dict(event.headers).get(b"location", b"")
        elif isinstance(event, h11.Data):
            body += event.data
        elif not isinstance(event, h11.InformationalResponse):
            break
    return _Answer(status, location.decode(errors="replace"), body[:BODY_BYTES_MAX])


@cache
def _unverified() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context
