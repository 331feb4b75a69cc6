"""Checks ``path-independence``: updating to a spec must give the same state as creating it. Pure.

This is the differential oracle of Acto (Gu et al., SOSP 2023). Some state records history on
purpose, so it is left out, or its difference is only a warning.
"""

import re
from typing import NamedTuple

from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.judge.provenance import past_values
from kube_actors.operators.record import (
    COUNT,
    Change,
    Difference,
    Record,
    StepTaken,
    is_annotation,
    is_custom,
    written,
)

ORACLE = "path-independence"
_HISTORY = ("controllerrevisions", "replicasets")
_LASTING = ("jobs", "persistentvolumeclaims")
"""A Job runs once, and a volume outlives its pod and cannot shrink."""
_HEALTH = re.compile(r"^\.status\.(conditions\[\w+\]\.status|readyReplicas)$")


class Comparison(NamedTuple):
    """How the state after updates differs from the state after direct creation.

    ``errors`` are findings. ``doubtful`` differences may be intended, and are only warnings.
    """

    errors: list[Difference]
    doubtful: list[Difference]


def compare_paths(changed: Record, direct: Record, mask: Mask) -> Comparison:
    """Compare the final states of a run that updated to a spec and one that created it directly."""
    comparison = Comparison([], [])
    resources = (written(changed) | written(direct)).difference(_HISTORY)
    # No operator can bring back what the user supplied, nor whatever it derives from that.
    consumed = has_consumed(changed, direct)
    # A stuck deletion is reported by ``finalizers``, and explains whatever follows.
    supplied = (changed.end[key] for key in changed.supplied & changed.end.keys())
    is_stuck = any("deletionTimestamp" in obj["metadata"] for obj in supplied)
    for difference in mask.between(changed, direct, resources):
        key, path, actual, expected = difference
        extra = path == COUNT and actual > expected
        in_both = None not in (actual, expected)
        if consumed or is_stuck:
            comparison.doubtful.append(difference)
        elif path.startswith(".status."):
            if _HEALTH.search(path) and (in_both or not is_custom(key)):
                comparison.errors.append(difference)
            elif (
                is_custom(key) and in_both and not path.startswith((".status.cond", ".status.kopf"))
            ):
                comparison.doubtful.append(difference)
        elif _is_bookkeeping(difference, changed) or (
            extra and key.resource in (*_LASTING, *mask.leaks)
        ):
            continue
        elif key.resource in _LASTING:
            comparison.doubtful.append(difference)
        else:
            comparison.errors.append(difference)
    return comparison


def has_consumed(changed: Record, direct: Record) -> bool:
    """Check whether one of the user's objects disappeared when the user deleted another."""
    delete_steps = {
        step
        for _, step, event in changed.moments
        if isinstance(event, StepTaken) and event.is_deletion
    }
    events = (event for _, step, event in changed.moments if step in delete_steps)
    deleted = {event.key for event in events if isinstance(event, Change) and not event.after}
    return bool((deleted - changed.end.keys()) & direct.supplied & direct.end.keys())


def _is_bookkeeping(difference: Difference, record: Record) -> bool:
    """Check for a time or a counter in an annotation or label, such as that of the last restart."""
    path = difference.path
    if not is_annotation(path) and ".labels." not in path:
        return False
    is_masked_time = "*" in (difference.actual, difference.expected)
    is_kopf_state = "kopf" in path
    return is_masked_time or is_kopf_state or _is_advanced_counter(difference, record)


def _is_advanced_counter(difference: Difference, record: Record) -> bool:
    """Check whether a field counted up by ones, past the expected value to the actual one."""
    key, path, actual, expected = difference
    past = list(dict.fromkeys(value for _, value in past_values(record, key.resource, path)))
    numbers = [value for value in past if value is not None]
    is_counter = any(
        numbers == [str(first + offset) for offset in range(len(numbers))] for first in (0, 1, 2)
    )
    return is_counter and expected in past and numbers[-1:] == [actual]
