"""CRI runtime for containerd or any other CRI v1 engine.

The engine manages images, cgroups and pod networking according to its own configuration.
"""

from kube_actors.node.runtimes.cri.runtime import CriRuntime

__all__ = ["CriRuntime"]
