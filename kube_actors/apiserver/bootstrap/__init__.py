"""Cluster bootstrap: the default objects, created by whichever apiserver starts first.

The objects are pure data, written in transactions that never overwrite existing ones. Default roles
and bindings are reconciled at every start. API Priority and Fairness objects and APIServices are
reconciled for as long as an apiserver runs.
"""

from kube_actors.apiserver.bootstrap.api_services import run_api_services
from kube_actors.apiserver.bootstrap.bootstrap import (
    is_bootstrapped,
    run_bootstrap,
    run_bootstrap_after_relists,
    run_trust,
)
from kube_actors.apiserver.bootstrap.flow_control import run_flow_control
from kube_actors.apiserver.bootstrap.objects import ip_address_of, kubernetes_service
from kube_actors.apiserver.bootstrap.relocation import relocate

__all__ = [
    "ip_address_of",
    "is_bootstrapped",
    "kubernetes_service",
    "relocate",
    "run_api_services",
    "run_bootstrap",
    "run_bootstrap_after_relists",
    "run_flow_control",
    "run_trust",
]
