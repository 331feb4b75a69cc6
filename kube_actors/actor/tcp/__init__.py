"""TCP implementation of ``Network``: mutual TLS, one connection per pair of processes.

Handshake, framing and connections are state machines without tasks; ``TcpNetwork`` dials, listens
and tracks peers. Input is untrusted: lengths, checksums, message schemas and certificates are
validated first. A lost connection loses the messages in flight and fails the affected calls and
streams.

Every server of the project uses this package's stream and TLS layer.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.actor.tcp import listening
from kube_actors.actor.tcp.addresses import bind_shared_udp, is_loopback, listen_tcp, resolve
from kube_actors.actor.tcp.bare_stream import BareStream
from kube_actors.actor.tcp.listening import accept_stream, serve_streams
from kube_actors.actor.tcp.rate_limited_log import rate_limited
from kube_actors.serialization import trusting

if TYPE_CHECKING:
    from kube_actors.actor.tcp.config import TcpConfig, Tls, mutual_tls
    from kube_actors.actor.tcp.network import TcpNetwork
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.actor.tcp.config": ["TcpConfig", "Tls", "mutual_tls"],
            "kube_actors.actor.tcp.network": ["TcpNetwork"],
        },
    )

__all__ = [
    "BareStream",
    "TcpConfig",
    "TcpNetwork",
    "Tls",
    "accept_stream",
    "bind_shared_udp",
    "is_loopback",
    "listen_tcp",
    "listening",
    "mutual_tls",
    "rate_limited",
    "resolve",
    "serve_streams",
    "trusting",
]
