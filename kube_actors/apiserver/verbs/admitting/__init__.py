"""The way of a write through admission: rules, policies and webhooks change it, others judge it.

``changed`` comes before an object is completed and validated, ``judged`` before it is stored or
deleted; what a subresource was sent in the object's place goes through those ``as_sent``, and what
a connection is asked for through ``connected``. Whoever
refuses raises the ``StatusError`` that kube-apiserver gives; without policies and webhooks nothing
is done. ``plan_renewal`` is the short way, for a Lease that is only renewed.
"""

from kube_actors.apiserver.verbs.admitting.renewal import plan_renewal
from kube_actors.apiserver.verbs.admitting.way import (
    changed,
    changed_as_sent,
    connected,
    judged,
    judged_as_sent,
)

__all__ = ["changed", "changed_as_sent", "connected", "judged", "judged_as_sent", "plan_renewal"]
