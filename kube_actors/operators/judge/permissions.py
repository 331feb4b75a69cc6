"""Tells the 403 responses that block an operator from those that it can do without. Pure."""

from collections.abc import Collection
from itertools import groupby

from kube_actors.faults import Traced
from kube_actors.operators.judge.unmet import Unmet, UnmetType
from kube_actors.operators.judge.work import real_work
from kube_actors.operators.record.events import Change
from kube_actors.operators.record.record import OperatorRecord, is_successful_write, is_write


def lack_of_progress(record: OperatorRecord, changed: Collection[str]) -> Unmet | None:
    """Find why the operator cannot do its work. An idle operator would survive every fault.

    An operator that only reads the ``changed`` resources may work outside the API, which is
    left to the check ``goal``.
    """
    optional, blocking = forbidden_at_start(record), _blocking_denials(record)
    for line in record.lines:
        is_needed = is_write(line) or not record.wrote or line.about in blocking
        if line.code == 403 and line.about not in optional and is_needed:
            return Unmet(UnmetType.FORBIDDEN, subject=line.about)
    if record.wrote or any(line.resource in changed for line in record.lines):
        return None
    return Unmet(UnmetType.NO_READ)


def _blocking_denials(record: OperatorRecord) -> set[str]:
    """Name the operator's requests whose 403 may have blocked its work.

    Such a request was denied only in test steps in which the operator achieved nothing.
    """
    blocking: set[str] = set()
    harmless: set[str] = set()
    for step, group in groupby(record.moments, lambda moment: moment.step):
        moments = list(group)
        denied = {
            each.about for *_, each in moments if isinstance(each, Traced) and each.code == 403
        }
        has_input = step > 0 and any(isinstance(event, Change) for *_, event in moments)
        (blocking if has_input and not any(real_work(moments)) else harmless).update(denied)
    return blocking - harmless


def forbidden_at_start(record: OperatorRecord) -> list[str]:
    """Name the writes that got a 403 while the operator started, and that it did not need later.

    An operator for one namespace may try to register a webhook, and continue if that is denied.
    """
    denied: dict[int, set[str]] = {0: set(), 1: set()}
    for _, step, event in record.moments:
        if step in denied and isinstance(event, Traced) and is_write(event) and event.code == 403:
            denied[step].add(event.about)
    worked = any(step == 1 and is_successful_write(event) for _, step, event in record.moments)
    return sorted(denied[0] - denied[1]) if worked else []
