"""Multi-process clusters: each master and node runs in its own process.

The actors are the same as in one process, connected over TCP with certificates from one directory.
"""

from kube_actors.cluster.processes.join import parse_endpoint, parse_join
from kube_actors.cluster.processes.master import DISK_LOOP_S, MasterOptions, MasterProcess
from kube_actors.cluster.processes.node import NodeOptions, NodeProcess
from kube_actors.cluster.processes.pki_directory import PkiDirectory, PkiError

__all__ = [
    "DISK_LOOP_S",
    "MasterOptions",
    "MasterProcess",
    "NodeOptions",
    "NodeProcess",
    "PkiDirectory",
    "PkiError",
    "parse_endpoint",
    "parse_join",
]
