"""Finds, in an operator's repository, the options with which ``kube-actors test`` runs it.

It looks for the installation, the program and a sample object, and gives a reason for each choice.
It reads files and renders charts, but runs none of the repository's code and writes nothing.
"""

from kube_actors.operators.discovery.choices import discover
from kube_actors.operators.discovery.repository import Choice, NotDiscovered

__all__ = ["Choice", "NotDiscovered", "discover"]
