"""Rules about where pods may run, and which goes first: a file for each plugin."""

from kube_actors.apiserver.admission.placement import (
    node_selector,
    node_taints,
    priority,
    runtime_class,
    tolerations,
)

__all__ = ["node_selector", "node_taints", "priority", "runtime_class", "tolerations"]
