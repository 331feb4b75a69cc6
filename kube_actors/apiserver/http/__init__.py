"""A small HTTP server for one ASGI application.

It exists because no stock server supports trio and asyncio, client certificates and back-pressure
together. Clients are isolated from each other: every limit is explicit, and a slow or vanished
client loses only its own connection. WebSockets, other upgrades and HTTP/2 are supported; ASGI
lifespan events are not.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.apiserver.asgi_types import AsgiApp
from kube_actors.apiserver.http.connection import ASGI, PUT_OFF, Endpoint, serve_connection
from kube_actors.apiserver.http.exchange import HALF_A_HEAD, MORE, ONE_WAY, ClientGone
from kube_actors.apiserver.http.limits import Limits
from kube_actors.apiserver.http.server import Drain, connection_handler, serve

if TYPE_CHECKING:
    from kube_actors.apiserver.http.websocket import as_request
else:
    __getattr__, __dir__ = lazy_exports(
        __name__, {"kube_actors.apiserver.http.websocket": ["as_request"]}
    )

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
    "connection_handler",
    "serve",
    "serve_connection",
]
