"""An operator's deployment as it ships: a Helm chart, a kustomization or plain manifests.

``read_deployment`` renders it, finds the operator's workload and makes its webhooks' certificates.
During a run, ``Pod`` gives the operator its container's environment, arguments and volumes, and
routes its admission and conversion webhooks to it.
"""

from kube_actors.operators.deployment.arguments import program_arguments, split_command
from kube_actors.operators.deployment.deployment import (
    AmbiguousWorkload,
    Deployment,
    read_deployment,
    with_namespaces,
)
from kube_actors.operators.deployment.pod import Pod

__all__ = [
    "AmbiguousWorkload",
    "Deployment",
    "Pod",
    "program_arguments",
    "read_deployment",
    "split_command",
    "with_namespaces",
]
