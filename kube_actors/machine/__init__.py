"""The simulated machine: the connections, files and processes of a pod on a simulated node.

It knows nothing of Kubernetes. Linux is its reference: the same tests run against both.
"""
