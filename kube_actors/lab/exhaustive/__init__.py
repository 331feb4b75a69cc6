"""Exhaustive search: every order of deliveries, timeouts, requests and faults, within bounds.

``explore`` searches breadth-first, so a counterexample is as short as possible; it is replayed
before it is reported. The result says if a limit ended the search. The bounds cap the numbers of
timeouts, requests and faults. A search can widen them until its time limit, and take random walks
beyond them. Liveness is judged by walks without faults.

States are stored as fingerprints, and reduced by symmetry.
"""

from kube_actors.lab.exhaustive.breadth_first import Limits, Progress
from kube_actors.lab.exhaustive.explore import Exploration, explore
from kube_actors.lab.exhaustive.space import Bounds

__all__ = ["Bounds", "Exploration", "Limits", "Progress", "explore"]
