"""Checkers of a Raft group. They run after every step, and on the clients' history at the end."""

from kube_actors.selftest.raft.checkers.history import check_history, check_linearizable
from kube_actors.selftest.raft.checkers.invariants import Ledger
from kube_actors.selftest.raft.checkers.properties import INVARIANTS, agree, violated

__all__ = ["Ledger", "INVARIANTS", "agree", "check_history", "check_linearizable", "violated"]
