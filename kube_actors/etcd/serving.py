"""The store as an etcd server on a listener."""

import os
import ssl
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any

from anyio.abc import ByteStream, Listener

from kube_actors.actor import Actor, Address
from kube_actors.etcd.client_certificates import ClientCertificates
from kube_actors.etcd.failures import to_grpc
from kube_actors.etcd.gateway import Gateway
from kube_actors.etcd.services import (
    CLUSTER_ID,
    Administration,
    Authenticator,
    AuthService,
    ClusterService,
    ConcurrencyService,
    Entropy,
    HealthService,
    KvService,
    LeaderGuard,
    LeaseService,
    MaintenanceService,
    Origin,
    WatchService,
)
from kube_actors.grpc import GrpcServer
from kube_actors.store import StoreClient


async def serve_etcd(
    actor: Actor,
    members: Sequence[Address],
    listener: Listener[Any],
    *,
    entropy: Entropy = os.urandom,
    tls: ClientCertificates | ssl.SSLContext | None = None,
    cluster_id: int = CLUSTER_ID,
    serve_http: Callable[[Gateway, ByteStream], Awaitable[None]] | None = None,
) -> None:
    """Serve the group as etcd v3 to every connection of ``listener``, until cancelled.

    The first of ``members`` is the one that an etcd client takes the endpoint for: its status and
    its maintenance are asked of it alone; keys are read and written through another while it is
    away. ``entropy`` gives salts and keys, as ``os.urandom`` does. ``tls`` decides which clients
    are accepted: a plain ``SSLContext`` accepts every certificate that it verifies.

    ``serve_http`` serves an ASGI application on one HTTP/1.1 connection, as
    ``kube_actors.apiserver.http.serve_connection`` does. With it the same port also answers
    ``/version``, ``/health`` and the JSON gateway.
    """
    server = etcd_server(actor, members, cluster_id, entropy=entropy)
    http1 = None
    if serve_http is not None:
        http1 = partial(serve_http, Gateway(server, actor, members[0], secure=tls is not None))
    if isinstance(tls, ClientCertificates):
        await server.serve(listener, tls=tls.context, admits=tls.admits, http1=http1)
    else:
        await server.serve(listener, tls=tls, http1=http1)


def etcd_server(
    actor: Actor,
    members: Sequence[Address],
    cluster_id: int = CLUSTER_ID,
    *,
    entropy: Entropy,
) -> GrpcServer:
    """Put the services together."""
    store = StoreClient(actor, members, learn=True)
    administration = Administration(actor, store)
    visitors = Authenticator(store)
    origin = Origin(store, actor.clock, cluster_id)
    methods = {
        **KvService(visitors, origin).methods(),
        **WatchService(store, visitors, origin).methods(),
        **LeaseService(visitors, origin).methods(),
        **ClusterService(administration, visitors, origin).methods(),
        **MaintenanceService(administration, visitors, origin).methods(),
        **AuthService(store, visitors, origin, entropy).methods(),
        **ConcurrencyService(store, visitors, origin).methods(),
        **HealthService(origin).methods(),
    }
    return GrpcServer(methods, to_grpc, guard=LeaderGuard(origin).run)
