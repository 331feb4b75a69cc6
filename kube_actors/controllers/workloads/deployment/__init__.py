"""The Deployment controller, which rolls out pod templates through ReplicaSets.

ReplicaSet sizes, revisions and the status are computed separately.
"""

from kube_actors.controllers.workloads.deployment.deployment import DEPLOYMENT

__all__ = ["DEPLOYMENT"]
