"""The apiserver's Prometheus metrics for API and store requests, with kube-apiserver's names.

A request costs one lookup and a few additions. ``MEANINGS`` has the HELP text of every metric,
including those recorded elsewhere.
"""

from kube_actors.apiserver.metrics.admission import Admitting
from kube_actors.apiserver.metrics.requests import MEANINGS, RequestCounts, Waited
from kube_actors.apiserver.metrics.store import MeasuredStore

__all__ = ["Admitting", "MEANINGS", "MeasuredStore", "RequestCounts", "Waited"]
