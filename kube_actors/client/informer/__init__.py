"""Informer: a watch-driven cache of all objects of a kind that survives API server failover.

For each object it stores what its owner asks for: the raw bytes, or a small immutable record.
"""

from kube_actors.client.informer.informer import Informer
from kube_actors.client.informer.record import CacheEntry

__all__ = ["Informer", "CacheEntry"]
