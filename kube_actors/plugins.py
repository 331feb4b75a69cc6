"""Everything that a program needs to extend a cluster with its own Python code.

Pass ``CustomController``, ``SchedulerPlugin``, ``Mutating`` and ``Validating`` objects to
``Cluster``. ``Cluster.spawn`` runs an ``Actor``, which exchanges classes declared with ``message``.
An image that maps to an async function gets a ``Container``.
"""

from kube_actors.actor import Actor, message
from kube_actors.api.resource_classes import ObjectMeta, OwnerReference
from kube_actors.apiserver import AdmissionContext, Mutating, Validating
from kube_actors.controllers import (
    Context,
    ControllerHealth,
    CustomController,
    Result,
    crd_of,
    custom_resource,
    generation_changed,
)
from kube_actors.node.runtimes.programs import Container, HttpClient, Response
from kube_actors.scheduler import NodeView, SchedulerPlugin

__all__ = [
    "Actor",
    "AdmissionContext",
    "Container",
    "Context",
    "ControllerHealth",
    "CustomController",
    "HttpClient",
    "Mutating",
    "NodeView",
    "ObjectMeta",
    "OwnerReference",
    "Response",
    "Result",
    "SchedulerPlugin",
    "Validating",
    "crd_of",
    "custom_resource",
    "generation_changed",
    "message",
]
