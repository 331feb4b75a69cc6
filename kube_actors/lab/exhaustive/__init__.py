"""Exhaustive search: every order of deliveries, timeouts, requests and faults, within bounds.

``explore`` searches breadth-first, so a counterexample is a shortest one, and it is replayed
before it is reported. A search that a limit ends says so. It can widen its bounds until its
time is used, and take random walks beyond them. Liveness is judged by walks without faults.

States are stored as fingerprints, and reduced by symmetry.
"""

from kube_actors.lab.exhaustive.breadth_first import Limits, Progress
from kube_actors.lab.exhaustive.explore import Exploration, explore
from kube_actors.lab.exhaustive.space import Bounds

__all__ = ["Bounds", "Exploration", "Limits", "Progress", "explore"]
