"""Users' own controllers, run by the same reconcile loop as the built-in ones.

A ``CustomController`` is a reconcile function with the kinds that it watches and owns. The function
returns the children and status that should exist, and the loop writes them and retries with
backoff. ``custom_resource`` derives a CustomResourceDefinition from a class.
"""

from kube_actors.api.resource_classes import crd_of, custom_resource
from kube_actors.controllers.custom.context import Context, Result
from kube_actors.controllers.custom.controller import CustomController, run_under_test
from kube_actors.controllers.custom.health import ControllerHealth
from kube_actors.controllers.custom.predicates import generation_changed

__all__ = [
    "Context",
    "ControllerHealth",
    "CustomController",
    "Result",
    "crd_of",
    "custom_resource",
    "generation_changed",
    "run_under_test",
]
