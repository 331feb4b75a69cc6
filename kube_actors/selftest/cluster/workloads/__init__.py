"""Specialized workloads of a simulated cluster, as async functions to add to a ``Plan``.

Many of their requests are rejected; the checkers decide from the history whether the cluster
behaved correctly.
"""

from kube_actors.selftest.cluster.workloads.anti_affinity import run_anti_affinity_pods
from kube_actors.selftest.cluster.workloads.claims import claim_and_release
from kube_actors.selftest.cluster.workloads.devices import (
    compete_for_devices,
    devices_are_free,
    offer_devices,
)
from kube_actors.selftest.cluster.workloads.node_churn import churn_nodes
from kube_actors.selftest.cluster.workloads.range_delete import write_and_delete_range
from kube_actors.selftest.cluster.workloads.resource_quota import exhaust_resource_quota
from kube_actors.selftest.cluster.workloads.server_side_apply import apply_concurrently
from kube_actors.selftest.cluster.workloads.store_quota import exhaust_store_quota

__all__ = [
    "apply_concurrently",
    "churn_nodes",
    "claim_and_release",
    "compete_for_devices",
    "devices_are_free",
    "exhaust_resource_quota",
    "exhaust_store_quota",
    "offer_devices",
    "run_anti_affinity_pods",
    "write_and_delete_range",
]
