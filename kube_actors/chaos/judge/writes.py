"""Judges the final reads of every replica against the acknowledged writes."""

import math
from collections.abc import Sequence
from functools import cache, partial

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.exemptions import (
    LAGGING_REPLICA,
    STANDBY_REPLICA,
    UNACKNOWLEDGED_WRITE,
)
from kube_actors.chaos.judge.findings import Observations, RunFinding, UnfinishedReads, WrongWrites
from kube_actors.chaos.plan import Plan, Requests
from kube_actors.chaos.record import Read, Record, WriteHistory
from kube_actors.checkers import WriteAudit, audit_writes

_Counts = frozenset[tuple[str, int]]


def reads_left_s(requests: Requests, history: WriteHistory) -> float:
    """Return for how much longer the reads must go on; 0 if they have a result.

    A loss is final once it is seen ``settle_s`` after the last change. A pass needs ``watch_s`` in
    which every read was right. Replicas behind one front end may take turns, so only a result that
    was not seen before is a change, and after a read that went back, a pass needs ``settle_s`` too.
    """
    if not history.rounds or _failed_read(history):
        return math.inf
    answered = [read for reads in history.rounds for read in reads if read.counts is not None]
    first_seen_s = {read.counts: read.ended_s for read in reversed(answered)}
    changed_s = max(first_seen_s.values())
    audit = cache(partial(_audit, requests, history))
    if any(audit(read.counts).lost for read in _last_answers(history)):
        since_s, needed_s = changed_s, requests.settle_s
    else:
        recent = (read for read in answered if read.ended_s >= changed_s)
        since_s = max([changed_s, *(read.ended_s for read in recent if audit(read.counts).lost)])
        needed_s = max(requests.watch_s, requests.settle_s if _went_back(answered) else 0)
    return max(needed_s - max(history.rounds[-1][0].began_s - since_s, 0), 0)


def _audit(requests: Requests, history: WriteHistory, counts: _Counts | None) -> WriteAudit:
    return audit_writes(history.writes, dict(counts or ()), requests.occurrences)


def _failed_read(history: WriteHistory) -> Read | None:
    """Return a failed read of the last round, unless standbys explain those that failed."""
    failed = [read for read in history.rounds[-1] if read.counts is None]
    standbys = sum(read.counts is None for read in history.before)
    is_explained = len(failed) <= standbys and len(failed) < len(history.rounds[-1])
    return None if is_explained else failed[0]


def _last_answers(history: WriteHistory) -> list[Read]:
    """Return the last read that succeeded, of each replica that is still ready."""
    reads = (read for reads in history.rounds for read in reads if read.counts is not None)
    last = {read.replica: read for read in reads}
    return [last[read.replica] for read in history.rounds[-1] if read.replica in last]


def _went_back(reads: Sequence[Read]) -> bool:
    sizes: dict[str, int] = {}
    for read in reads:
        if (size := len(read.counts or ())) < sizes.get(read.replica, 0):
            return True
        sizes[read.replica] = size
    return False


def judge_writes(plan: Plan, record: Record) -> tuple[WriteAudit | None, Observations]:
    """Return what became of the writes, on the worst replica for each, and what was wrong."""
    requests, history = plan.requests, record.writes
    if requests is None or history is None:
        return None, []
    if reads_left_s(requests, history):
        unfinished = UnfinishedReads(plan.read_timeout_s, _failed_read(history))
        service = requests.read.target.service_name
        return None, [RunFinding("unchecked-writes", service, record.end_s, unfinished)]

    audit = cache(partial(_audit, requests, history))

    def is_wrong(read: Read) -> bool:
        return bool(audit(read.counts).lost or audit(read.counts).duplicated)

    service, last = requests.write.target.service_name, _last_answers(history)
    lost = {write for read in last for write in audit(read.counts).lost}
    duplicated = {write for read in last for write in audit(read.counts).duplicated}
    total = audit(last[0].counts)._replace(
        lost=tuple(write for write in history.writes if write in lost),
        duplicated=tuple(write for write in history.writes if write in duplicated),
    )
    wrong = tuple(read.replica for read in last if is_wrong(read))
    right = tuple(read.replica for read in last if not is_wrong(read))
    found: Observations = []
    if wrong:
        invariant = "lost-writes" if lost else "duplicate-writes"
        found.append(RunFinding(invariant, service, record.end_s, WrongWrites(total, wrong, right)))
    standbys = {read.replica for read in history.rounds[-1] if read.counts is None}
    found += (Exempted(STANDBY_REPLICA, replica) for replica in sorted(standbys))
    # A read that failed has no values, and so is wrong too.
    lagging = {read.replica for reads in history.rounds for read in reads if is_wrong(read)}
    lagging -= {*wrong, *standbys}
    found += (Exempted(LAGGING_REPLICA, replica or service) for replica in sorted(lagging))
    unacknowledged = {write.value for write in history.writes if not write.acknowledged}
    counts = (pair for read in last for pair in read.counts or ())
    repeated = {value for value, count in counts if count > requests.occurrences} & unacknowledged
    found += (Exempted(UNACKNOWLEDGED_WRITE, value) for value in sorted(repeated))
    return total, found
