"""Serves the built-in store over etcd's v3 API, so that etcd clients can connect to it."""

import os
import ssl
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any

from anyio.abc import ByteStream, Listener

from kube_actors.actor import Actor, Address
from kube_actors.etcd.client_certificates import ClientCertificates
from kube_actors.etcd.failures import to_grpc
from kube_actors.etcd.gateway.app import Gateway
from kube_actors.etcd.services.administration import Administration
from kube_actors.etcd.services.auth import AuthService
from kube_actors.etcd.services.authenticator import Authenticator
from kube_actors.etcd.services.cluster import ClusterService
from kube_actors.etcd.services.concurrency import ConcurrencyService
from kube_actors.etcd.services.health import HealthService
from kube_actors.etcd.services.kv import KvService
from kube_actors.etcd.services.leader_guard import LeaderGuard
from kube_actors.etcd.services.lease import LeaseService
from kube_actors.etcd.services.maintenance import MaintenanceService
from kube_actors.etcd.services.origin import CLUSTER_ID, Origin
from kube_actors.etcd.services.passwords import Entropy
from kube_actors.etcd.services.watch import WatchService
from kube_actors.net.grpc import GrpcServer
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
    """Serve the store over the etcd v3 API on ``listener``, until cancelled.

    Args:
        actor: The actor that sends the requests to the store.
        members: The store's members. The endpoint represents the first one, which handles status
            and maintenance requests. Reads and writes fail over to the others.
        listener: Accepts the client connections.
        entropy: Source of salts and token keys, like ``os.urandom``.
        tls: Enables TLS and decides which clients are accepted. A plain ``SSLContext`` accepts
            every certificate that it verifies.
        cluster_id: Base of the cluster ID in response headers.
        serve_http: Serves an ASGI application on one HTTP/1.1 connection, like
            ``kube_actors.apiserver.http.serve_connection``. If given, the same port also serves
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
    """Build a gRPC server with all etcd services."""
    store = StoreClient(actor, members, learn=True)
    administration = Administration(actor, store)
    authenticator = Authenticator(store)
    origin = Origin(store, actor.clock, cluster_id)
    methods = {
        **KvService(authenticator, origin).methods(),
        **WatchService(store, authenticator, origin).methods(),
        **LeaseService(authenticator, origin).methods(),
        **ClusterService(administration, authenticator, origin).methods(),
        **MaintenanceService(administration, authenticator, origin).methods(),
        **AuthService(store, authenticator, origin, entropy).methods(),
        **ConcurrencyService(store, authenticator, origin).methods(),
        **HealthService(origin).methods(),
    }
    return GrpcServer(methods, to_grpc, guard=LeaderGuard(origin).run)
