"""What every cluster has from the start: written once, by whichever apiserver comes first.

The objects themselves are pure data; writing them is one transaction each, never over what is
there. Of these default roles and bindings are completed at every start, and the objects of priority
and fairness and of API services are looked after as long as an apiserver runs.
"""

from kube_actors.apiserver.bootstrap.api_services import run_api_services
from kube_actors.apiserver.bootstrap.bootstrap import (
    is_bootstrapped,
    run_bootstrap,
    run_bootstrap_after_relists,
)
from kube_actors.apiserver.bootstrap.flow_control import run_flow_control
from kube_actors.apiserver.bootstrap.objects import kubernetes_service
from kube_actors.apiserver.bootstrap.relocation import relocate

__all__ = [
    "is_bootstrapped",
    "kubernetes_service",
    "relocate",
    "run_api_services",
    "run_bootstrap",
    "run_bootstrap_after_relists",
    "run_flow_control",
]
