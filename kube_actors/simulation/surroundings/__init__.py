"""The harness that the store and cluster simulations share. It imports neither of them.

It has their base classes, a logging network, a faulty disk with its mutants, a crash monitor and
the store's coverage points.
"""

from kube_actors.simulation.surroundings.base import ActorSimulation
from kube_actors.simulation.surroundings.crashes import Crashes, place
from kube_actors.simulation.surroundings.disk import Deed, SimulatedDisk
from kube_actors.simulation.surroundings.disk_bugs import (
    forgets_what_was_synced,
    serves_what_is_damaged,
)
from kube_actors.simulation.surroundings.network_log import LoggedNetwork, lane_of
from kube_actors.simulation.surroundings.player import SchedulePlayer
from kube_actors.simulation.surroundings.store_happenings import STORE_HAPPENINGS

__all__ = [
    "ActorSimulation",
    "Crashes",
    "Deed",
    "LoggedNetwork",
    "STORE_HAPPENINGS",
    "SchedulePlayer",
    "SimulatedDisk",
    "forgets_what_was_synced",
    "lane_of",
    "place",
    "serves_what_is_damaged",
]
