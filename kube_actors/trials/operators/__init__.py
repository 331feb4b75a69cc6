"""Who is tried: a ``Command`` of any language in real time, or a ``Program`` on virtual time.

Both find the cluster by $KUBECONFIG, come to it by HTTP and die without a last word.
"""

from kube_actors.trials.operators.command import Command
from kube_actors.trials.operators.program import Program
from kube_actors.trials.operators.protocol import Life, Operator, Output, Stage

__all__ = ["Command", "Life", "Operator", "Output", "Program", "Stage"]
