"""Specialized workloads of a simulated cluster. Each is a ``Part`` of a plan.

Many of their requests are rejected; the checkers decide from the history whether the cluster
behaved correctly.
"""

from kube_actors.simulation.cluster.users.apart import keep_apart
from kube_actors.simulation.cluster.users.applying import apply_by_turns
from kube_actors.simulation.cluster.users.claiming import claim_and_release
from kube_actors.simulation.cluster.users.crowd import come_and_go
from kube_actors.simulation.cluster.users.devices import (
    compete_for_devices,
    devices_are_free,
    offer_devices,
)
from kube_actors.simulation.cluster.users.filling import fill_and_make_room
from kube_actors.simulation.cluster.users.hoarding import hoard
from kube_actors.simulation.cluster.users.joining import join_and_leave

__all__ = [
    "join_and_leave",
    "apply_by_turns",
    "claim_and_release",
    "come_and_go",
    "compete_for_devices",
    "devices_are_free",
    "fill_and_make_room",
    "hoard",
    "keep_apart",
    "offer_devices",
]
