"""What surrounds real actors in a simulated run, in whichever world they live.

A network that takes note of every envelope, a disk that misbehaves and bugs to plant in it, who
hears of crashes, what is kept of broken promises, what happened how often, and how a world is lived
through. Knows neither the cluster world nor the store world.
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
