"""Router for non-resource URLs: discovery, OpenAPI, version, health and metrics."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial

import anyio
import attrs

from kube_actors.actor import ActorError, ReadMetrics
from kube_actors.api import errors
from kube_actors.api import paths as discovery_paths
from kube_actors.apiserver.non_resource import discovery, entity_tags, health, issuer
from kube_actors.apiserver.output.formats import encode
from kube_actors.apiserver.output.negotiation import plain_type
from kube_actors.apiserver.request import JSON, ApiServerResponse, Request, User, object_response
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.target import Target

_PROMETHEUS = "text/plain; version=0.0.4; charset=utf-8"
_MEASURED = frozenset(("controllers", "kubelet", "proxy", "scheduler", "store"))
_PATIENCE_S = 5.0
Page = Callable[[Server, Request], Awaitable[ApiServerResponse]]


async def answer(server: Server, request: Request, target: Target, user: User) -> ApiServerResponse:
    """Route a non-resource request to its handler; raises ``StatusError`` 404 or 405."""
    path = request.path.rstrip("/") or "/"
    page = _PAGES.get(path)
    if page is None:
        page = next((found for prefix, found in _PREFIXES if path.startswith(prefix)), None)
    if page is None or "//" in path or request.path.startswith("//"):
        raise errors.no_such_path()
    if request.method not in ("GET", "HEAD"):
        raise errors.method_not_allowed()
    found = await page(server, request)
    if found.content_type == JSON:
        body, written = encode(plain_type(request.accept), found.body)
        found = attrs.evolve(found, body=body, content_type=written)
    if path.startswith("/openapi/"):
        return await server.side_thread.run(partial(entity_tags.conditional, request, found))
    return found


async def _version(server: Server, request: Request) -> ApiServerResponse:
    text = str(server.config.release)
    major, minor = text.lstrip("v").split(".")[:2]
    return object_response(
        {
            "major": major,
            "minor": minor,
            "emulationMajor": major,
            "emulationMinor": minor,
            "gitVersion": text,
            "gitCommit": "0" * 40,  # Git's null ID: clients expect hexadecimal digits.
            "gitTreeState": "clean",
            "buildDate": "1970-01-01T00:00:00Z",
            "goVersion": "",
            "compiler": "cpython",
            "platform": "python",
        }
    )


async def _metrics(server: Server, request: Request) -> ApiServerResponse:
    with suppress(ActorError), anyio.move_on_after(_PATIENCE_S):
        size = (await server.store.status()).size_bytes
        server.metrics.gauge("apiserver_storage_size_bytes", size, (("storage_cluster_id", "0"),))
    health.gauge_now(server)
    return ApiServerResponse(200, server.metrics.exposition().encode(), _PROMETHEUS)


async def _metrics_of(server: Server, request: Request) -> ApiServerResponse:
    """``/metrics/<actor>``, as in ``/metrics/store/1``: another component's metrics."""
    address = request.path.removeprefix("/metrics/").rstrip("/")
    if address.partition("/")[0] not in _MEASURED:
        raise errors.no_such_path()
    try:
        metrics = await server.ask(address, ReadMetrics(), timeout_s=_PATIENCE_S)
    except ActorError as error:
        raise errors.service_unavailable(f"{address} does not answer: {error}") from None
    return ApiServerResponse(200, metrics.text, _PROMETHEUS)


async def _root(server: Server, request: Request) -> ApiServerResponse:
    paths = [*sorted(_PAGES), *discovery_paths(server.discovered)]
    return object_response({"paths": sorted(set(paths) - {"/"})})


_PAGES: dict[str, Page] = {
    "/": _root,
    "/api": discovery.core,
    "/apis": discovery.groups,
    "/openapi/v2": discovery.openapi_v2,
    "/openapi/v3": discovery.openapi_index,
    "/version": _version,
    "/healthz": health.healthz,
    "/livez": health.livez,
    "/readyz": health.readyz,
    "/metrics": _metrics,
    issuer.CONFIGURATION: issuer.configuration,
    issuer.KEYS: issuer.keys,
}
_PREFIXES: tuple[tuple[str, Page], ...] = (
    ("/api/", discovery.group_version),
    ("/apis/", discovery.group_or_version),
    ("/openapi/v3/", discovery.openapi_document),
    ("/healthz/", health.healthz),
    ("/livez/", health.livez),
    ("/metrics/", _metrics_of),
    ("/readyz/", health.readyz),
)
