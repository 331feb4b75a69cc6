"""The HorizontalPodAutoscaler (HPA) controller.

What a metric says, how many pods that makes, and how fast a workload may follow are decided apart
from each other. Metrics are read from the API groups that other servers stand behind:
``metrics.k8s.io``, ``custom.metrics.k8s.io`` and ``external.metrics.k8s.io``.
"""

from kube_actors.controllers.autoscaling.autoscaler import AUTOSCALER

__all__ = ["AUTOSCALER"]
