"""Specialized workloads of a simulated cluster, as async functions to add to a ``Plan``.

Many of their requests are rejected; the checkers decide from the history whether the cluster
behaved correctly.
"""
