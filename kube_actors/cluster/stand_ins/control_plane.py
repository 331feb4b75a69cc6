"""The control plane behind one stand-in for ``kube-apiserver``.

It is a cluster with one master, and without nodes or a scheduler. Its store is in memory.
"""

import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final

import anyio
import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import Release
from kube_actors.apiserver.auth import server_context
from kube_actors.apiserver.http import serve
from kube_actors.cluster.cluster import Cluster
from kube_actors.cluster.config.timings import Timings
from kube_actors.cluster.load_balancer import listen
from kube_actors.cluster.stand_ins.apiserver_flags import ApiServerFlags, read_apiserver_flags
from kube_actors.cluster.stand_ins.server import Refused
from kube_actors.controllers import CustomController

_EVENT_TURNS: Final = 3
"""The iterations of the event loop in which a committed write reaches the watches' sockets.

With more, a cached read would miss a write less often than under envtest, and hide that race.
"""


@frozen
class ControlPlane:
    """The settings of an envtest control plane, as plain data for a child process.

    ``arguments`` are those of ``kube-apiserver``, and ``directory`` is its working directory.
    ``snapshot`` has the objects of an earlier control plane.
    """

    arguments: tuple[str, ...]
    directory: Path
    release: Release
    controllers: tuple[CustomController | str, ...]
    snapshot: bytes | None = attrs.field(repr=False)


async def run_control_plane(
    plane: ControlPlane,
    stop: anyio.Event,
    etcd_stopped: anyio.Event,
    on_start: Callable[[Cluster], object],
) -> bytes | None:
    """Serve until ``stop`` is set, and return a snapshot unless the suite has stopped its etcd.

    ``on_start`` gets the cluster before it serves its first request. Raises Refused.
    """
    flags = read_apiserver_flags(plane.arguments, plane.directory, plane.release)
    try:
        tls = server_context(flags.certificate, flags.client_authority_pem)
    except ssl.SSLError as error:
        raise Refused(f"its serving certificate or key is invalid: {error}") from None
    async with _cluster_of(plane, flags) as cluster:
        async with (
            serving(_events_first(cluster.app), flags.listen, tls),
            anyio.create_task_group() as tasks,
        ):
            on_start(cluster)
            tasks.start_soon(_stop_store_after, etcd_stopped, cluster)
            await stop.wait()
            tasks.cancel_scope.cancel()
        return None if etcd_stopped.is_set() else await cluster.snapshot()


def _cluster_of(plane: ControlPlane, flags: ApiServerFlags) -> Cluster:
    cluster = Cluster(
        masters=1,
        nodes=0,
        listen=None,
        dns=False,
        scheduler=False,
        controllers=plane.controllers,
        timings=Timings(paced_controllers=True),
        snapshot=plane.snapshot,
    )
    settings = {**flags.settings, "standalone": True, "unenforced": {}}
    cluster._plan = attrs.evolve(cluster._plan, api_settings=settings)
    return cluster


async def _stop_store_after(etcd_stopped: anyio.Event, cluster: Cluster) -> None:
    """Make a control plane's writes fail once the suite has stopped its etcd."""
    await etcd_stopped.wait()
    cluster.faults.kill("store/1")


@asynccontextmanager
async def serving(app: Any, address: str, tls: ssl.SSLContext | None) -> AsyncIterator[None]:
    """Serve an ASGI application during the block. Raises Refused if the address is taken."""
    try:
        listener, _, _ = await listen(address)
    except (OSError, ValueError) as error:
        raise Refused(getattr(error, "strerror", None) or f"cannot listen on {address}") from None
    async with listener, anyio.create_task_group() as tasks:
        tasks.start_soon(partial(serve, app, listener, tls=tls))
        yield
        tasks.cancel_scope.cancel()


def _events_first(app: Any) -> Any:
    """Wrap the API, so that the response to a write does not overtake the write's watch events.

    kube-apiserver sends both at about the same time. Many suites read from a controller's cache
    right after a write, and would nearly always fail if the response came first.
    """

    async def wrapped(scope: Any, receive: Any, send: Any) -> None:
        async def send_later(message: Any) -> None:
            if message["type"] == "http.response.start":
                for _ in range(_EVENT_TURNS):
                    await anyio.lowlevel.checkpoint()
            await send(message)

        await app(scope, receive, send if scope.get("method", "GET") == "GET" else send_later)

    return wrapped
