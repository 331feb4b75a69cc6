"""Liveness and readiness endpoints, with one line per check as in kube-apiserver.

Live means that the process responds. Ready means that the watch cache is filled, the store has a
quorum, and the cache keeps up with it. A failure is reported as ``[-]store-quorum failed``, with
the number of responding members or the cache's progress.
"""

from collections.abc import Awaitable, Callable

from kube_actors._base.frozen import frozen
from kube_actors.actor import ActorError
from kube_actors.apiserver.request import ApiServerResponse, Request
from kube_actors.apiserver.server import Server

TEXT = "text/plain; charset=utf-8"
_UPSTREAMS = {
    "etcd": "store-quorum",
    "etcd-readiness": "store-quorum",
    "informer-sync": "watch-cache",
}
"""Maps kube-apiserver's check names, which probes and scripts use, to ours."""


@frozen
class Check:
    """The result of a health check; ``problem`` is "" if it passed."""

    name: str
    problem: str = ""


async def _ping(server: Server) -> Check:
    return Check("ping")


async def _cache(server: Server) -> Check:
    return Check(
        "watch-cache", "" if server.cache.revision else "the initial list has not completed"
    )


async def _quorum(server: Server) -> Check:
    try:
        status = await server.store.status()
    except ActorError as error:
        return Check("store-quorum", f"no store member responds: {error}")
    if not status.read_only:
        return Check("store-quorum", str(server.read_index.stalled(status.revision) or ""))
    problem = f"READ-ONLY: {status.answering} of {status.members} store members respond"
    return Check("store-quorum", problem)


_LIVE = (_ping,)
_READY = (_ping, _cache, _quorum)


async def livez(server: Server, request: Request) -> ApiServerResponse:
    """``/livez``: the liveness check; it passes whenever this apiserver responds."""
    return await _answer(server, request, "livez", _LIVE)


async def healthz(server: Server, request: Request) -> ApiServerResponse:
    """``/healthz``: the legacy endpoint; it runs the same checks as ``/readyz``."""
    return await _answer(server, request, "healthz", _READY)


async def readyz(server: Server, request: Request) -> ApiServerResponse:
    """``/readyz``: the readiness check; it passes if this apiserver can serve requests."""
    return await _answer(server, request, "readyz", _READY)


async def _answer(
    server: Server,
    request: Request,
    name: str,
    checks: tuple[Callable[[Server], Awaitable[Check]], ...],
) -> ApiServerResponse:
    results = [await check(server) for check in checks]
    wanted = request.path.strip("/").partition("/")[2]
    if wanted:
        results = [check for check in results if check.name == _UPSTREAMS.get(wanted, wanted)]
        if not results:
            return ApiServerResponse(404, b"no such check\n", TEXT)
    excluded = [_UPSTREAMS.get(each, each) for each in request.query.all("exclude")]
    results = [check for check in results if check.name not in excluded]
    failed = [check for check in results if check.problem]
    if not failed and not request.query.has("verbose"):
        return ApiServerResponse(200, b"ok", TEXT)
    lines = [
        f"[-]{check.name} failed: {check.problem}" if check.problem else f"[+]{check.name} ok"
        for check in results
    ]
    lines.append(f"{name} check {'failed' if failed else 'passed'}")
    return ApiServerResponse(500 if failed else 200, ("\n".join(lines) + "\n").encode(), TEXT)


def gauge_now(server: Server) -> None:
    """Update the gauges for build info, cached objects, watches and APIService availability."""
    metrics, version = server.metrics, str(server.config.release)
    major, minor = version.lstrip("v").split(".")[:2]
    about = (("git_version", version), ("major", major), ("minor", minor))
    metrics.gauge("kubernetes_build_info", 1, about)
    metrics.forget("aggregator_unavailable_apiservice")
    for remote in server.api_services.registered:
        of_remote = (("name", f"{remote.version}.{remote.group}"),)
        metrics.gauge("aggregator_unavailable_apiservice", int(not remote.available), of_remote)
    metrics.gauge("apiserver_watch_cache_revision", server.cache.revision)
    for resource in server.cache.resources():
        kind = resource.kind
        labels = (("group", kind.group), ("resource", kind.plural))
        name = f"{kind.plural}.{kind.group}" if kind.group else kind.plural
        metrics.gauge("apiserver_storage_objects", len(resource), (("resource", name),))
        metrics.gauge("apiserver_resource_objects", len(resource), labels)
        open_now = (("component", "apiserver"), *labels, ("verb", "WATCH"))
        metrics.gauge("apiserver_longrunning_requests", resource.watcher_count, open_now)
