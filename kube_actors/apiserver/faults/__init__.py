"""Fault injection between the API and its clients, by declarative ``FaultRule`` rules.

Rules apply to HTTP requests, so they work for clients in any language. The cluster's own components
and ``Cluster.client`` use the actor channel and are never affected. Without rules or trace
listeners, the cost per request is a check of an empty dict and an empty list.
"""

from kube_actors.apiserver.faults.events import Step, plan, trace_events, watched
from kube_actors.apiserver.faults.filters import check_filters
from kube_actors.apiserver.faults.injector import INJECTED, Injector, cut_short
from kube_actors.apiserver.faults.rule_set import FaultRuleSet, Intercepted, Subject

__all__ = [
    "INJECTED",
    "Injector",
    "Intercepted",
    "FaultRuleSet",
    "Step",
    "Subject",
    "check_filters",
    "cut_short",
    "plan",
    "trace_events",
    "watched",
]
