"""Runs the operator under test: a ``Command`` in real time, or a ``Program`` on virtual time.

A ``Command`` may be in any language; a ``Program`` is Python. Both find the cluster through
$KUBECONFIG, connect over HTTP, and are killed without a graceful shutdown. An ``OperatorImage`` is
a ``Command`` that runs the containers of the operator's own pod.
"""

from kube_actors.operators.runners.command import Command
from kube_actors.operators.runners.image import OperatorImage
from kube_actors.operators.runners.loops import ForkableLoop
from kube_actors.operators.runners.program import (
    Program,
    as_command,
    as_given,
    at_date,
    runs_directory,
)
from kube_actors.operators.runners.protocol import (
    Operator,
    OperatorInstance,
    Output,
    Ports,
    RealNetwork,
    Resumable,
    Stage,
    given_arguments,
)
from kube_actors.operators.runners.refusals import A_POD
from kube_actors.operators.runners.sandbox import require_sandbox
from kube_actors.operators.runners.servers import Servers

__all__ = [
    "runs_directory",
    "require_sandbox",
    "A_POD",
    "Command",
    "ForkableLoop",
    "Operator",
    "OperatorImage",
    "OperatorInstance",
    "Output",
    "Ports",
    "Program",
    "RealNetwork",
    "Resumable",
    "Servers",
    "Stage",
    "as_command",
    "as_given",
    "at_date",
    "given_arguments",
]
