"""The scheduling queue, with kube-scheduler's active, backoff and unschedulable sub-queues.

Active pods are ordered by priority, then arrival. Backoff doubles from 1 s to 10 s. Unschedulable
pods are grouped by equivalence: an event that may help a group retries its first pod, and the next
one only if that one finds a node. Time is passed in. A pod is in exactly one sub-queue, so the size
is bounded by the number of pending pods.
"""

import heapq
from collections import Counter, deque
from collections.abc import Hashable
from itertools import count
from typing import Protocol

import attrs

from kube_actors._base.frozen import define, frozen
from kube_actors.scheduler.pods.pod import PodInfo


@frozen
class QueueTimes:
    """The scheduling queue's timing, in seconds.

    The backoff after a failed attempt doubles from its initial to its maximum value. An
    unschedulable pod is retried after ``unschedulable_flush_s`` even if nothing has changed.
    """

    initial_backoff_s: float = 1.0
    max_backoff_s: float = 10.0
    unschedulable_flush_s: float = 300.0


@frozen
class SchedulingFailure:
    """Records that a pod fits no node, and which plugins rejected it.

    ``equivalence_key`` is a key for grouping such pods: while the cluster is unchanged, pods with
    the same key would be rejected too.
    """

    pod: PodInfo
    equivalence_key: Hashable
    plugins: frozenset[str] = frozenset()


class Hint(Protocol):
    """The interface of queueing hints: a batch of recent cluster changes.

    The scheduling queue uses it to decide which unschedulable pods to retry.
    """

    def affects_plugins(self, plugins: frozenset[str]) -> bool:
        """Check whether this batch of cluster changes affects any of the given filter plugins.

        If it does not, the queue skips all pods that only those plugins rejected.
        """
        ...

    def may_make_schedulable(self, rejection: SchedulingFailure) -> bool:
        """Check whether this batch of cluster changes may make the rejected pod schedulable."""
        ...


@define(eq=False)
class _UnschedulableGroup:
    """Unschedulable pods that were rejected for the same reasons.

    Only one of them is retried at a time. ``retried_uid`` is that pod's uid, or "" if there is
    none.
    """

    rejection: SchedulingFailure
    members: dict[str, "_QueuedPodInfo"] = attrs.field(factory=dict)
    retried_uid: str = ""
    flush_s: float = 0.0


@define(eq=False)
class _QueuedPodInfo:
    pod: PodInfo
    added_s: float
    attempts: int = 0
    ready_s: float = 0.0
    sub_queue: str = "active"
    sequence: int = 0
    hints_seen: int = 0
    group: _UnschedulableGroup | None = None


class SchedulingQueue:
    """Queue of one scheduler's pending pods; it is stateful but does no I/O."""

    def __init__(self, times: QueueTimes | None = None) -> None:
        self._times = times or QueueTimes()
        self._waiting: dict[str, _QueuedPodInfo] = {}
        self._in_flight: dict[str, _QueuedPodInfo] = {}
        self._active: list[tuple[int, float, int, str]] = []
        self._backoff: list[tuple[float, int, str]] = []
        self._groups: dict[Hashable, _UnschedulableGroup] = {}
        self._by_plugins: dict[frozenset[str], dict[_UnschedulableGroup, None]] = {}
        self._flushes: list[tuple[float, int, _UnschedulableGroup]] = []
        self._sequence = count(1)
        self._in_flight_hints: deque[tuple[int, Hint]] = deque()
        self._hint_sequence = 0

    def __len__(self) -> int:
        return len(self._waiting)

    def __contains__(self, uid: object) -> bool:
        return uid in self._waiting

    def counts(self) -> dict[str, int]:
        """Return the number of pods per sub-queue; one being scheduled counts as active."""
        places = Counter(waiting.sub_queue for waiting in self._waiting.values())
        return {
            "active": places["active"] + places["trying"],
            "backoff": places["backoff"],
            "unschedulable": places["resting"],
        }

    def add(self, pod: PodInfo, now_s: float) -> None:
        """Add or update a pending pod; a pod with scheduling gates is not queued."""
        if pod.gates:
            self.remove(pod.uid)
            return
        known = self._waiting.get(pod.uid)
        if known is None:
            self._waiting[pod.uid] = known = _QueuedPodInfo(pod, now_s)
            self._activate(known)
            return
        # Only a change of what scheduling reads may help; our own status writes must not.
        changed = (known.pod.requirements, known.pod.constraints, known.pod.devices) != (
            pod.requirements,
            pod.constraints,
            pod.devices,
        )
        known.pod = pod
        if changed and known.sub_queue == "resting":
            self._leave_group(known)
            self._move_to_backoff(known)
        elif changed and known.sub_queue == "trying":
            # The attempt in progress uses the old pod, so its result does not apply.
            known.hints_seen = -1

    def remove(self, uid: str) -> None:
        """Remove a pod from whichever sub-queue holds it; do nothing if it is not queued."""
        waiting = self._waiting.pop(uid, None)
        self._in_flight.pop(uid, None)
        self._drop_seen_hints()
        if waiting is not None:
            self._leave_group(waiting)

    def pop(self, now_s: float) -> PodInfo | None:
        """Return the next pod to schedule, or None; follow up with ``failed`` or ``remove``."""
        self._flush_due(now_s)
        while self._active:
            _, _, sequence, uid = heapq.heappop(self._active)
            waiting = self._waiting.get(uid)
            if waiting is None or waiting.sequence != sequence or waiting.sub_queue != "active":
                continue
            waiting.sub_queue = "trying"
            waiting.attempts += 1
            waiting.hints_seen = self._hint_sequence
            self._in_flight[uid] = waiting
            return waiting.pod
        return None

    def placed(self, uid: str) -> None:
        """Record that a pod was scheduled, and retry the next equivalent unschedulable pod."""
        # It may now wait for minutes, and no cluster change needs to be kept for it.
        self._in_flight.pop(uid, None)
        if uid in self._waiting:
            self._leave_group(self._waiting[uid])

    def failed(self, uid: str, now_s: float, rejection: SchedulingFailure | None = None) -> None:
        """Put a pod back into the queue after a failed scheduling attempt.

        If ``rejection`` is given, no node fitted, and the pod waits for a cluster change that may
        help it. Otherwise it is retried after its backoff. Changes during the attempt are
        considered too, or the pod would wait until the periodic retry.
        """
        waiting = self._waiting.get(uid)
        if waiting is None:
            return
        self._in_flight.pop(uid, None)
        waiting.added_s = now_s
        waiting.ready_s = now_s + self._backoff_s(waiting.attempts)
        if rejection is None or self._has_missed_hint(waiting, rejection):
            self._move_to_backoff(waiting)
            return
        group = self._groups.get(rejection.equivalence_key)
        if group is None:
            group = self._groups[rejection.equivalence_key] = _UnschedulableGroup(rejection)
            heapq.heappush(self._flushes, (self._flush_s(now_s), next(self._sequence), group))
        if waiting.group is group:
            group.retried_uid = ""
        else:
            # It failed for another reason than its group, whose other pods may still fit.
            self._leave_group(waiting)
        self._index_group(group, rejection)
        group.flush_s = self._flush_s(now_s)
        group.members[uid] = waiting
        waiting.group, waiting.sub_queue = group, "resting"

    def wake(self, hint: Hint) -> None:
        """Retry the unschedulable pods that the cluster changes in ``hint`` may help.

        Of each group of equivalent pods, only one is retried at first.
        """
        self._hint_sequence += 1
        if self._in_flight:
            self._in_flight_hints.append((self._hint_sequence, hint))
        else:
            self._in_flight_hints.clear()
        for plugins, groups in list(self._by_plugins.items()):
            if not hint.affects_plugins(plugins):
                continue
            for group in list(groups):
                if not group.retried_uid and hint.may_make_schedulable(group.rejection):
                    self._try_next(group)

    def next_s(self) -> float | None:
        """Return the earliest time at which ``pop`` may return a pod, or None."""
        if self._active:
            return 0.0
        return min(
            [*(entry[0] for entry in self._backoff[:1]), *(e[0] for e in self._flushes[:1])],
            default=None,
        )

    def _backoff_s(self, attempts: int) -> float:
        doublings = min(max(0, attempts - 1), 30)
        return min(self._times.initial_backoff_s * 2.0**doublings, self._times.max_backoff_s)

    def _flush_s(self, now_s: float) -> float:
        return now_s + self._times.unschedulable_flush_s

    def _has_missed_hint(self, waiting: _QueuedPodInfo, rejection: SchedulingFailure) -> bool:
        seen = waiting.hints_seen
        missed = seen < 0 or any(
            hint.may_make_schedulable(rejection)
            for number, hint in self._in_flight_hints
            if number > seen
        )
        self._drop_seen_hints()
        return missed

    def _drop_seen_hints(self) -> None:
        """Drop the hints that arrived before every attempt that is still in progress."""
        oldest = next(iter(self._in_flight.values()), None)
        while self._in_flight_hints and (
            oldest is None or self._in_flight_hints[0][0] <= oldest.hints_seen
        ):
            self._in_flight_hints.popleft()

    def _activate(self, waiting: _QueuedPodInfo) -> None:
        waiting.sequence = next(self._sequence)
        waiting.sub_queue = "active"
        entry = (-waiting.pod.priority, waiting.added_s, waiting.sequence, waiting.pod.uid)
        heapq.heappush(self._active, entry)

    def _move_to_backoff(self, waiting: _QueuedPodInfo) -> None:
        waiting.sequence = next(self._sequence)
        waiting.sub_queue = "backoff"
        heapq.heappush(self._backoff, (waiting.ready_s, waiting.sequence, waiting.pod.uid))

    def _leave_group(self, waiting: _QueuedPodInfo) -> None:
        """Remove a pod from its group; if it was the group's trial, retry the next member."""
        group, waiting.group = waiting.group, None
        if group is None:
            return
        if group.retried_uid == waiting.pod.uid:
            group.retried_uid = ""
            self._try_next(group)
            return
        del group.members[waiting.pod.uid]
        self._forget_if_empty(group)

    def _try_next(self, group: _UnschedulableGroup) -> None:
        for uid, waiting in group.members.items():
            del group.members[uid]
            group.retried_uid = uid
            self._move_to_backoff(waiting)
            return
        self._forget_if_empty(group)

    def _forget_if_empty(self, group: _UnschedulableGroup) -> None:
        if not group.members and not group.retried_uid:
            del self._groups[group.rejection.equivalence_key]
            self._unindex_group(group)

    def _index_group(self, group: _UnschedulableGroup, rejection: SchedulingFailure) -> None:
        if group.rejection.plugins != rejection.plugins:
            self._unindex_group(group)
        group.rejection = rejection
        self._by_plugins.setdefault(rejection.plugins, {})[group] = None

    def _unindex_group(self, group: _UnschedulableGroup) -> None:
        filed = self._by_plugins.get(group.rejection.plugins, {})
        filed.pop(group, None)
        if not filed:
            self._by_plugins.pop(group.rejection.plugins, None)

    def _flush_due(self, now_s: float) -> None:
        while self._flushes and self._flushes[0][0] <= now_s:
            group = heapq.heappop(self._flushes)[2]
            if self._groups.get(group.rejection.equivalence_key) is not group:
                continue
            if group.flush_s <= now_s:
                if not group.retried_uid:
                    self._try_next(group)
                group.flush_s = self._flush_s(now_s)
            heapq.heappush(self._flushes, (group.flush_s, next(self._sequence), group))
        while self._backoff and self._backoff[0][0] <= now_s:
            _, sequence, uid = heapq.heappop(self._backoff)
            waiting = self._waiting.get(uid)
            if (
                waiting is not None
                and waiting.sequence == sequence
                and waiting.sub_queue == "backoff"
            ):
                self._activate(waiting)
