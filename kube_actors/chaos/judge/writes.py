"""Finds lost or duplicated writes, by comparing what each replica returns with the writes sent."""

import math
from collections.abc import Sequence
from functools import cache, partial
from itertools import pairwise
from typing import Final

from attrs import evolve

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.exemptions import STALE_READ, STANDBY, UNKNOWN_OUTCOME, WITHIN_LIMIT
from kube_actors.chaos.judge.findings import (
    InventedValues,
    Observations,
    RepeatedValues,
    RunFinding,
    StaleReads,
    UnfinishedReads,
    WrongWrites,
)
from kube_actors.chaos.judge.histories import final_reads_left_s
from kube_actors.chaos.plan import Plan, WriteCheck
from kube_actors.chaos.record import OperationHistory, Read, Record, WriteHistory
from kube_actors.checkers import ReadAudit, SetRead, WriteAudit, audit_reads, audit_writes

_Counts = frozenset[tuple[str, int]]
_FULL_S: Final = 5.0


def reads_left_s(check: WriteCheck, history: WriteHistory | OperationHistory) -> float:
    """Return for how much longer to read the data back after the faults; 0 once it is conclusive.

    A write counts as lost once the reads have not changed for ``check.settle_s``. A pass needs
    correct reads for ``check.watch_s``. If a replica returned fewer values than before, a pass
    needs them for ``check.settle_s`` too. A proxy may alternate between replicas, so only a result
    that was never seen before counts as a change.
    """
    if isinstance(history, OperationHistory):
        return final_reads_left_s(check.settle_s, history)
    if not history.rounds or _failed_read(history):
        return math.inf
    answered = [read for reads in history.rounds for read in reads if read.counts is not None]
    first_seen_s = {read.counts: read.ended_s for read in reversed(answered)}
    changed_s = max(first_seen_s.values())
    audit = cache(partial(_audit, check, history))
    last = [audit(read.counts) for read in _last_answers(history)]
    if any(each.lost for each in last):
        since_s, needed_s = changed_s, check.settle_s
    else:
        is_doubled = any(each.duplicated for each in last)
        audits = ((read.ended_s, audit(read.counts)) for read in answered)
        wrong_s = (
            at_s for at_s, each in audits if each.lost or (each.duplicated and not is_doubled)
        )
        since_s = max([changed_s, *wrong_s])
        needed_s = max(check.watch_s, check.settle_s if _went_back(answered) else 0)
    return max(needed_s - max(history.rounds[-1][0].began_s - since_s, 0), 0)


def _audit(check: WriteCheck, history: WriteHistory, counts: _Counts | None) -> WriteAudit:
    return audit_writes(history.writes, dict(counts or ()), check.occurrences)


def _failed_read(history: WriteHistory) -> Read | None:
    """Return a failed read from the last attempt to read all replicas, unless it was expected.

    Standby replicas always refuse reads, so as many failures as before the faults are expected. At
    least one read must succeed, though.
    """
    failed = [read for read in history.rounds[-1] if read.counts is None]
    standbys = sum(read.counts is None for read in history.before)
    is_explained = len(failed) <= standbys and len(failed) < len(history.rounds[-1])
    return None if is_explained else failed[0]


def _last_answers(history: WriteHistory) -> list[Read]:
    """Return the last successful read of each replica, except replicas that were replaced."""
    reads = (read for reads in history.rounds for read in reads if read.counts is not None)
    last = {read.replica: read for read in reads}
    # Keep the last read of a replica that became unready, or its missing writes would be hidden.
    most = max(reversed(history.rounds), key=len)
    names = dict.fromkeys(read.replica for read in (*history.rounds[-1], *most))
    return [last[name] for name in list(names)[: len(most)] if name in last]


def _went_back(reads: Sequence[Read]) -> bool:
    sizes: dict[str, int] = {}
    for read in reads:
        if (size := len(read.counts or ())) < sizes.get(read.replica, 0):
            return True
        sizes[read.replica] = size
    return False


def judge_writes(plan: Plan, record: Record) -> tuple[WriteAudit | None, Observations]:
    """Find the acknowledged writes that any replica lost or duplicated.

    Returns the combined audit, and the findings and exemptions.
    """
    check, history = plan.write_check, record.writes
    if check is None or history is None:
        return None, []
    if not reads_left_s(check, history):
        return _judge_answers(check, history, record)
    failed = _failed_read(history)
    service = plan.requests.read.target.service_name if plan.requests else history.subject
    unfinished = UnfinishedReads(plan.read_timeout_s, failed)
    unchecked = RunFinding("unchecked-writes", service, record.end_s, unfinished)
    is_excused = bool(failed) and record.lacks_majority
    # A replica that cannot be read must not hide what the others have lost.
    unreadable = {read.replica for read in history.rounds[-1] if read.counts is None}
    others = tuple(
        answered
        for reads in history.rounds
        if (answered := tuple(r for r in reads if failed and r.replica not in unreadable))
    )
    if not reads_left_s(check, rest := evolve(history, rounds=others)):
        audit, found = _judge_answers(check, rest, record)
        if is_excused:
            return audit, found
        if wrong := [each for each in found if isinstance(each, RunFinding)]:
            return audit, [*wrong, unchecked]
    return None, [] if is_excused else [unchecked]


def _judge_answers(
    check: WriteCheck, history: WriteHistory, record: Record
) -> tuple[WriteAudit, Observations]:
    audit = cache(partial(_audit, check, history))

    def is_wrong(read: Read) -> bool:
        return bool(audit(read.counts).lost or audit(read.counts).duplicated)

    service, last = history.subject, _last_answers(history)
    total = _total(history, [audit(read.counts) for read in last])
    wrong = tuple(read.replica for read in last if is_wrong(read))
    right = tuple(read.replica for read in last if not is_wrong(read))
    found: Observations = []
    if wrong:
        invariant = "lost-writes" if total.lost else "duplicate-writes"
        seen = {value for read in history.during for value, _ in read.counts or ()}
        were_read = sum(write.value in seen for write in total.lost)
        writes = WrongWrites(total, wrong, right, were_read, _page_size(history, last))
        found.append(RunFinding(invariant, service, record.end_s, writes))
    if invented := _invented_values(history):
        found.append(RunFinding("invented-values", service, record.end_s, InventedValues(invented)))
    standbys = {read.replica for read in history.rounds[-1] if read.counts is None}
    found += (Exempted(STANDBY, replica) for replica in sorted(standbys))
    # A read that failed has no values, and so is wrong too.
    lagging = {read.replica for reads in history.rounds for read in reads if is_wrong(read)}
    lagging -= {*wrong, *standbys}
    if not total.duplicated and (repeated := _repeated_values(check, history)):
        detail = RepeatedValues(repeated)
        return total, [*found, RunFinding("duplicate-writes", service, record.end_s, detail)]
    found += (Exempted(STALE_READ, replica or service) for replica in sorted(lagging))
    return total, found


def _repeated_values(check: WriteCheck, history: WriteHistory) -> tuple[str, ...]:
    """Return the values of this run's writes that any read had too often."""
    reads = (*history.during, *(read for each in history.rounds for read in each))
    pairs = (pair for counts in {read.counts for read in reads} for pair in counts or ())
    repeated = {value for value, count in pairs if count > check.occurrences}
    return tuple(write.value for write in history.own if write.value in repeated)


def _invented_values(history: WriteHistory) -> tuple[str, ...]:
    """Return the values that a read had, and that look like the test's own but were never sent."""
    if not history.value_range:
        return ()
    least, greatest = history.value_range
    reads = (*history.during, *(read for each in history.rounds for read in each))
    values = {value for counts in {read.counts for read in reads} for value, _ in counts or ()}
    return tuple(sorted(value for value in values if not least <= value <= greatest))


def _total(history: WriteHistory, audits: Sequence[WriteAudit]) -> WriteAudit:
    """Combine the lost and duplicated writes of all replicas into one ``WriteAudit``.

    Writes from earlier runs on the same application count only if they were lost or duplicated.
    """
    lost = {write for audit in audits for write in audit.lost}
    duplicated = {write for audit in audits for write in audit.duplicated}
    counted = {*history.writes[history.earlier :], *lost, *duplicated}
    acknowledged = sum(write.acknowledged for write in counted)
    return WriteAudit(
        acknowledged,
        len(counted) - acknowledged,
        tuple(write for write in history.writes if write in lost),
        tuple(write for write in history.writes if write in duplicated),
    )


def _page_size(history: WriteHistory, last: Sequence[Read]) -> int:
    """Return the size of the last reads if they seem to be cut off by pagination, or else 0.

    A read counts as cut off if it has only the oldest or only the newest values, and no other read
    has more values. In addition, an earlier read was already cut off at that size, and writes
    went on after it.
    """
    values = {value for value, _ in last[0].counts or ()}
    order = [write.value in values for write in history.writes if write.acknowledged]
    reads = (*history.during, *last)
    sizes = [len(read.counts) for read in reads if read.counts is not None and read.asked is None]
    sizes.append(history.largest_earlier_read - history.unlisted)
    changes = sum(one != other for one, other in pairwise(order))
    if not (values and changes == 1 and last[0].asked is None and max(sizes) == len(values)):
        return 0
    written_s = max(history.acknowledged_s.values(), default=-math.inf)
    # A store that has lost its data passes through each size again, and so needs both conditions.
    was_full = any(
        len(read.counts or ()) == len(values) < _acknowledged_by(read.began_s, history)
        and read.ended_s < written_s - _FULL_S
        for read in history.during
    )
    return len(values) + history.unlisted if was_full else 0


def _acknowledged_by(time_s: float, history: WriteHistory) -> int:
    return sum(at_s < time_s for at_s in history.acknowledged_s.values())


def judge_reads(plan: Plan, record: Record) -> tuple[ReadAudit | None, Observations]:
    """Check the reads during and after the faults for stale values and for values that vanished."""
    check, history = plan.write_check, record.writes
    if check is None or history is None or reads_left_s(check, history):
        return None, []
    final = {value for read in _last_answers(history) for value, _ in read.counts or ()}
    reads = [
        SetRead(read.began_s, read.ended_s, dict(read.counts), read.asked)
        for read in (*history.during, *(read for each in history.rounds for read in each))
        if read.counts is not None
    ]
    answered = [read.counts is not None for read in history.during]
    failed: Observations = [] if all(answered) else [Exempted(WITHIN_LIMIT, history.subject)]
    audit = audit_reads(reads, history.acknowledged_s, final)
    # The loss of an acknowledged value is another finding.
    gone = (value for value in audit.vanished if value not in history.acknowledged_s)
    audit = audit._replace(vanished=tuple(gone))
    limit_s = plan.limits.stale_s
    if limit_s is not None and (audit.vanished or max(audit.stale_s.values(), default=0) > limit_s):
        invariant = "vanished-reads" if audit.vanished else "stale-reads"
        return audit, [
            RunFinding(invariant, history.subject, record.end_s, StaleReads(audit, limit_s))
        ]
    if not any(answered):
        return None, failed
    exemptions = ((STALE_READ, audit.stale_s), (UNKNOWN_OUTCOME, audit.vanished))
    return audit, [*failed, *(Exempted(each, history.subject) for each, seen in exemptions if seen)]
