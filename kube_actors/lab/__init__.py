"""The consensus laboratory: write a protocol as a ``Node`` and run it under faults.

``load_protocol`` finds a protocol, ``simulate`` runs one seed, and ``shrink`` reduces the faults of
a run that failed. The package imports nothing of Kubernetes.
"""

from kube_actors.lab.loader import Protocol, load_protocol
from kube_actors.lab.node import Effects, LabError, Node, Request, Status
from kube_actors.lab.seeds import random_schedule, shrink
from kube_actors.lab.simulator import Outcome, Setup, simulate

__all__ = [
    "Effects",
    "LabError",
    "Node",
    "Outcome",
    "Protocol",
    "Request",
    "Setup",
    "Status",
    "load_protocol",
    "random_schedule",
    "shrink",
    "simulate",
]
