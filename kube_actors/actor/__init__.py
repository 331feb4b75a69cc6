"""Actor runtime: mailboxes, messaging and supervision.

An actor is one async function with one mailbox, run by a ``Supervisor`` inside an ``ActorSystem``.
It sends instances of ``message`` classes to addresses with ``tell``, ``call`` and ``stream``. Every
message is serialized as msgpack and crosses a ``Network`` that supports fault injection. Runs on
asyncio and trio.

The top-level modules define addresses, messages and their tags, errors, link fault rules and the
in-memory network.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors._base.links import LinkQuality
from kube_actors.actor.address import Address, covering
from kube_actors.actor.errors import (
    ActorCrashed,
    ActorEnded,
    ActorError,
    DeadlineExceeded,
    ExternalError,
    MalformedMessage,
    Overloaded,
    Unreachable,
)
from kube_actors.actor.event_log import event_of, format_field, log_event
from kube_actors.actor.faulty_network import FaultyNetwork
from kube_actors.actor.loop import Clock, WaitQueue
from kube_actors.actor.memory_network import MemoryNetwork
from kube_actors.actor.message import Blob, known_tags, message, register, tag_of
from kube_actors.actor.messaging import (
    Delivery,
    Frame,
    Network,
    Overflow,
    StreamReader,
    StreamWriter,
    decode,
    encode,
)
from kube_actors.actor.metrics import Histogram, Metrics, MetricsText, ReadMetrics, read_help_texts
from kube_actors.actor.restricted_network import ForbiddenAddress, RestrictedNetwork
from kube_actors.actor.supervision.actor import Actor
from kube_actors.actor.supervision.child import (
    Child,
    ChildStatistics,
    Restart,
    State,
    SupervisorStatistics,
)
from kube_actors.actor.supervision.metrics_endpoint import serve_metrics
from kube_actors.actor.supervision.on_demand import OnDemandHandler
from kube_actors.actor.supervision.passivation import Tasks
from kube_actors.actor.supervision.record import InjectedCrash
from kube_actors.actor.supervision.restarts import Strategy
from kube_actors.actor.supervision.supervisor import Escalated, Supervisor
from kube_actors.actor.supervision.system import ActorSystem
from kube_actors.actor.supervision.workers import Workers

if TYPE_CHECKING:
    from kube_actors.actor.tcp import TcpConfig, TcpNetwork, Tls, mutual_tls
else:
    __getattr__, __dir__ = lazy_exports(
        __name__, {"kube_actors.actor.tcp": ["TcpConfig", "TcpNetwork", "Tls", "mutual_tls"]}
    )

ONE_FOR_ONE = Strategy.ONE_FOR_ONE
ONE_FOR_ALL = Strategy.ONE_FOR_ALL
REST_FOR_ONE = Strategy.REST_FOR_ONE

__all__ = [
    "Actor",
    "ActorError",
    "ActorSystem",
    "Address",
    "Child",
    "Clock",
    "DeadlineExceeded",
    "Delivery",
    "Escalated",
    "LinkQuality",
    "MemoryNetwork",
    "Metrics",
    "ONE_FOR_ALL",
    "ONE_FOR_ONE",
    "Overflow",
    "Overloaded",
    "REST_FOR_ONE",
    "Restart",
    "StreamReader",
    "StreamWriter",
    "Supervisor",
    "TcpConfig",
    "TcpNetwork",
    "Tls",
    "Unreachable",
    "message",
    "mutual_tls",
]
