"""A thin HTTP server of ours that serves one ASGI application.

It exists because no stock server offers trio and asyncio, client certificates and back-pressure
together. It promises that one bad peer never harms another: every limit is explicit, a slow or
vanished client ends its own connection only. WebSockets, other upgrades and HTTP/2 are served;
lifespan events are not.
"""

from kube_actors.apiserver.http.connection import ASGI, PUT_OFF, AsgiApp, Endpoint, serve_connection
from kube_actors.apiserver.http.exchange import HALF_A_HEAD, ClientGone
from kube_actors.apiserver.http.limits import Limits
from kube_actors.apiserver.http.server import Drain, serve
from kube_actors.apiserver.http.websocket import MORE, ONE_WAY, as_request

__all__ = [
    "ASGI",
    "MORE",
    "ONE_WAY",
    "PUT_OFF",
    "AsgiApp",
    "ClientGone",
    "Drain",
    "Endpoint",
    "HALF_A_HEAD",
    "Limits",
    "as_request",
    "serve",
    "serve_connection",
]
