"""The DaemonSet controller, which keeps one pod on every eligible node.

Node eligibility, pod changes and pod construction are separate steps.
"""

from kube_actors.controllers.workloads.daemonset.daemonset import DAEMONSET

__all__ = ["DAEMONSET"]
