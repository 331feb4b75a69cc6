"""A ``Client`` for any real cluster, from a kubeconfig, so that tested code runs unchanged.

One actor stands in for the API servers and forwards every request over HTTP, so informers, leader
election and work queues need no changes. Requires ``kube-actors[operators]``.
"""

from kube_actors._base.dependencies import require_extra

require_extra("operators", "kube_actors.client.remote", "httpx")


from kube_actors.client.kubeconfig import BadKubeconfig
from kube_actors.client.remote.gateway import connect

__all__ = ["BadKubeconfig", "connect"]
