"""What surrounds real actors in a simulated run, in whichever world they live.

A network that takes note of every envelope, a disk that misbehaves and bugs to plant in it, who
hears of crashes, what is kept of broken promises, what happened how often, and how a world is lived
through. Knows neither the cluster world nor the store world.
"""

from kube_actors.simulation.surroundings.breaches import Breach, Breaches
from kube_actors.simulation.surroundings.counting import Counts, Happening, Happenings
from kube_actors.simulation.surroundings.crashes import Crashes, place
from kube_actors.simulation.surroundings.disk import Deed, SimulatedDisk
from kube_actors.simulation.surroundings.disk_bugs import (
    forgets_what_was_synced,
    serves_what_is_damaged,
)
from kube_actors.simulation.surroundings.life import live_through
from kube_actors.simulation.surroundings.network_log import LoggedNetwork, lane_of
from kube_actors.simulation.surroundings.store_happenings import STORE_HAPPENINGS

__all__ = [
    "Breach",
    "Breaches",
    "Counts",
    "Crashes",
    "Deed",
    "Happening",
    "Happenings",
    "LoggedNetwork",
    "STORE_HAPPENINGS",
    "SimulatedDisk",
    "forgets_what_was_synced",
    "lane_of",
    "live_through",
    "place",
    "serves_what_is_damaged",
]
