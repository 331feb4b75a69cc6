"""Server side of watches: delivers change log events in order, once each, in whole revisions.

Identical watches share a feed, and many watches can share one session. A lagging watcher is tracked
by its revision alone, so a slow one delays no other. This package reads the keyspace and knows
nothing of Raft or disks.
"""

from kube_actors.store.watch.watches import Watches

__all__ = ["Watches"]
