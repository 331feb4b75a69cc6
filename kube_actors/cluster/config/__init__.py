"""Cluster configuration: immutable, and validated before anything starts.

A wrong setting raises ``InvalidConfig``, which names the argument and what it takes.
"""

from kube_actors.cluster.config.cluster import (
    MASTER_COUNTS,
    QUOTA_BYTES,
    ClusterConfig,
    IpFamily,
    PodNetworkName,
    PreferPrivate,
    check_election,
    master_count_error,
    pod_network_settings,
    scheduler_with,
)
from kube_actors.cluster.config.images import split_images
from kube_actors.cluster.config.nodes import (
    CRI_SOCKET,
    ISOLATIONS,
    NODES_MAX,
    RUNTIMES,
    Isolation,
    NodeSpec,
    RuntimeName,
    node_specs,
)
from kube_actors.cluster.config.timings import Timings
from kube_actors.cluster.config.validators import InvalidConfig, check_argument

__all__ = [
    "CRI_SOCKET",
    "ClusterConfig",
    "ISOLATIONS",
    "InvalidConfig",
    "IpFamily",
    "Isolation",
    "MASTER_COUNTS",
    "NODES_MAX",
    "NodeSpec",
    "PodNetworkName",
    "PreferPrivate",
    "QUOTA_BYTES",
    "RUNTIMES",
    "RuntimeName",
    "Timings",
    "check_argument",
    "check_election",
    "master_count_error",
    "node_specs",
    "pod_network_settings",
    "scheduler_with",
    "split_images",
]
