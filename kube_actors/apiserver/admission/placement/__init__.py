"""Admission plugins that affect pod placement and priority. Each plugin has its own file."""

from kube_actors.apiserver.admission.placement import (
    node_selector,
    node_taints,
    priority,
    resize,
    runtime_class,
    tolerations,
    topology,
)

__all__ = [
    "node_selector",
    "node_taints",
    "priority",
    "resize",
    "runtime_class",
    "tolerations",
    "topology",
]
