"""``kube-actors lab``: run consensus protocols under faults."""

from kube_actors.cli.lab.group import lab

__all__ = ["lab"]
