"""An operator for the tests that only judge records, which need no Linux."""

from unittest.mock import patch

from kube_actors.operators import Command
from kube_actors.operators.runners import command


def never_run(line="true"):
    """Return a ``Command`` on any platform. Nothing may start it."""
    with patch.object(command, "runs_processes", lambda: True):
        return Command(line, skip_idle=False)
