"""Server side of watches: delivers events in order, once each, in whole revisions.

Events are filtered once for all identical watches, and many watches can share one stream. A lagging
watcher is tracked by its revision alone, so a slow one delays no other. This package reads the
keyspace and knows nothing of Raft or disks.
"""
