"""What an apiserver counts, by kube-apiserver's names: requests to it, and its own to the store.

A request costs a look-up and some additions. ``MEANINGS`` has a sentence for every name, those that
others count among them.
"""

from kube_actors.apiserver.metrics.admission import Admitting
from kube_actors.apiserver.metrics.requests import MEANINGS, RequestCounts, Waited
from kube_actors.apiserver.metrics.store import MeasuredStore

__all__ = ["Admitting", "MEANINGS", "MeasuredStore", "RequestCounts", "Waited"]
