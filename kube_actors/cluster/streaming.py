"""Pod streaming methods (exec, logs, copy, proxy) of ``Cluster``, delegated to its client."""

from kube_actors.client import Client, PodStreaming


class ClusterPodStreaming(PodStreaming):
    """``exec``, ``logs``, ``copy_to``, ``proxy`` and the others, as the cluster's administrator."""

    client: Client

    @property
    def _api(self) -> Client:
        return self.client
