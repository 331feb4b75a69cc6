"""Fault injection between the API and its clients, by declarative ``FaultRule`` rules.

Rules apply to HTTP requests, so they work for clients in any language, and to the actors' requests
that have a user agent. The cluster's own components and ``Cluster.client`` send none, and are never
affected. Without rules or trace listeners, the cost per request is a check of an empty dict and an
empty list.
"""

from kube_actors.apiserver.faults.events import Step, plan, send_events, watched
from kube_actors.apiserver.faults.filters import check_filters
from kube_actors.apiserver.faults.injector import Injector
from kube_actors.apiserver.faults.responses import INJECTED, ResponseFaults
from kube_actors.apiserver.faults.rule_set import FaultRuleSet, Intercepted, Subject

__all__ = [
    "INJECTED",
    "Injector",
    "Intercepted",
    "FaultRuleSet",
    "ResponseFaults",
    "Step",
    "Subject",
    "check_filters",
    "plan",
    "send_events",
    "watched",
]
