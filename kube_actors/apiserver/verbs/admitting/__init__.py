"""The way of a write through admission: rules, policies and webhooks change it, others judge it.

``changed`` comes before an object is completed and validated, ``judged`` before it is stored or
deleted; what a subresource was sent in the object's place goes through those ``as_sent``, and what
a connection is asked for through ``connected``. Whoever
refuses raises the ``StatusError`` that kube-apiserver gives; without policies and webhooks nothing
is done.
"""

from kube_actors.apiserver.verbs.admitting.way import (
    changed,
    changed_as_sent,
    connected,
    is_extended,
    judged,
    judged_as_sent,
)

__all__ = ["changed", "changed_as_sent", "connected", "is_extended", "judged", "judged_as_sent"]
