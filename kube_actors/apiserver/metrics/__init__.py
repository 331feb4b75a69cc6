"""The apiserver's Prometheus metrics for API and store requests, with kube-apiserver's names.

A request costs one lookup and a few additions. ``MEANINGS`` has the HELP text of every metric,
including those recorded elsewhere.
"""

from kube_actors.apiserver.metrics.admission import AdmissionTimer
from kube_actors.apiserver.metrics.requests import MEANINGS, RequestCounts, WaitTimer
from kube_actors.apiserver.metrics.store import MeasuredStore

__all__ = ["AdmissionTimer", "MEANINGS", "MeasuredStore", "RequestCounts", "WaitTimer"]
