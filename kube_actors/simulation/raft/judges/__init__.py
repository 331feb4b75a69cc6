"""Checkers of a Raft group. They run after every step, and on the clients' history at the end."""

from kube_actors.simulation.raft.judges.history import check_history, judge
from kube_actors.simulation.raft.judges.invariants import Ledger
from kube_actors.simulation.raft.judges.properties import PROPERTIES, agree, violated

__all__ = ["Ledger", "PROPERTIES", "agree", "check_history", "judge", "violated"]
