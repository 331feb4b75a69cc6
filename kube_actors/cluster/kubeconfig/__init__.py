"""Adds a cluster to a kubeconfig file, and removes it again.

No entry of another cluster is lost, and our entries hide none that ``$KUBECONFIG`` lists with them.
Comments in the file are dropped, as by kubectl and kind.
"""

from kube_actors.cluster.kubeconfig.file import (
    check_kubeconfig,
    has_one_cluster,
    in_kubeconfig,
    write_kubeconfig,
)

__all__ = ["check_kubeconfig", "has_one_cluster", "in_kubeconfig", "write_kubeconfig"]
