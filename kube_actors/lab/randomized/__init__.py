"""Randomized simulation of a protocol on virtual time, with clients, disks, clocks and faults.

``simulate`` runs one seed. ``run_seeds`` runs many, each with its own mix of faults from
``kube_actors.faults``, and shrinks the first that fails. Equal arguments give an equal run in any
process. A ``Watcher`` sees every event of a run.
"""

from kube_actors.lab.randomized.audit import check_determinism
from kube_actors.lab.randomized.campaign import run_seeds
from kube_actors.lab.randomized.clients import Operation
from kube_actors.lab.randomized.overrides import faults_of
from kube_actors.lab.randomized.recorder import Replay, replay
from kube_actors.lab.randomized.schedules import GENERATED, random_schedule
from kube_actors.lab.randomized.setup import ROUTES, Setup
from kube_actors.lab.randomized.shrinker import shrink
from kube_actors.lab.randomized.simulator import Outcome, Simulation, check_fault, simulate
from kube_actors.lab.randomized.summary import Counterexample, Summary, describe_gaps, missed_faults
from kube_actors.simulation.protocol import Packet, Watcher

__all__ = [
    "GENERATED",
    "ROUTES",
    "Counterexample",
    "Operation",
    "Outcome",
    "Packet",
    "Replay",
    "Setup",
    "Simulation",
    "Summary",
    "Watcher",
    "check_determinism",
    "check_fault",
    "describe_gaps",
    "faults_of",
    "missed_faults",
    "random_schedule",
    "replay",
    "run_seeds",
    "shrink",
    "simulate",
]
