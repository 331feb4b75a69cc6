"""The client of ``--requests``: one HTTP request for each write and read, through a Service."""

from collections.abc import Sequence
from typing import Final

from kube_actors.campaign.redaction import truncated
from kube_actors.chaos.plan import VALUE, Request, Requests
from kube_actors.chaos.record import Rejection
from kube_actors.chaos.run.clients.writer import READ_S, WRITE_S
from kube_actors.chaos.run.exchange import Exchange
from kube_actors.chaos.run.targets import Targets

_EXCERPT_CHARACTERS: Final = 120


class HttpClient:
    """Sends the HTTP writes and reads of the ``--requests`` file to a Service's endpoints."""

    def __init__(self, requests: Requests, targets: Targets) -> None:
        self._requests, self._targets = requests, targets
        self.reads_all = not requests.read.has_value

    async def prepare(self) -> None:
        """Do nothing: unlike a ``--client`` file, HTTP requests need no set-up."""

    async def find_replicas(self) -> dict[str, Rejection]:
        """Do nothing: there are no replicas to discover besides the Service's endpoints."""
        return {}

    async def write(self, value: str) -> Rejection | None:
        """Send the HTTP write request with ``value``; return None if it was acknowledged."""
        exchange = _exchange(self._requests.write, value)
        reason = await self._targets.send(self._requests.write.target, exchange.fetch, WRITE_S)
        is_acknowledged = exchange.status in self._requests.acknowledgements
        return None if is_acknowledged else _rejection(exchange, reason)

    write_now = write

    def replicas(self) -> list[str]:
        """Return the ready pods of the Service that the read request goes to."""
        return [each.pod for each in self._targets.replicas(self._requests.read.target)] or [""]

    async def read(self, replica: str, values: Sequence[str], *, anew: bool) -> bytes | Rejection:
        """Send the read request. If it contains ``$VALUE``, send one request per value."""
        request, found = self._requests.read, list[bytes]()
        backends = (each for each in self._targets.replicas(request.target) if each.pod == replica)
        backend = next(backends, None)
        if replica and not backend:
            return Rejection("found the target pod not ready")
        for value in [""] if self.reads_all else values:
            exchange = _exchange(request, value)
            reason = await self._targets.send(request.target, exchange.fetch, READ_S, backend)
            if value and exchange.status == 404:
                continue
            if reason or not 200 <= exchange.status < 300:
                return _rejection(exchange, reason)
            wanted, body = value.encode(), bytes(exchange.body)
            found += [wanted] * body.count(wanted) if value else [body]
        return b"\n".join(found)


def _exchange(request: Request, value: str) -> Exchange:
    """Return the exchange of one request of the file, with ``$VALUE`` filled in."""
    body = request.body.replace(VALUE, value).encode()
    headers = [(name, text.replace(VALUE, value)) for name, text in request.headers.items()]
    headers += [("content-length", str(len(body))), ("connection", "close")]
    return Exchange(request.method, request.target.path.replace(VALUE, value), headers, body)


def _rejection(exchange: Exchange, reason: str) -> Rejection:
    body = truncated(exchange.body.decode(errors="replace"), _EXCERPT_CHARACTERS)
    excerpt = " ".join(body.split())
    return Rejection(reason or f"got status {exchange.status}", excerpt)
