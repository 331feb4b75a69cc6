"""The controller manager (kube-controller-manager) and its built-in controllers.

Each controller has a pure ``reconcile`` and one line in ``registry``; the reconcile loop in
``loop`` runs them all. ``run_controllers`` is one master's actor: it runs the controllers while it
holds the leader election Lease.

The garbage collector is at the top level; the other controllers are in folders by resource.
``kwok`` runs KWOK's stages.
"""

from kube_actors.controllers.actor import run_controllers
from kube_actors.controllers.config import (
    NODE_MONITOR_GRACE_S,
    NODE_MONITOR_PERIOD_S,
    ControllersConfig,
    SignToken,
)
from kube_actors.controllers.custom import (
    Context,
    ControllerHealth,
    CustomController,
    Result,
    crd_of,
    custom_resource,
    generation_changed,
)
from kube_actors.controllers.loop import Controller, Round, View, Watch
from kube_actors.controllers.registry import controllers, enabled_controllers, select_controllers
from kube_actors.controllers.switches import LOAD_BALANCER

__all__ = [
    "Context",
    "Controller",
    "ControllerHealth",
    "CustomController",
    "Result",
    "crd_of",
    "custom_resource",
    "enabled_controllers",
    "generation_changed",
    "LOAD_BALANCER",
    "select_controllers",
    "ControllersConfig",
    "NODE_MONITOR_GRACE_S",
    "NODE_MONITOR_PERIOD_S",
    "Round",
    "SignToken",
    "View",
    "Watch",
    "controllers",
    "run_controllers",
]
