"""The leader's replication progress and flow control for one follower.

PROBE: the match point is unknown, one append at a time. REPLICATE: appends are pipelined within the
in-flight limits. SNAPSHOT: the follower needs compacted entries; nothing is sent until the snapshot
is acknowledged or abandoned. Thesis §10.2.1 explains why pipelining needs all three.
"""

from collections import deque
from enum import Enum


class ProgressState(Enum):
    """How the leader replicates to one follower: by probing, by pipelining, or with a snapshot."""

    PROBE = "probe"
    REPLICATE = "replicate"
    SNAPSHOT = "snapshot"


PROBE = ProgressState.PROBE
REPLICATE = ProgressState.REPLICATE
SNAPSHOT = ProgressState.SNAPSHOT


class Progress:
    """The leader's view of replication to one follower.

    ``match_index``: the last index known to be stored there. ``next_index``: the next one to send.
    ``paused``: a probe was sent; wait for a reply to it or to a heartbeat. ``must_send``: send an
    append even if it is empty. ``sent_commit``: the last commit index sent. ``send_commit_index``:
    send the new commit index now although ``broadcast_commits`` is off.
    """

    __slots__ = (
        "inflight",
        "inflight_bytes",
        "inflight_bytes_max",
        "inflight_max",
        "is_learner",
        "match_index",
        "must_send",
        "next_index",
        "paused",
        "send_commit_index",
        "sent_commit",
        "snapshot_index",
        "snapshot_tick",
        "state",
    )

    def __init__(self, next_index: int, inflight_max: int, inflight_bytes_max: int) -> None:
        self.state = PROBE
        self.match_index = 0
        self.next_index = next_index
        self.paused = False
        self.must_send = True
        self.sent_commit = 0
        self.send_commit_index = False
        self.snapshot_index = 0
        self.snapshot_tick = 0
        self.is_learner = False
        self.inflight: deque[tuple[int, int]] = deque()
        self.inflight_bytes = 0
        self.inflight_max = inflight_max
        self.inflight_bytes_max = inflight_bytes_max

    def _enter(self, state: ProgressState) -> None:
        self.state = state
        self.paused = False
        self.snapshot_index = 0
        self.inflight.clear()
        self.inflight_bytes = 0

    def become_probe(self) -> None:
        """Enter PROBE: send one append at a time, starting after the last known match."""
        if self.state is SNAPSHOT:
            next_index = max(self.match_index, self.snapshot_index) + 1
        else:
            next_index = self.match_index + 1
        self._enter(PROBE)
        self.next_index = next_index
        self.sent_commit = min(self.sent_commit, next_index - 1)
        self.must_send = True

    def become_replicate(self) -> None:
        """Enter REPLICATE: pipeline appends, as the logs match up to ``match_index``."""
        self._enter(REPLICATE)
        self.next_index = self.match_index + 1

    def become_snapshot(self, index: int, tick: int) -> None:
        """Enter SNAPSHOT: pause appends until the snapshot at ``index`` is acknowledged.

        Appends then resume at ``index`` + 1. The timeout is counted from ``tick``.
        """
        self._enter(SNAPSHOT)
        self.snapshot_index = index
        self.snapshot_tick = tick
        self.next_index = index + 1
        self.sent_commit = index
        self.must_send = False

    def abandon_snapshot(self) -> None:
        """Give up on the pending snapshot and probe again from ``match_index``."""
        self.snapshot_index = 0
        self.become_probe()

    @property
    def is_paused(self) -> bool:
        """True if flow control forbids sending more entries to this follower now."""
        if self.state is REPLICATE:
            return (
                len(self.inflight) >= self.inflight_max
                or self.inflight_bytes >= self.inflight_bytes_max
            )
        return self.paused or self.state is SNAPSHOT

    def sent(self, last_index: int, size: int) -> None:
        """Record an in-flight append whose last entry is ``last_index``."""
        self.next_index = last_index + 1
        self.inflight.append((last_index, size))
        self.inflight_bytes += size

    def acknowledge(self, index: int) -> bool:
        """Record that the member stored up to ``index``; return True if ``match_index`` grew."""
        inflight = self.inflight
        while inflight and inflight[0][0] <= index:
            self.inflight_bytes -= inflight.popleft()[1]
        if index <= self.match_index:
            return False
        self.match_index = index
        if self.next_index <= index:
            self.next_index = index + 1
        self.paused = False
        return True

    def refuse(self, refused_index: int, agreeing_index: int) -> bool:
        """Handle a rejected append; return False if the rejection is stale.

        ``agreeing_index`` is the last index at which the logs may match, from the follower's hint.
        """
        if self.state is REPLICATE:
            if refused_index <= self.match_index:
                return False
            self.become_probe()
            return True
        if self.next_index - 1 != refused_index:
            return False
        self.next_index = max(min(refused_index, agreeing_index + 1), self.match_index + 1)
        self.sent_commit = min(self.sent_commit, self.next_index - 1)
        self.paused = False
        self.must_send = True
        return True
