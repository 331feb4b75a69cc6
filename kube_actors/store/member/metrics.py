"""A member's Prometheus metrics, under etcd's names, computed from its state on each scrape."""

from collections.abc import Callable

from kube_actors.actor import Metrics, MetricsText, read_help_texts
from kube_actors.store.disk import Disk, TimesSyncs
from kube_actors.store.member.proposals import Proposals
from kube_actors.store.messages import MemberStatus

HELP_TEXTS = read_help_texts("""\
etcd_debugging_mvcc_compact_revision Revision of the last compaction.
etcd_debugging_mvcc_current_revision Current revision of the store.
etcd_disk_wal_fsync_duration_seconds Time to write entries to the log and sync it.
etcd_mvcc_db_total_size_in_bytes Size of the stored data in bytes, including history.
etcd_mvcc_db_total_size_in_use_in_bytes Size of the live data in bytes, without history.
etcd_server_has_leader 1 if the member knows of a leader, otherwise 0.
etcd_server_is_leader 1 if the member is the leader, otherwise 0.
etcd_server_is_learner 1 if the member is a learner, otherwise 0.
etcd_server_leader_changes_seen_total Number of leader changes that the member has seen.
etcd_server_proposals_applied_total The index of the newest entry that was applied.
etcd_server_proposals_committed_total The index of the newest entry that was committed.
etcd_server_proposals_failed_total Number of proposals that failed.
etcd_server_proposals_pending Number of proposals waiting to be committed.
etcd_server_quota_backend_bytes Storage quota in bytes, above which writes are rejected.""")


class MemberMetrics:
    """Collects a member's metrics and counts leader changes."""

    def __init__(
        self, status: Callable[[], MemberStatus], proposals: Proposals, disk: Disk
    ) -> None:
        self._status = status
        self._proposals = proposals
        self._disk = disk
        self._leader_changes = 0

    def follow(self, leader: int, previous_leader: int) -> None:
        """Count a leader change from ``previous_leader`` to ``leader`` (0: no leader)."""
        if leader not in (0, previous_leader):
            self._leader_changes += 1

    def read(self) -> MetricsText:
        """Build the response to ``ReadMetrics``."""
        metrics = Metrics(HELP_TEXTS)
        status = self._status()
        metrics.gauge("etcd_server_has_leader", int(bool(status.leader)))
        metrics.gauge("etcd_server_is_leader", int(status.leader == status.member))
        metrics.gauge("etcd_server_is_learner", int(status.learner))
        metrics.counted("etcd_server_leader_changes_seen_total", self._leader_changes)
        metrics.gauge("etcd_server_proposals_committed_total", status.commit_index)
        metrics.gauge("etcd_server_proposals_applied_total", status.applied_index)
        metrics.gauge("etcd_server_proposals_pending", len(self._proposals))
        metrics.counted("etcd_server_proposals_failed_total", self._proposals.failed)
        metrics.gauge("etcd_debugging_mvcc_current_revision", status.revision)
        metrics.gauge("etcd_debugging_mvcc_compact_revision", status.compact_revision)
        metrics.gauge("etcd_mvcc_db_total_size_in_bytes", status.size_bytes)
        metrics.gauge("etcd_mvcc_db_total_size_in_use_in_bytes", status.size_in_use_bytes)
        metrics.gauge("etcd_server_quota_backend_bytes", status.quota_bytes)
        if isinstance(self._disk, TimesSyncs):
            metrics.put("etcd_disk_wal_fsync_duration_seconds", self._disk.sync_seconds)
        return metrics.message()
