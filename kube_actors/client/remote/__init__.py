"""The same ``Client`` for any cluster that a kubeconfig leads to: what was tested here ships.

One actor stands in for the API servers and passes every request on by HTTP, so informers, elections
and work queues are what they are everywhere. It takes ``kube-actors[operators]``.
"""

from kube_actors._dependencies import require_extra

require_extra("operators", "kube_actors.client.remote", "httpx")


from kube_actors.client.remote.gateway import connect
from kube_actors.kubeconfig import BadKubeconfig

__all__ = ["BadKubeconfig", "connect"]
