"""Detects which Linux features this machine offers an ordinary process, by trying them.

Each ``Feature`` is tried in a small process of its own, and only a success is cached. A missing
feature is described by a ``Lack``: a reason, and a command that fixes it. ``kube-actors doctor``
prints all features.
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
