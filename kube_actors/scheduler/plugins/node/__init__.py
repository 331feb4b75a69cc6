"""Node-local plugins: filters and scores that depend only on the pod and one node.

There is one file per kube-scheduler plugin, and ``runner`` runs them in kube-scheduler's order.
Results are cached for all pods with the same requirements until the node changes, so these plugins
must read nothing else.
"""
