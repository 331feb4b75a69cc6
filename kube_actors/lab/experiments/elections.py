"""Measures how long leader elections take, from the nodes' statuses and network links."""

import math
from collections.abc import Collection, Mapping

from kube_actors.consensus import Status

Links = Collection[tuple[int, int]]


class ElectionTimer:
    """Measures how long each leader election takes: each change of the leader or of its term.

    An election begins when the leader no longer has a majority of followers that it can reach. If
    the same leader regains a majority in the same term, there was no election.

    Attributes:
        durations_ms: The duration of each election that ended after the warm-up.
    """

    def __init__(self, nodes: int, warmup_s: float) -> None:
        self.durations_ms: list[float] = []
        self._nodes = nodes
        self._warmup_s = warmup_s
        self._leader: tuple[int, int] | None = None
        self._lost_s: float | None = 0.0
        self._absent: set[int] = set()
        self._has_leaders = self._is_in_office = self._is_connected = False

    def observe(
        self, now_s: float, running: Mapping[int, Status], cut: Links, lossy: Links
    ) -> None:
        """Record the running nodes' statuses, and the links that lose all or some messages."""
        self._has_leaders |= any(
            status.leader is not None or status.role in ("leader", "candidate", "follower")
            for status in running.values()
        )
        if self._lost_s is None:
            self._absent.clear()
        if now_s:
            self._absent |= {*range(1, self._nodes + 1)} - running.keys()
        leaders = {
            (status.term, node) for node, status in running.items() if status.role == "leader"
        }
        if self._lost_s is None:
            self._lost_s = now_s
        for term, leader in sorted(leaders, key=lambda pair: (-pair[0], pair != self._leader)):
            reached = _neighbours(leader, running, cut)
            followers = {node for node in reached if running[node].leader in (None, leader)}
            # A node that has restarted, or is behind a lossy link, may hear of the winner late.
            awaited = _neighbours(leader, reached, lossy) - self._absent
            is_incumbent = (term, leader) == self._leader
            if 2 * len(followers) > self._nodes and (is_incumbent or followers >= awaited):
                is_measured = now_s >= self._warmup_s if self._leader else not self._warmup_s
                if is_measured and not is_incumbent:
                    self.durations_ms.append(1000 * (now_s - self._lost_s))
                self._leader = (term, leader)
                self._lost_s = None
                break
        if self._leader:
            self._is_in_office = self._leader in leaders
            self._is_connected = 2 * len(_neighbours(self._leader[1], running, cut)) > self._nodes

    def finish(self, last_served_s: float) -> list[float]:
        """Return the duration of every election, with infinity for an unfinished election.

        ``last_served_s`` is when the last successful request was sent. That time reveals a leader
        that still works with a quorum smaller than a majority.
        """
        if self._lost_s is None or not self._has_leaders:
            return self.durations_ms
        still_leads = self._is_in_office and (self._is_connected or last_served_s > self._lost_s)
        return self.durations_ms if still_leads else [*self.durations_ms, math.inf]


def _neighbours(node: int, nodes: Collection[int], without: Links) -> set[int]:
    return {peer for peer in nodes if (node, peer) not in without and (peer, node) not in without}
