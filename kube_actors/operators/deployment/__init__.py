"""An operator's deployment as it ships: a Helm chart, a kustomization or plain manifests.

``read_deployment`` renders it, finds the operator's workload and makes its webhooks' certificates.
During a run, ``Pod`` gives the operator its container's environment, arguments and volumes, and
routes its admission and conversion webhooks to it. Images, init containers and sidecars are not
run.
"""

from kube_actors.operators.deployment.deployment import Deployment, read_deployment, with_namespaces
from kube_actors.operators.deployment.pod import Pod
from kube_actors.operators.deployment.rendering import find_chart, is_rendered, render

__all__ = [
    "Deployment",
    "Pod",
    "find_chart",
    "is_rendered",
    "read_deployment",
    "render",
    "with_namespaces",
]
