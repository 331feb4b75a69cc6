"""The harness that the store and cluster simulations share. It imports neither of them.

It has their base classes, a logging network, a faulty disk with its mutants, a crash monitor and
the store's coverage points.
"""

from kube_actors.simulation.harness.crashes import CrashMonitor, describe_exception
from kube_actors.simulation.harness.disk import Deed, SimulatedDisk
from kube_actors.simulation.harness.disk_bugs import (
    forgets_what_was_synced,
    serves_what_is_damaged,
)
from kube_actors.simulation.harness.links import CATALOGUE_VERBS, ONE_WAY_VERBS
from kube_actors.simulation.harness.network_log import LoggedNetwork, lane_of
from kube_actors.simulation.harness.player import SchedulePlayer
from kube_actors.simulation.harness.simulator import ActorSimulation
from kube_actors.simulation.harness.store_coverage import STORE_COVERAGE_POINTS

__all__ = [
    "ActorSimulation",
    "CATALOGUE_VERBS",
    "ONE_WAY_VERBS",
    "CrashMonitor",
    "Deed",
    "LoggedNetwork",
    "STORE_COVERAGE_POINTS",
    "SchedulePlayer",
    "SimulatedDisk",
    "forgets_what_was_synced",
    "lane_of",
    "describe_exception",
    "serves_what_is_damaged",
]
