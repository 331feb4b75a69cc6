"""Finds, in an operator's repository, the options with which ``kube-actors test`` runs it.

``Candidates`` ranks the operator's manifests, programs and sample objects from the files alone, and
``discover`` returns the first of each. ``Selection`` tries them in short runs, supplies what is
missing, and keeps the first candidate with which the operator does real work. Every choice comes
with its reason. A program that the user did not name runs in the sandbox.
"""

from kube_actors.operators.discovery.builds import build_prefix
from kube_actors.operators.discovery.choices import Candidates, discover
from kube_actors.operators.discovery.repository import Choice, NotDiscovered, Repository
from kube_actors.operators.discovery.selection import NothingWorks, Selection
from kube_actors.operators.discovery.suites import envtest_command

__all__ = [
    "build_prefix",
    "Candidates",
    "Choice",
    "NotDiscovered",
    "NothingWorks",
    "Repository",
    "Selection",
    "discover",
    "envtest_command",
]
