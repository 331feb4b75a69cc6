"""Health checks of the masters.

The load balancer routes by the results, and changes go to the event log.
"""

from kube_actors.cluster.health.health import Health
from kube_actors.cluster.health.journal import HealthLogger

__all__ = ["Health", "HealthLogger"]
