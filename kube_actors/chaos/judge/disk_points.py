"""The failures at crash points that are no findings.

The test itself can cause a failure there: the writes may exceed a volume or what the client can
read, and a power cut in the first start may interrupt a member's set-up that nothing repeats.
"""

import re
from typing import Final

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.disks import are_errors
from kube_actors.chaos.judge.exemptions import DAMAGED_MEMBER
from kube_actors.chaos.judge.findings import (
    Lack,
    Observation,
    RunFinding,
    UnfinishedReads,
    Untested,
    WrongWrites,
)
from kube_actors.chaos.record import NotReady, Record, Stop

_TOO_LARGE: Final = re.compile(
    r"too (large|big|long|many)|larger than|exceed|exhausted|timed? ?out|status 413", re.IGNORECASE
)


def excuse_at_points(record: Record, seen: Observation) -> Observation:
    """Return what the finding ``seen`` amounts to if the test itself caused it; else ``seen``."""
    if record.disk_activity is None or not isinstance(seen, RunFinding):
        return seen
    if record.has_cut_first_start and _has_lost_only_minority(seen.detail):
        return Exempted(DAMAGED_MEMBER, seen.object)
    has_failed_to_start = isinstance(seen.detail, Stop) and seen.detail.phase == "start"
    if has_failed_to_start and record.group and not record.has_cut_first_start:
        return Untested(Lack.START_ON_FUSE, seen.object)
    is_down = isinstance(seen.detail, Stop) and isinstance(seen.detail.problem, NotReady)
    if record.disk_activity.was_full and (is_down or are_errors(seen.detail)):
        return Untested(Lack.SPACE, seen.object)
    is_unchecked = _was_read_limited(record, seen.detail) or _has_backlog(record, seen.detail)
    if record.disk_activity.writes and is_unchecked:
        return Untested(Lack.WHOLE_READ, seen.object)
    return seen


def _has_lost_only_minority(detail: object) -> bool:
    match detail:
        case Stop(problem=NotReady(ready, desired), phase="start"):
            return 2 * ready > desired
    return False


def _was_read_limited(record: Record, detail: object) -> bool:
    """Check whether the reads had outgrown a limit before the run's first fault.

    The last two of those reads then failed because of their size, or had as many values as the
    final reads although a write was acknowledged between the two.
    """
    if (history := record.writes) is None:
        return False
    first_fault_s = min((hit.begin_s for hit in record.hits), default=record.end_s)
    last = [read for read in history.during if read.ended_s < first_fault_s][-2:]
    if len(last) < 2:
        return False
    if isinstance(detail, UnfinishedReads):
        return all(each.rejection and _TOO_LARGE.search(str(each.rejection[:2])) for each in last)
    answers = (*last, *(read for read in history.rounds[-1] if read.counts is not None))
    sizes = {len(read.counts or ()) for read in answers}
    acknowledged_s = history.acknowledged_s.values()
    has_written = any(last[0].ended_s < at_s < last[1].began_s for at_s in acknowledged_s)
    is_capped = has_written and len(sizes) == 1 and sizes != {0}
    return isinstance(detail, WrongWrites) and last[0].asked is None and is_capped


def _has_backlog(record: Record, detail: object) -> bool:
    """Check whether the final reads did not settle only because they kept gaining values."""
    if not (isinstance(detail, UnfinishedReads) and detail.failed is None and record.writes):
        return False
    sizes = [max(len(read.counts or ()) for read in reads) for reads in record.writes.rounds]
    return sizes == sorted(sizes) and len(set(sizes)) > 1
