"""The steps of an HTTP request that ``HttpClient`` and its httpx transport share."""

import errno
import re
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Final

import anyio

from kube_actors.net.outbound import HttpConnection, MalformedResponse, unverified_tls
from kube_actors.simulation.network import Stream

Connect = Callable[[str, int], Awaitable[Stream]]

PORTS: Final = {"http": 80, "https": 443}
_TOKEN: Final = re.compile(r"[-!#$%&'*+.^_`|~0-9A-Za-z]+")
AS_HTTPS: Final = (b"kube-actors-scheme", b"https")
"""The header that tells a coroutine pod's server, which has no TLS, that the URL was https."""


def encode_head(method: str, target: str, fields: Iterable[tuple[str, str]]) -> bytes:
    """Encode a request line and headers, without the empty line. Raises ValueError."""
    if not _TOKEN.fullmatch(method):
        raise ValueError(f"{method!r} is not an HTTP method")
    lines = [f"{method.upper()} {target} HTTP/1.1\r\n"]
    for name, value in fields:
        if not _TOKEN.fullmatch(name) or "\n" in value or "\r" in value:
            raise ValueError(f"the header {name!r} has an invalid name, or a line break")
        lines.append(f"{name}: {value}\r\n")
    return "".join(lines).encode()


@contextmanager
def socket_errors(place: str) -> Iterator[None]:
    """Turn the errors of an HTTP exchange into OSErrors that name its destination."""
    try:
        yield
    except (anyio.EndOfStream, anyio.BrokenResourceError, anyio.ClosedResourceError) as error:
        if isinstance(error.__cause__, TimeoutError):
            raise TimeoutError(errno.ETIMEDOUT, f"{place}: no response in time") from None
        raise ConnectionResetError(errno.ECONNRESET, f"{place}: connection reset by peer") from None
    except MalformedResponse as error:
        raise OSError(errno.EPROTO, f"{place}: malformed HTTP response: {error}") from None
    except ConnectionRefusedError as error:
        raise type(error)(error.errno, f"{place}: {error.strerror}") from None


async def start_http(
    stream: Stream, scheme: str, host: str, head: bytes
) -> tuple[HttpConnection, bytes]:
    """Start TLS if the URL and the server call for it; return the connection and the whole head."""
    connection = HttpConnection(stream)
    if scheme == "https" and stream.socket.plaintext:
        head += b"%b: %b\r\n" % AS_HTTPS
    elif scheme == "https":
        await connection.start_tls(unverified_tls(), host)
    return connection, head + b"\r\n"
