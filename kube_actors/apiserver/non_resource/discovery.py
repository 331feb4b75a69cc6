"""Discovery and OpenAPI endpoints, built from the ``api`` package's registry of kinds."""

import zlib
from contextlib import suppress
from functools import cache, lru_cache, partial
from io import BytesIO
from typing import Any

import anyio
import orjson

from kube_actors.api import Kinds, discovery, errors, with_port
from kube_actors.api.openapi import additions, builtin_pieces, swagger
from kube_actors.api.openapi import documents as openapi
from kube_actors.apiserver import protobuf
from kube_actors.apiserver.aggregation.registered import Remote
from kube_actors.apiserver.aggregation.swagger import part_below
from kube_actors.apiserver.request import (
    JSON,
    ApiServerResponse,
    Credentials,
    Query,
    Request,
    User,
    object_response,
)
from kube_actors.apiserver.server import Server


def _wants_aggregated(request: Request) -> bool:
    """Check whether the Accept header prefers v2 aggregated discovery to plain JSON."""
    for choice in request.accept.split(","):
        parameters = {part.strip() for part in choice.split(";")}
        if "as=APIGroupDiscoveryList" in parameters and "v=v2" in parameters:
            return True
        if parameters in ({JSON}, {"*/*"}):
            return False
    return False


def _found(document: Any) -> ApiServerResponse:
    if document is None:
        raise errors.no_such_path()
    return object_response(document)


def _aggregated(server: Server, *, core: bool) -> ApiServerResponse:
    away = server.api_services.away
    document = discovery.aggregated(server.discovered, core=core, stale=away)
    return ApiServerResponse(200, orjson.dumps(document), discovery.AGGREGATED_MEDIA_TYPE)


async def core(server: Server, request: Request) -> ApiServerResponse:
    """Serve ``/api``: the core group's versions, or aggregated discovery if it is requested."""
    if _wants_aggregated(request):
        return _aggregated(server, core=True)
    address = with_port(
        server.config.advertise_address or "127.0.0.1", server.config.advertise_port
    )
    return object_response(discovery.api_versions(address))


async def groups(server: Server, request: Request) -> ApiServerResponse:
    """Serve ``/apis``: the non-core API groups, or aggregated discovery if it is requested.

    The read is linearizable, so an established CRD is discoverable on every master.
    """
    await server.read_index.wait()
    if _wants_aggregated(request):
        return _aggregated(server, core=False)
    return object_response(discovery.api_group_list(server.discovered))


async def group_version(server: Server, request: Request) -> ApiServerResponse:
    """Serve ``/api/v1``: the discovery document that lists the core group's resources."""
    _, version, *rest = request.path.strip("/").split("/")
    return _found(None if rest else discovery.api_resource_list(server.discovered, "", version))


async def group_or_version(server: Server, request: Request) -> ApiServerResponse:
    """Serve the discovery documents ``/apis/<group>`` and ``/apis/<group>/<version>``.

    A group or version that is not served gets a 404.
    """
    await server.read_index.wait()
    _, group, *rest = request.path.strip("/").split("/")
    if not rest:
        return _found(discovery.api_group(server.discovered, group))
    if len(rest) > 1:
        raise errors.no_such_path()
    return _found(discovery.api_resource_list(server.discovered, group, rest[0]))


async def openapi_index(server: Server, request: Request) -> ApiServerResponse:
    """Serve ``/openapi/v3``: the URL and hash of each group version's OpenAPI document."""
    await server.read_index.wait()
    index = openapi.index(server.kinds)
    for remote in server.api_services.remotes:
        if remote.available:
            url = f"/openapi/v3{remote.path}"
            index["paths"][remote.path.strip("/")] = {"serverRelativeURL": url}
    return object_response(index)


_AGGREGATOR = User("system:aggregator", ("system:authenticated",))
_PATIENCE_S = 5.0
_FRESH_S = 60.0
"""How long extension API servers' documents are cached, as in kube-aggregator."""
_V2_PROTOBUF = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"


async def openapi_v2(server: Server, request: Request) -> ApiServerResponse:
    """``/openapi/v2``: one document for the whole API, in JSON or (for old Go clients) protobuf.

    It is built on first request, and rebuilt when custom kinds or the documents of extension API
    servers change. An extension server that provides no document is omitted.
    """
    await server.read_index.wait()
    binary = "proto-openapi.spec.v2" in request.accept
    cached = server.api_services.openapi_v2
    async with cached.lock:
        if server.clock.monotonic() - cached.at_s >= _FRESH_S:
            others = await _v2_of_others(server)
            cached.parts = await server.side_thread.run(partial(_parts, others)) if others else ()
            cached.at_s = server.clock.monotonic()
    body = await server.side_thread.run(partial(_v2, server.kinds, cached.parts, binary=binary))
    return ApiServerResponse(200, body, _V2_PROTOBUF if binary else JSON)


async def _v2_of_others(server: Server) -> dict[str, bytes]:
    request = Request(method="GET", path="/openapi/v2", query=Query(), credentials=Credentials())
    found: dict[str, bytes] = {}

    async def fetch(remote: Remote) -> None:
        with suppress(errors.StatusError), anyio.move_on_after(_PATIENCE_S):
            found[remote.path] = (await server.forwarder.fetch(remote, request, _AGGREGATOR)).body

    async with anyio.create_task_group() as tasks:
        for remote in server.api_services.remotes:
            if remote.available:
                tasks.start_soon(fetch, remote)
    return found


def _parts(others: dict[str, bytes]) -> tuple[bytes, ...]:
    return tuple(filter(None, (_usable(path, body) for path, body in sorted(others.items()))))


def _v2(kinds: Kinds, parts: tuple[bytes, ...], *, binary: bool) -> bytes:
    if not binary:
        return swagger(kinds, parts)
    # Concatenated protobuf messages merge.
    body = BytesIO()
    body.writelines(map(zlib.decompress, _builtin_protobuf()))
    body.write(_added_protobuf(**additions(kinds, parts)))
    return body.getvalue()


def _usable(path: str, body: bytes) -> bytes:
    """Return an extension server's part of the document, or b"" if protobuf cannot encode it."""
    try:
        part = part_below(f"{path}/", body)
        protobuf.encode_openapi(part)
        return orjson.dumps(part)
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return b""


@lru_cache(maxsize=1)
def _added_protobuf(**parts: bytes) -> bytes:
    return protobuf.encode_openapi({part: orjson.loads(body) for part, body in parts.items()})


@cache
def _builtin_protobuf() -> list[bytes]:
    return [zlib.compress(protobuf.encode_openapi(piece)) for piece in builtin_pieces()]


async def openapi_document(server: Server, request: Request) -> ApiServerResponse:
    """Serve one group version's OpenAPI v3 document, cacheable forever if requested by hash.

    For an aggregated API, the document is fetched from its extension server.
    """
    remote = server.api_services.find(request.path.removeprefix("/openapi/v3"))
    if remote is not None and request.path == f"/openapi/v3{remote.path}":
        return await server.forwarder.fetch(remote, request, _AGGREGATOR)
    parts = request.path.strip("/").split("/")[2:]
    document = None
    if len(parts) == 2 and parts[0] == "api":
        document = await server.side_thread.run(
            partial(openapi.document, server.kinds, "", parts[1])
        )
    elif len(parts) == 3 and parts[0] == "apis":
        document = await server.side_thread.run(partial(openapi.document, server.kinds, *parts[1:]))
    if document is None:
        raise errors.no_such_path()
    headers = (("cache-control", "public, immutable"),) if request.query.has("hash") else ()
    return ApiServerResponse(200, document, headers=headers)
