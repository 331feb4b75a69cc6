"""Handlers for the subresources other than ``status``, such as ``log``, ``exec`` and ``scale``.

``find_subresource`` and ``find_review`` look up the handler of a request.
"""

from kube_actors.apiserver.subresources.binding import bind
from kube_actors.apiserver.subresources.reviews import find_review
from kube_actors.apiserver.subresources.table import find_subresource

__all__ = ["bind", "find_review", "find_subresource"]
