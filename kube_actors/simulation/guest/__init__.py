"""Runs an unmodified async function (a guest) inside a simulation, in this process.

A ``GuestLoop`` gives it an event loop of its own. It can be killed at any point; its connections
are simulated, and time and randomness come from the run.
"""

from kube_actors.simulation.guest.hosting import epoch_of, host_guests
from kube_actors.simulation.guest.loop import GuestLoop

__all__ = ["epoch_of", "GuestLoop", "host_guests"]
