"""Makes ordinary code in this process follow a deterministic run.

``Ambient`` gives the run's threads virtual clocks, seeded entropy and simulated sockets, however
they imported them, and notes or rejects what cannot follow. Other threads keep the real ones, and
everything is restored when the run ends. C extensions that call the operating system themselves are
not covered; a ``Trace`` finds where two runs of one seed differ.
"""

from kube_actors.simulation.ambient.environment import Ambient
from kube_actors.simulation.ambient.loops import Numbered, SocketLoop, Task
from kube_actors.simulation.ambient.state import current_run
from kube_actors.simulation.ambient.trace import Trace

__all__ = ["Ambient", "current_run", "Numbered", "SocketLoop", "Task", "Trace"]
