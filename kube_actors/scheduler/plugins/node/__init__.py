"""Node-local plugins: filters and scores that depend only on the pod and one node.

There is one file per kube-scheduler plugin, and ``runner`` runs them in kube-scheduler's order.
Results are cached for all pods with the same requirements until the node changes, so these plugins
must read nothing else.
"""

from kube_actors.scheduler.plugins.node.affinity import NOT_NAMED_BY_AFFINITY
from kube_actors.scheduler.plugins.node.runner import filter_and_score, filter_node

__all__ = ["NOT_NAMED_BY_AFFINITY", "filter_and_score", "filter_node"]
