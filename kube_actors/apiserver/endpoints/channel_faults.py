"""API faults as an actor's ``Client`` sees them, which is as a client from ``connect`` does.

That client turns a broken connection into a 503 or a 504, and repeats some requests as client-go
does (``client/remote/transport.py``). An actor has no connection, so the API server does both.
"""

from typing import NamedTuple

from kube_actors.actor import Blob, StreamWriter
from kube_actors.api import StatusError, errors
from kube_actors.apiserver.faults import INJECTED, ResponseFaults
from kube_actors.client import ApiRequest, LogChunk, ResponseHead, SessionOpened

_SESSIONS = ("exec", "attach", "portforward")
_BROKEN = f"the connection to the API server broke ({INJECTED})"


class Failure(NamedTuple):
    """The error that a fault causes, and the delay before a retry, or 0 for no retry."""

    error: StatusError
    retry_s: int


def rejected(error: StatusError, subresource: str) -> Failure:
    """Return the outcome of a request that got an injected error status."""
    is_retried = (error.code == 429 or error.code >= 500) and subresource != "proxy"
    return Failure(error, error.retry_after_s if is_retried else 0)


def broken(request: ApiRequest, subresource: str, *, in_body: bool) -> Failure:
    """Return the outcome of a request whose connection broke before or in the response's body."""
    # A session is opened by a GET, but it runs a command.
    is_read = request.method == "GET" and subresource not in _SESSIONS
    if subresource == "proxy" and (is_read or in_body):
        return Failure(errors.service_unavailable(_BROKEN), 0)
    if is_read:
        return Failure(errors.service_unavailable(_BROKEN), 0 if in_body else 1)
    return Failure(errors.timeout(_BROKEN), 0)


async def send_with_faults(faults: ResponseFaults, writer: StreamWriter, item: object) -> None:
    """Send one message of a followed log, a proxied response or a session."""

    async def send_chunk(data: bytes) -> None:
        if data:
            await writer.send(LogChunk(Blob(data)))

    if isinstance(item, LogChunk):
        await send_chunk(await faults.body(item.data, send_chunk))
    else:
        await (faults.head() if isinstance(item, ResponseHead | SessionOpened) else faults.body())
        await writer.send(item)
