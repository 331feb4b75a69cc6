"""One HTTP GET of the load, on a connection of its own."""

import re
import ssl
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import Final

import anyio
from anyio.abc import ByteStream
from anyio.streams.tls import TLSStream

from kube_actors.chaos.plan import Page

NOT_HTTP: Final = "got no HTTP response"
_NO_BODY: Final = (204, 304)
_HEAD_BYTES_MAX: Final = 1 << 16


async def get(
    stream: ByteStream,
    *,
    host: str,
    page: Page,
    accepts: Callable[[int], bool],
    uses_tls: bool = False,
) -> str:
    """Get a page, and return why that failed, or "". ``accepts`` judges the response's status."""
    headers = {"host": ("Host", host)} | {pair[0].lower(): pair for pair in page.headers}
    headers["connection"] = ("Connection", "close")
    lines = [f"GET {page.path} HTTP/1.1", *map(": ".join, headers.values()), "", ""]
    try:
        if uses_tls:
            stream = await TLSStream.wrap(
                stream, hostname=host, ssl_context=_any_certificate(), standard_compatible=False
            )
        await stream.send("\r\n".join(lines).encode())
        return await _response(stream, accepts)
    except ssl.SSLError:
        return "got a TLS error"


@cache
def _any_certificate() -> ssl.SSLContext:
    """Like a kubelet's probe, the load does not verify the pod's certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


async def _response(stream: ByteStream, accepts: Callable[[int], bool]) -> str:
    head = b""
    while len(head) < len(b"HTTP/1.1 200"):
        head += await stream.receive()
    if (found := re.match(rb"HTTP/1\.[01] (\d{3})", head)) is None:
        return NOT_HTTP
    status = int(found[1])
    if not accepts(status):
        return f"got status {status}"
    return "" if status in _NO_BODY else await _rest(stream, head)


async def _rest(stream: ByteStream, received: bytes) -> str:
    """Wait for a body whose length the head states. Any other may be a stream that never ends."""
    with suppress(anyio.EndOfStream):
        while not re.search(rb"\n\r?\n", received) and len(received) < _HEAD_BYTES_MAX:
            received += await stream.receive()
    head, _, body = received.partition(b"\r\n\r\n")
    length = re.search(rb"(?im)^content-length: *(\d{1,18})\r?$", head)
    left = int(length[1]) - len(body) if length and head != received else 0
    with suppress(anyio.EndOfStream):
        while left > 0:
            left -= len(await stream.receive())
    return "got an incomplete response" if left > 0 else ""
