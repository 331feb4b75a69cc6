"""Commands for operator authors. ``test`` searches for bugs, and ``trace`` shows API requests."""

from kube_actors.cli.operators.trace import trace
from kube_actors.cli.operators.trial import test

__all__ = ["test", "trace"]
