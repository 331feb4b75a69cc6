"""Clock skew fault: treat a request as if the server's clock were ahead of the client's."""

import re
from contextlib import suppress
from datetime import datetime, timedelta

import attrs

from kube_actors.apiserver.auth import authenticate
from kube_actors.apiserver.request import Request
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.target import Target

_STAMP = re.compile(rb'("(?:renew|acquire)Time": ?")([^"]{1,40})')


async def skewed(server: Server, request: Request, target: Target, skew_s: float) -> Request:
    """Return the request as it would look if the server's clock were ``skew_s`` seconds ahead.

    The renew and acquire times in a written Lease are moved back by that much. Raises
    ``StatusError`` 401 if the request's token is invalid by that clock.
    """

    def older(found: re.Match[bytes]) -> bytes:
        with suppress(ValueError, OverflowError):
            then = datetime.fromisoformat(found[2].decode()) - timedelta(seconds=skew_s)
            return (
                found[1] + then.isoformat(timespec="microseconds").replace("+00:00", "Z").encode()
            )
        return found[0]

    now_s = server.clock.now() + skew_s
    await authenticate(request.credentials, server.tokens, now_s, server.read_index.wait)
    if target.resource != "leases":
        return request
    return attrs.evolve(request, body=_STAMP.sub(older, request.body, count=2))
