"""API aggregation layer: proxies API groups to extension API servers.

Requests for an APIService with a Service go to one of its ready endpoints over TLS, with the
caller's identity in headers that a front-proxy certificate vouches for. Responses pass through
unchanged; watches, logs and WebSockets are streamed. Apart from client requests, those servers get
only periodic discovery requests.

The pod and Service proxy also uses ``exchange`` and ``links``.
"""

from kube_actors.apiserver.aggregation import links
from kube_actors.apiserver.aggregation.exchange import (
    BackendUnreachable,
    Response,
    exchange,
    forwarded_headers,
    framing,
    is_websocket,
)
from kube_actors.apiserver.aggregation.forwarding import Forwarder
from kube_actors.apiserver.aggregation.registered import SIMULATED, ApiServices, Remote
from kube_actors.apiserver.aggregation.swagger import part_below

__all__ = [
    "SIMULATED",
    "ApiServices",
    "BackendUnreachable",
    "Forwarder",
    "Remote",
    "Response",
    "exchange",
    "framing",
    "is_websocket",
    "links",
    "part_below",
    "forwarded_headers",
]
