"""How much history the group keeps: when it is compacted without anybody's asking, and at which
revision. It counts bytes, not time: what watchers and old lists can go back to is never less than
half of what is allowed.
"""

from kube_actors.store.config import MemberConfig
from kube_actors.store.state import Keyspace

REVISION_BYTES = 256
"""What a past revision takes beside its key and value, about."""


def history_bytes(keyspace: Keyspace) -> int:
    """Estimate what the past of a keyspace takes in memory."""
    revisions = keyspace.revision + 1 - keyspace.first_change
    return keyspace.size_bytes - keyspace.live_bytes + revisions * REVISION_BYTES


class Retention:
    """Every member watches the history grow, so that a new leader knows where its half begins."""

    def __init__(self, config: MemberConfig) -> None:
        self._half_bytes = config.history_bytes_max // 2
        self._revisions = config.retention_revisions
        self._config = config
        self._mark = self._marked_bytes = 0
        """Where the half to keep begins, and how much history there was then."""
        self._asked = 0

    def due(self, keyspace: Keyspace, tick: int) -> int:
        """Return the revision to compact at now, 0 for none; called at every beat."""
        revision = self._too_large(keyspace) if self._half_bytes else 0
        keep = self._revisions
        if keep and self._config.comes_round(self._config.progress_ticks, tick):
            newest = keyspace.revision
            if newest - keyspace.compact_revision > 2 * keep:
                revision = max(revision, newest - keep)
        return revision

    def _too_large(self, keyspace: Keyspace) -> int:
        if keyspace.untrimmed:
            # What was compacted still counts.
            return 0
        size = history_bytes(keyspace)
        if self._mark <= keyspace.compact_revision:
            if size >= self._half_bytes:
                self._mark, self._marked_bytes = keyspace.revision, size
            return 0
        return self._mark if size - self._marked_bytes >= self._half_bytes else 0

    def asked(self, revision: int) -> bool:
        """Note that the group is asked to compact at a revision; False if it was already."""
        if revision <= self._asked:
            return False
        self._asked = revision
        return True
