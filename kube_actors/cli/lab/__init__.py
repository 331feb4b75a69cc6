"""``kube-actors lab``: run consensus protocols under faults.

Only the command group is exported. ``--help`` does not import the simulator.
"""

from kube_actors.cli.lab.group import lab

__all__ = ["lab"]
