"""Containers that are coroutines, ASGI apps or Python images, on a simulated node.

``ProgramRuntime`` runs them as tasks of one actor per pod. Each pod is a host on the simulated
network, so network faults apply and a seed decides the run. Nothing here opens a real port, and
volumes stay in the cluster's directory.
"""

from kube_actors.node.runtimes.programs.container import Container, Program, check_program
from kube_actors.node.runtimes.programs.http import HttpClient, Response
from kube_actors.node.runtimes.programs.runtime import ProgramRuntime, Programs
from kube_actors.node.runtimes.programs.storage import Storage

__all__ = [
    "Container",
    "HttpClient",
    "Program",
    "ProgramRuntime",
    "Programs",
    "Response",
    "Storage",
    "check_program",
]
