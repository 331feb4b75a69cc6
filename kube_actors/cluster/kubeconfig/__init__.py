"""Adds a cluster to a kubeconfig file, and removes it again.

No entry of another cluster is lost, and our entries hide none that ``$KUBECONFIG`` lists with them.
Comments in the file are dropped, as by kubectl and kind.
"""
