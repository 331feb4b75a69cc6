"""Cluster configuration: immutable, and validated before anything starts.

A wrong setting raises ``InvalidConfig``, which names the argument and what it takes.
"""
