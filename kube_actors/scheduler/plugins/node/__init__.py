"""Node-local plugins: filters and scores that depend only on the pod and one node.

One file per kube-scheduler plugin, each with a pure filter (``refuse``), a ``score``, or both;
``ask`` runs them in kube-scheduler's order. Results are cached for all pods with equal needs until
the node changes, so these plugins must read nothing else.
"""

from kube_actors.scheduler.plugins.node.affinity import UNNAMED
from kube_actors.scheduler.plugins.node.runner import ask, refuse

__all__ = ["UNNAMED", "ask", "refuse"]
