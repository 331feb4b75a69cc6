"""How actors begin, fail and end: a system, its supervisors, and what an actor is given.

A ``Supervisor`` runs actors and starts again what crashes, as in Erlang/OTP: one for one, one
for all, rest for one, with backoff and a bound. ``ActorSystem`` holds what they share: a
network, a clock, a seed and the timers. It decides nothing about messages.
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
