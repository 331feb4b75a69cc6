"""Everything that is not real: virtual time, networks, files, processes and protocol nodes.

``network``, ``files`` and ``processes`` are the machine of a pod on a simulated node. Linux is
their reference: the same tests run against both. ``in_process`` puts a program's own clocks,
threads and sockets on that machine. The package knows nothing of Kubernetes, and searches for no
bugs.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports

if TYPE_CHECKING:
    from kube_actors.simulation import determinism
    from kube_actors.simulation.determinism import Nondeterminism
    from kube_actors.simulation.patching import Patch, inside
    from kube_actors.simulation.virtual_time import backend_options
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.simulation": ["determinism"],
            "kube_actors.simulation.determinism": ["Nondeterminism"],
            "kube_actors.simulation.patching": ["Patch", "inside"],
            "kube_actors.simulation.virtual_time": ["backend_options"],
        },
    )

__all__ = ["Nondeterminism"]
