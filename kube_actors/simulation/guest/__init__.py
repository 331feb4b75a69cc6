"""Lets an asyncio program that knows nothing of us live in a simulated run.

It gets an event loop of its own, as a process would: it sees no task of the cluster, and can be
ended between any two of its callbacks. Its connections are pipes in memory; time and chance are the
run's. It takes ``kube-actors[operators]``.
"""

from kube_actors.simulation.guest.ambient import epoch_of, host_guests
from kube_actors.simulation.guest.loop import GuestLoop

__all__ = ["epoch_of", "GuestLoop", "host_guests"]
