"""The features that this machine offers an ordinary process, found out by trying them.

Each ``Feature`` is tried in a small process of its own, until it has worked once. A lack
has a reason and the command that mends it. ``kube-actors doctor`` prints them all.
"""

from kube_actors.host.features.cgroups import (
    CGROUP_ROOT,
    CONTROLLERS,
    find_parents,
    has_controllers,
)
from kube_actors.host.features.feature import Feature, Lack, find_program
from kube_actors.host.features.namespaces import (
    FUSE,
    NAMESPACES,
    NETWORK_NAMESPACES,
    NETWORK_TOOLS,
    NFTABLES,
    SUBORDINATE_IDS,
    missing_packages,
)
from kube_actors.host.features.table import (
    FEATURES,
    LOOP_DEVICES,
    OCI_RUNTIME,
    PTRACE,
    oci_program,
    open_loop_device,
)

__all__ = [
    "CGROUP_ROOT",
    "CONTROLLERS",
    "FEATURES",
    "FUSE",
    "LOOP_DEVICES",
    "NAMESPACES",
    "NETWORK_NAMESPACES",
    "NETWORK_TOOLS",
    "NFTABLES",
    "OCI_RUNTIME",
    "PTRACE",
    "SUBORDINATE_IDS",
    "Feature",
    "Lack",
    "find_parents",
    "find_program",
    "has_controllers",
    "missing_packages",
    "oci_program",
    "open_loop_device",
]
