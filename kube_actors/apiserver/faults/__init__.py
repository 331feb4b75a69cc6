"""Faults on purpose between the API and its clients, by rules that are data (``debug.FaultRule``).

A rule strikes requests of the HTTP door, in whatever language their client is written. The
cluster's own components and ``Cluster.client`` come through the channel and are never struck. While
no rule stands and nobody listens, a request costs a look at an empty dict and an empty list.
"""

from kube_actors.apiserver.faults.book import RuleBook, Subject
from kube_actors.apiserver.faults.events import Step, plan, trace_events, watched
from kube_actors.apiserver.faults.injector import Injector, cut_short

__all__ = [
    "Injector",
    "RuleBook",
    "Step",
    "Subject",
    "cut_short",
    "plan",
    "trace_events",
    "watched",
]
