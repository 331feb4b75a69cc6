"""Dashboard backend: a running cluster's objects, their history and recent API requests.

Viewers poll for changes. There is no per-viewer state, and no cost while nobody is viewing.

``kube-actors trace`` uses the same queries.
"""

from kube_actors.cluster.dashboard.app import DashboardApp
from kube_actors.cluster.dashboard.inspector import InspectionHandler

__all__ = ["InspectionHandler", "DashboardApp"]
