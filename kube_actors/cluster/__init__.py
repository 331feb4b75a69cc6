"""The embedding API: build and run a cluster from a configuration.

``Cluster`` is the entry point. The other modules implement its masters, nodes, load balancer,
health checks and fault injection.

The checks ``always`` and ``eventually`` are here too.
"""

from kube_actors.cluster.addresses import NoFreeBlock, claim_block, hosts_and_subnets_in
from kube_actors.cluster.checks import Condition
from kube_actors.cluster.cluster import Cluster, ClusterArguments, ClusterOptions
from kube_actors.cluster.config.cluster import (
    ClusterConfig,
    IpFamily,
    PodNetworkName,
    PreferPrivate,
)
from kube_actors.cluster.config.nodes import NODES_MAX, Isolation, NodeSpec, RuntimeName
from kube_actors.cluster.config.timings import Timings
from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.cluster.config_file import (
    cluster_arguments,
    cluster_schema,
    expand_groups,
    read_cluster_file,
)
from kube_actors.cluster.data_layout import record_nodes, stored_node_count
from kube_actors.cluster.directory import (
    DataDirectoryError,
    DataDirectoryInUse,
    check_not_in_rebuild,
    cluster_directory,
    record_master_count,
    restoring_store,
    stored_master_count,
    sweep_scratch,
)
from kube_actors.cluster.entry_point import run
from kube_actors.cluster.faults import FaultHandle, Faults, UnknownTarget
from kube_actors.cluster.host_loop import FORKED, NotRunning, fork_with_loop
from kube_actors.cluster.keys import ADMIN_GROUP, ADMIN_USER, cluster_number
from kube_actors.cluster.kubeconfig.file import (
    check_kubeconfig,
    has_one_cluster,
    in_kubeconfig,
    write_kubeconfig,
)
from kube_actors.cluster.lifecycle import AlreadyRunning
from kube_actors.cluster.master import Engine
from kube_actors.cluster.mirror import Mirror
from kube_actors.cluster.readiness import NotReady
from kube_actors.cluster.simulated import EPOCH_S, simulating
from kube_actors.cluster.spawning import SpawnedActor
from kube_actors.cluster.store_administration import StoreAdministration
from kube_actors.faults import FaultRule
from kube_actors.node.images import Image, PythonImage

__all__ = [
    "AlreadyRunning",
    "Cluster",
    "ClusterConfig",
    "Condition",
    "DataDirectoryError",
    "DataDirectoryInUse",
    "Engine",
    "FaultHandle",
    "FaultRule",
    "Faults",
    "Image",
    "InvalidConfig",
    "IpFamily",
    "Isolation",
    "Mirror",
    "NodeSpec",
    "NotReady",
    "NotRunning",
    "PodNetworkName",
    "PythonImage",
    "RuntimeName",
    "SpawnedActor",
    "Timings",
    "UnknownTarget",
    "run",
    "write_kubeconfig",
]
