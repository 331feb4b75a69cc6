"""The rules that ``kube-actors run`` and the pytest plugin share to replace a kind cluster.

Unmodified clients find the cluster through the environment. Their first request comes after the
cluster's default objects exist, and no pod runs without namespaces unless the user has asked.
A command finds the test cluster in place of the user's own, or does not start.
Between tests, the cluster can be reset to a baseline.
"""

from kube_actors.cluster.kind_replacement.baseline import Baseline, NotRestored
from kube_actors.cluster.kind_replacement.environment import (
    OWN_KUBECONFIG,
    client_environment,
    command_environment,
    temporary_kubeconfig,
    write_launcher,
    write_temporary_kubeconfig,
)
from kube_actors.cluster.kind_replacement.hiding import (
    ALLOW_OWN_CLUSTERS,
    Hiding,
    has_credentials,
    hide_credentials,
    require_hiding,
)
from kube_actors.cluster.kind_replacement.resets import Resets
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
    "ALLOW_OWN_CLUSTERS",
    "OWN_KUBECONFIG",
    "Baseline",
    "Hiding",
    "NotRestored",
    "Resets",
    "client_environment",
    "command_environment",
    "describe_cluster",
    "describe_pods",
    "describe_size",
    "describe_switches",
    "has_credentials",
    "hide_credentials",
    "machine_runtime",
    "prepare_for_tests",
    "require_hiding",
    "temporary_kubeconfig",
    "wait_for_defaults",
    "write_launcher",
    "write_temporary_kubeconfig",
]
