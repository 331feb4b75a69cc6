"""Runs an unmodified asyncio program (a guest) inside a simulation.

The guest has its own event loop, sees none of the cluster's tasks, and can be killed between any
two callbacks. Its connections are in-memory pipes; time and randomness come from the run. It
requires ``kube-actors[operators]``.
"""

from kube_actors.simulation.guest.ambient import epoch_of, host_guests
from kube_actors.simulation.guest.loop import GuestLoop

__all__ = ["epoch_of", "GuestLoop", "host_guests"]
