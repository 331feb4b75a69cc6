"""Faults that only operator tests inject, because they are tied to the operator's requests."""

from kube_actors._base.frozen import frozen
from kube_actors.faults.catalogue import Fault, register

_OPERATOR = ("operator",)


@register("crash-before", "operator", _OPERATOR, lasting=False)
@frozen
class CrashBefore(Fault):
    """Crash the operator just before the API server would execute one of its writes."""


@register("crash-after", "operator", _OPERATOR, lasting=False)
@frozen
class CrashAfter(Fault):
    """Crash the operator after one of its writes is executed, before it gets the response."""


@register("conflict", "operator", _OPERATOR, lasting=False)
@frozen
class Conflict(Fault):
    """Change an object just before the operator writes it, so that its version is outdated."""


@register("time-travel", "operator", _OPERATOR)
@frozen
class TimeTravel(Fault):
    """Restart the operator against an API server whose cache lags behind what it has seen."""
