"""Keeps fault-free runs and the progress of a search between commands, while no input changes.

A run with faults is never taken from the cache: progress only decides which runs come first.
Entries are JSON, so reading one runs no code. One that cannot be read or written is ignored.
"""

from kube_actors.operators.run_cache.entries import Cache, default_cache

__all__ = ["Cache", "default_cache"]
