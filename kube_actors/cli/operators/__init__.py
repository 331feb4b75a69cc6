"""For who writes an operator: ``test`` looks for its bugs, ``trace`` shows what it asks."""

from kube_actors.cli.operators.trace import trace
from kube_actors.cli.operators.trial import test

__all__ = ["test", "trace"]
