"""Finds the bug in any operator: one story, told without faults and then again and again with some.

The faultless run is the oracle and the map, as for Sieve (Sun et al., OSDI 2022): every other run
must end as it did, and each of its requests and events is a place where something can go wrong.
The operator is a ``Command`` in any language, in real time, or a Python ``Program`` as it is, on
virtual time. Nothing happens to it that Kubernetes does not allow.
"""

from kube_actors.operators.checks import Check, check_failure, read_checks
from kube_actors.operators.comparison import Mask
from kube_actors.operators.mishaps import MISHAPS, Mishap
from kube_actors.operators.record import NOISE, ORACLES, Change, Key, Moment, Record, Remark, veiled
from kube_actors.operators.report import write_report
from kube_actors.operators.run import live_through
from kube_actors.operators.runners import Command, Program
from kube_actors.operators.search import search
from kube_actors.operators.trial import BadTrial, Trial
from kube_actors.operators.verdict import Finding, OperatorBroken, Verdict

__all__ = [
    "Check",
    "check_failure",
    "read_checks",
    "NOISE",
    "Change",
    "Key",
    "Moment",
    "Remark",
    "veiled",
    "Mask",
    "MISHAPS",
    "ORACLES",
    "BadTrial",
    "Command",
    "Finding",
    "Mishap",
    "OperatorBroken",
    "Program",
    "Record",
    "Trial",
    "Verdict",
    "live_through",
    "search",
    "write_report",
]
