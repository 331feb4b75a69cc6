"""The consensus laboratory: write a consensus protocol as a ``Node`` and run it under faults.

Throughout this package a node is a member of the protocol's group, not a Kubernetes Node.
``load_protocol`` finds a protocol, ``simulate`` runs one seed, and ``run_seeds`` runs many and
shrinks the faults of the first failing seed. The package imports nothing of Kubernetes.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.consensus import (
    Effects,
    LabError,
    Node,
    Protocol,
    Registers,
    Request,
    Status,
    load_protocol,
)
from kube_actors.lab.exhaustive import Bounds, Exploration, Limits, Progress, explore
from kube_actors.lab.experiments import Estimate, Experiment, Results, Row, compare
from kube_actors.lab.models import Model
from kube_actors.lab.randomized import (
    Counterexample,
    Outcome,
    Setup,
    Summary,
    random_schedule,
    replay,
    run_seeds,
    shrink,
    simulate,
)
from kube_actors.lab.stepper import Stepper, Trace
from kube_actors.workloads import Workload

__all__ = [
    "Bounds",
    "Counterexample",
    "Effects",
    "Estimate",
    "Experiment",
    "Exploration",
    "LabError",
    "Limits",
    "Model",
    "Node",
    "Outcome",
    "Progress",
    "Protocol",
    "Registers",
    "Request",
    "Results",
    "Row",
    "Setup",
    "Status",
    "Stepper",
    "Trace",
    "Workload",
    "compare",
    "explore",
    "Summary",
    "load_protocol",
    "random_schedule",
    "replay",
    "run_seeds",
    "shrink",
    "simulate",
    "NodeClient",
    "Rejected",
    "connect",
    "serve",
]

if TYPE_CHECKING:
    from kube_actors.lab.serving import NodeClient, Rejected, connect, serve
else:
    __getattr__, __dir__ = lazy_exports(
        __name__, {"kube_actors.lab.serving": ["NodeClient", "Rejected", "connect", "serve"]}
    )
