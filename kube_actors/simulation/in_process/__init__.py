"""Makes ordinary code in this process follow a deterministic run.

``Ambient`` gives the run's threads virtual clocks, seeded entropy and simulated sockets, however
they imported them, and notes or rejects what cannot follow. Other threads keep the real ones, and
everything is restored when the run ends. C extensions that call the operating system themselves are
not covered; a ``Trace`` finds where two runs of one seed differ.

A ``GuestLoop`` gives an async function an event loop of its own, to be killed at any point.
"""

from kube_actors.simulation.in_process.environment import Ambient
from kube_actors.simulation.in_process.guest_loop import GuestLoop
from kube_actors.simulation.in_process.hosting import epoch_of, host_guests
from kube_actors.simulation.in_process.trace import Trace

__all__ = ["Ambient", "epoch_of", "GuestLoop", "host_guests", "Trace"]
