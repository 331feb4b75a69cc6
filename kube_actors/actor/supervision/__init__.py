"""Actor lifecycle: the actor system, supervisors and the ``Actor`` handle.

A ``Supervisor`` runs actors and restarts those that crash, as in Erlang/OTP: one for one, one for
all or rest for one, with backoff and a restart limit. ``ActorSystem`` holds what actors share: a
network, a clock, a seed and the timers. Message handling is not part of this package.

Passivation of idle actors and the link monitor are here too.
"""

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

__all__ = [
    "Workers",
    "Actor",
    "ActorSystem",
    "OnDemandHandler",
    "Child",
    "ChildStatistics",
    "Escalated",
    "InjectedCrash",
    "Restart",
    "State",
    "Strategy",
    "Supervisor",
    "SupervisorStatistics",
    "Tasks",
    "serve_metrics",
]
