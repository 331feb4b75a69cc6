"""API groups that other servers serve: which there are, and how a request gets there and back.

An APIService with a Service sends its group version to one ready endpoint of that, over TLS, with
the caller's name in headers that a front-proxy certificate vouches for. Answers are passed on as
they are, watches, logs and WebSockets as they come. Nothing is asked of those servers but what a
client asked, and their discovery now and then.

``exchange`` and ``links`` serve the proxy to pods and Services as well.
"""

from kube_actors.apiserver.aggregation import links
from kube_actors.apiserver.aggregation.exchange import (
    Away,
    Response,
    exchange,
    framing,
    is_websocket,
    passed_on,
)
from kube_actors.apiserver.aggregation.forwarding import Forwarder
from kube_actors.apiserver.aggregation.registered import SIMULATED, ApiServices, Remote
from kube_actors.apiserver.aggregation.swagger import part_below

__all__ = [
    "SIMULATED",
    "ApiServices",
    "Away",
    "Forwarder",
    "Remote",
    "Response",
    "exchange",
    "framing",
    "is_websocket",
    "links",
    "part_below",
    "passed_on",
]
