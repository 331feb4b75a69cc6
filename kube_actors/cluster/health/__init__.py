"""Health checks of the masters. The load balancer uses the results, and changes are logged."""

from kube_actors.cluster.health.health import Health
from kube_actors.cluster.health.journal import Journal

__all__ = ["Health", "Journal"]
