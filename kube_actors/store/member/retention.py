"""Auto-compaction policy: decides when to compact the history, and at which revision.

The limit is in bytes, not time. Size-based compaction always leaves watchers and paginated lists at
least half of the allowed history.
"""

from kube_actors.store.config import MemberConfig
from kube_actors.store.state import Keyspace

REVISION_BYTES = 256
"""Approximate memory overhead of one past revision, apart from its key and value."""


def history_bytes(keyspace: Keyspace) -> int:
    """Estimate the memory used by a keyspace's history."""
    revisions = keyspace.revision + 1 - keyspace.first_change
    return keyspace.size_bytes - keyspace.live_bytes + revisions * REVISION_BYTES


class Retention:
    """Decides when to auto-compact the history, and at which revision, by tracking its growth.

    It runs on every member, so that a new leader knows where to compact.
    """

    def __init__(self, config: MemberConfig) -> None:
        self._half_limit_bytes = config.history_bytes_max // 2
        self._keep_revisions = config.retention_revisions
        self._config = config
        self._midpoint_revision = self._midpoint_bytes = 0
        """The revision at which the half to keep starts, and the history's size at that time."""
        self._proposed_revision = 0

    def due(self, keyspace: Keyspace, tick: int) -> int:
        """Return the revision to compact at now, or 0 if none is due. Called at every heartbeat."""
        revision = self._due_by_size(keyspace) if self._half_limit_bytes else 0
        keep_revisions = self._keep_revisions
        if keep_revisions and self._config.comes_round(self._config.progress_ticks, tick):
            newest = keyspace.revision
            if newest - keyspace.compact_revision > 2 * keep_revisions:
                revision = max(revision, newest - keep_revisions)
        return revision

    def _due_by_size(self, keyspace: Keyspace) -> int:
        """Return the revision at which the history's size calls for a compaction, or 0.

        When the history reaches half of its limit, the current revision is saved as the midpoint.
        Once the history has grown by another half, a compaction at the midpoint is due.
        """
        if keyspace.untrimmed:
            # Compacted history that is not yet freed would inflate the size.
            return 0
        size = history_bytes(keyspace)
        if self._midpoint_revision <= keyspace.compact_revision:
            if size >= self._half_limit_bytes:
                self._midpoint_revision = keyspace.revision
                self._midpoint_bytes = size
            return 0
        return (
            self._midpoint_revision if size - self._midpoint_bytes >= self._half_limit_bytes else 0
        )

    def mark_proposed(self, revision: int) -> bool:
        """Record a compaction proposal at a revision; return False if it was already proposed."""
        if revision <= self._proposed_revision:
            return False
        self._proposed_revision = revision
        return True
