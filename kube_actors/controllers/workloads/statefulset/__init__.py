"""The StatefulSet controller: ordered pods with stable names and their own PVCs.

Each ordinal's revision, pod construction, PVC ownership and the next step are computed separately.
"""

from kube_actors.controllers.workloads.statefulset.statefulset import STATEFULSET

__all__ = ["STATEFULSET"]
