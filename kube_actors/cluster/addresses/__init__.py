"""Cluster addressing and pod networking.

Covers the loopback address block, the ``kubernetes`` Service and cluster DNS.
"""

from kube_actors.cluster.addresses.api_endpoint import run_api_endpoint
from kube_actors.cluster.addresses.dns import (
    announce_dns,
    dns_endpoint,
    dns_objects,
    dns_sockets,
    pods_dns,
    probe_cluster_dns,
    shared_socket,
)
from kube_actors.cluster.addresses.plan import (
    SIMULATED_PLAN,
    AddressPlan,
    BlockClaim,
    NoFreeBlock,
    claim_block,
    hold_block,
    real_plan,
)
from kube_actors.cluster.addresses.private import hosts_and_subnets_in
from kube_actors.cluster.addresses.wiring import PodNetwork, open_pod_network

__all__ = [
    "AddressPlan",
    "BlockClaim",
    "NoFreeBlock",
    "SIMULATED_PLAN",
    "PodNetwork",
    "announce_dns",
    "probe_cluster_dns",
    "claim_block",
    "dns_objects",
    "dns_endpoint",
    "dns_sockets",
    "pods_dns",
    "real_plan",
    "hold_block",
    "hosts_and_subnets_in",
    "run_api_endpoint",
    "shared_socket",
    "open_pod_network",
]
