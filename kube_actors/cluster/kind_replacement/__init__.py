"""The rules that ``kube-actors run`` and the pytest plugin share to replace a kind cluster.

Unmodified clients find the cluster through the environment. Their first request comes after the
cluster's default objects exist, and no pod runs without namespaces unless the user has asked.
"""

from kube_actors.cluster.kind_replacement.environment import (
    KUBECONFIG_VARIABLE,
    OWN_KUBECONFIG,
    client_environment,
    command_environment,
    kube_directories,
    temporary_kubeconfig,
    user_kubeconfigs,
    write_temporary_kubeconfig,
)
from kube_actors.cluster.kind_replacement.start import (
    describe_cluster,
    describe_pods,
    describe_size,
    describe_switches,
    machine_runtime,
    prepare_for_tests,
    wait_for_defaults,
)

__all__ = [
    "kube_directories",
    "user_kubeconfigs",
    "KUBECONFIG_VARIABLE",
    "OWN_KUBECONFIG",
    "client_environment",
    "command_environment",
    "describe_cluster",
    "describe_pods",
    "describe_size",
    "describe_switches",
    "machine_runtime",
    "prepare_for_tests",
    "temporary_kubeconfig",
    "wait_for_defaults",
    "write_temporary_kubeconfig",
]
