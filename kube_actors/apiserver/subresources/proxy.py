"""pods/proxy, services/proxy and nodes/proxy: proxy HTTP and WebSockets to a backend.

Names may include a scheme and a port, as in ``https:web:8443``. The backend's certificate is not
verified, and the caller's credentials are not forwarded. Only addresses of the cluster's pods and
nodes are allowed, whatever a status claims. Simulated ones get a 503 and are never dialled.
"""

import ipaddress
from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from contextlib import aclosing, asynccontextmanager
from functools import partial
from urllib.parse import quote

import anyio
import attrs

from kube_actors._base.frozen import frozen
from kube_actors.actor import ActorError, MetricsText, ReadMetrics
from kube_actors.api import (
    CNI_LABEL,
    Kind,
    Object,
    decimal_of,
    errors,
    is_simulated_node,
    is_simulated_pod,
    with_port,
)
from kube_actors.apiserver.aggregation import links
from kube_actors.apiserver.aggregation.exchange import (
    BackendUnreachable,
    Response,
    exchange,
    forwarded_headers,
    framing,
    is_websocket,
)
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.freshness import catch_up
from kube_actors.apiserver.request import ApiServerResponse, ProxyResponse, Relayed
from kube_actors.apiserver.subresources.kubelets import options_kind
from kube_actors.apiserver.verbs.admission import connected
from kube_actors.apiserver.webhooks import (
    ServiceReference,
    SimulatedBackend,
    WebhookFailed,
    choose_endpoint,
)
from kube_actors.client import ReadPods
from kube_actors.net.outbound import is_in_namespaces, unverified_tls

_PATH_SAFE = "/:@!$&'()*+,;=~-._"
_SCHEMES = ("", "http", "https")
_ASK_S = 5.0
_PIECE_BYTES = 1 << 16
_KUBELET_PORT = "10250"
_NO_PAGE = (101, 204, 206, 304)
_Headers = list[tuple[bytes, bytes]]


@frozen
class _Place:
    """The address of the pod, Service or node to proxy to; ``host`` is the Host header to send."""

    address: str
    port: int
    host: str
    secure: bool


async def proxy(call: Call) -> ApiServerResponse | ProxyResponse:
    """Proxy a request to a pod, service or node; raises ``StatusError`` 400, 403, 404 or 503."""
    head, _, path = call.request.path.partition(f"/{call.name}/proxy")
    await connected(call, _options(call.kind), {"path": path} if path else {})
    scheme, name, port = _parts(call)
    if not path and call.request.method in ("GET", "HEAD") and not is_websocket(call.request):
        # Redirect to add a trailing slash, so that the page's relative links resolve correctly.
        query = call.request.query.text()
        there = f"{call.request.path}/" + (f"?{query}" if query else "")
        return ApiServerResponse(
            301, b"", "text/plain", headers=(("location", quote(there, safe="/?&=%:")),)
        )
    await catch_up(call.server, "")
    obj = call.entry(name).decode()
    if call.kind.plural == "nodes" and port in ("", _KUBELET_PORT):
        return ProxyResponse(_as_relayed(call, await _ask_kubelet(call, name, path)))
    found = {"pods": _of_pod, "services": _of_service, "nodes": _of_node}[call.kind.plural]
    place = found(call, obj, port)
    place = attrs.evolve(place, secure=scheme == "https")
    prefix = f"{head}/{call.name}/proxy"
    return ProxyResponse(_relayed(call, place, path or "/", prefix))


def _options(kind: Kind) -> Kind:
    taken = kind.subresource("proxy")
    assert taken is not None
    return options_kind(taken.kind, path={"type": "string"})


def _parts(call: Call) -> tuple[str, str, str]:
    """Read ``name``, ``name:port`` or ``scheme:name:port``; raises ``StatusError`` 400."""
    parts = call.name.split(":")
    if len(parts) < 3:
        parts = ["", *parts, ""][:3]
    if len(parts) != 3 or parts[0] not in _SCHEMES or not parts[1]:
        raise errors.bad_request(f'invalid {call.kind.singular} request "{call.name}"')
    return parts[0], parts[1], parts[2]


def _number(port: str) -> int:
    if not 0 < (decimal_of(port) or 0) < 1 << 16:
        raise errors.bad_request(f'invalid port "{port}"')
    return int(port)


def _of_pod(call: Call, pod: Object, port: str) -> _Place:
    ports = [
        each["containerPort"]
        for container in pod["spec"]["containers"]
        for each in container.get("ports") or ()
    ]
    address = (pod.get("status") or {}).get("podIP") or ""
    node = call.server.cache.resource("", "nodes").get("", pod["spec"].get("nodeName") or "")
    if node is None or not _belongs(address, node.decode()):
        raise errors.bad_request("address not allowed")
    number = _number(port) if port else (ports or [80])[0]
    if is_simulated_pod(address, node.labels) and not is_in_namespaces(address):
        raise _simulated(f"pod {call.namespace}/{pod['metadata']['name']}")
    return _Place(address, number, with_port(address, number), False)


def _belongs(address: str, node: Object) -> bool:
    """Check whether an address is the node's own or in its pod CIDR."""
    if address in _addresses(node):
        return True
    try:
        if CNI_LABEL in (node["metadata"].get("labels") or ()):
            # Only the container engine knows the pod CIDR, so apply just kube-apiserver's check.
            ip = ipaddress.ip_address(address)
            ip = getattr(ip, "ipv4_mapped", None) or ip
            return not (ip.is_loopback or ip.is_link_local or ip.is_multicast or ip.is_unspecified)
        cidr = ipaddress.ip_network((node.get("spec") or {}).get("podCIDR") or "")
        return ipaddress.ip_address(address) in cidr
    except ValueError:
        return False


def _addresses(node: Object) -> list[str]:
    addresses = (node.get("status") or {}).get("addresses") or ()
    return [each["address"] for each in addresses if each["type"] == "InternalIP"]


def _of_service(call: Call, service: Object, port: str) -> _Place:
    name = service["metadata"]["name"]
    if decimal_of(port) is not None:
        ports = [each for each in service["spec"].get("ports") or () if each["port"] == int(port)]
        if not ports:
            text = f'no service port {port} found for service "{name}"'
            raise errors.service_unavailable(text)
        port = ports[0].get("name") or ""
    reference = ServiceReference(call.namespace, name)
    try:
        address, number = choose_endpoint(call.server.cache, reference, port, call.server.random)
    except SimulatedBackend as backend:
        raise _simulated(f"pod {backend.pod}") from None
    except WebhookFailed as error:
        raise errors.service_unavailable(str(error)) from None
    return _Place(address, number, with_port(address, number), False)


def _of_node(call: Call, node: Object, port: str) -> _Place:
    addresses = _addresses(node)
    if not addresses:
        raise errors.service_unavailable(f'no address is known for node "{call.name}"')
    number = _number(port)
    if is_simulated_node(addresses[0], node["metadata"]) and not is_in_namespaces(addresses[0]):
        raise _simulated(f"node {node['metadata']['name']}")
    return _Place(addresses[0], number, with_port(addresses[0], number), False)


def _simulated(name: str) -> errors.StatusError:
    text = f"error trying to reach service: {name} is simulated, so nothing listens on its ports"
    return errors.service_unavailable(text)


async def _ask_kubelet(call: Call, node: str, path: str) -> ApiServerResponse:
    """Serve a kubelet's /pods, /healthz or /metrics by actor message: it has no HTTP server."""
    lists = path in ("/pods", "/pods/")
    if not lists and path not in ("/healthz", "/metrics"):
        raise errors.StatusError(404, "NotFound", f"a kubelet here does not serve {path}", None)
    try:
        kubelet_request = ReadPods() if lists else ReadMetrics()
        reply = await call.server.ask(f"kubelet/{node}", kubelet_request, timeout_s=_ASK_S)
    except ActorError as error:
        text = f"error trying to reach service: {error}"
        raise errors.service_unavailable(text) from None
    if lists:
        return ApiServerResponse(200, reply.body)
    assert isinstance(reply, MetricsText)
    return ApiServerResponse(200, b"ok" if path == "/healthz" else reply.text, "text/plain")


@asynccontextmanager
async def _as_relayed(call: Call, answer: ApiServerResponse) -> AsyncIterator[Relayed]:
    async def body() -> AsyncGenerator[bytes]:
        for begin in range(0, len(answer.body), _PIECE_BYTES):
            yield answer.body[begin : begin + _PIECE_BYTES]

    length = b"%d" % len(answer.body)
    headers = [(b"content-type", answer.content_type.encode()), (b"content-length", length)]
    async with aclosing(body()) as pieces:
        yield Relayed(answer.status, headers, None if call.request.method == "HEAD" else pieces)


@asynccontextmanager
async def _relayed(call: Call, place: _Place, path: str, prefix: str) -> AsyncIterator[Relayed]:
    context = unverified_tls() if place.secure else None
    raw = b"".join(_lines(call, place, path, prefix))
    try:
        async with exchange(place.address, place.port, place.address, context, raw) as response:
            where = place.host.encode(), quote(prefix, safe=_PATH_SAFE).encode()
            async with response.relayed(call.request.method) as there:
                headers = [
                    (name, links.rewrite_url(*where, value) if name == b"location" else value)
                    for name, value in there.headers
                ]
                if there.pieces is None or not _is_page(response):
                    yield attrs.evolve(there, headers=headers)
                    return
                headers, page = await _page(call, response, headers, there.pieces, where)
                async with aclosing(_resumed(page, there.pieces)) as whole:
                    yield attrs.evolve(there, headers=headers, pieces=whole)
    except BackendUnreachable as error:
        raise errors.service_unavailable(f"error trying to reach service: {error}") from None


def _is_page(response: Response) -> bool:
    media = response.headers.get("content-type", "").partition(";")[0].strip()
    readable = response.headers.get("content-encoding", "") in links.ENCODINGS
    return media == "text/html" and readable and response.status not in _NO_PAGE


async def _page(
    call: Call,
    response: Response,
    headers: _Headers,
    pieces: AsyncIterator[bytes],
    where: tuple[bytes, bytes],
) -> tuple[_Headers, bytes]:
    """Read an HTML response and rewrite its links; return the new headers and body.

    If it is too long or cannot be rewritten, return the bytes read so far unchanged. Raises
    ``BackendUnreachable``.
    """
    read = bytearray()
    try:
        async for piece in pieces:
            read += piece
            if len(read) > links.PAGE_BYTES_MAX:
                return headers, bytes(read)
    except anyio.EndOfStream, anyio.BrokenResourceError:
        raise BackendUnreachable("unexpected EOF") from None
    encoding = response.headers.get("content-encoding", "")
    work = partial(links.rewrite_html, *where, bytes(read), encoding)
    page = await call.server.side_thread.run(work)
    if page is None:
        return headers, bytes(read)
    kept = [each for each in headers if each[0] not in (b"content-encoding", b"content-length")]
    return [*kept, (b"content-length", b"%d" % len(page))], page


async def _resumed(first: bytes, rest: AsyncIterator[bytes]) -> AsyncGenerator[bytes]:
    yield first
    async for piece in rest:
        yield piece


def _lines(call: Call, place: _Place, path: str, prefix: str) -> Iterator[bytes]:
    request = call.request
    query = request.query.text()
    target = quote(path, safe=_PATH_SAFE) + (f"?{query}" if query else "")
    yield f"{request.method} {target} HTTP/1.1\r\nHost: {place.host}\r\n".encode()
    yield framing(request)
    yield f"X-Forwarded-Uri: {quote(prefix + path, safe=_PATH_SAFE)}\r\n".encode()
    yield from (b"%b: %b\r\n" % each for each in forwarded_headers(request))
    yield b"\r\n"
    yield request.body
