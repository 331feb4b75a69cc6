"""Containers by containerd, or whatever speaks CRI v1 at a socket. It takes ``kube-actors[cri]``.

Images, cgroups and the pods' network are the engine's, by its own configuration.
"""

from kube_actors._dependencies import require_extra

require_extra("cri", "the runtime cri", "h2")

from kube_actors.node.runtimes.cri.runtime import CriRuntime

__all__ = ["CriRuntime"]
