"""Finds the requests, connections and logged errors that an operator retries without end. Pure."""

import re
from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise

from kube_actors.faults import Traced
from kube_actors.operators.judge.unmet import Unmet, UnmetType
from kube_actors.operators.record.events import CleanUpStarted
from kube_actors.operators.record.fields import fields_of
from kube_actors.operators.record.logs import is_error, readable, template_of
from kube_actors.operators.record.record import NOISE, OperatorRecord, is_custom, is_write

_UNREACHABLE = re.compile(
    r"connection refused|connect call failed|no such host|network is unreachable|no route to host"
    r"|name or service not known|failure in name resolution|i/o timeout|ECONNREFUSED|ENOTFOUND",
    re.IGNORECASE,
)
"""The ways in which the C library, Go, asyncio and Node.js word a failed connection.

They count only in a run that cannot count connections itself.
"""
_LINE_MAX = 160
_BURST_S = 0.5
"""Logged failures that are less than this far apart count as one attempt of the operator."""


def endless_retries(record: OperatorRecord, steps: int) -> list[Unmet]:
    """List the operator's failures that still recur at the end of the test's last step.

    Only a long wait distinguishes an endless retry from a late success. Retries may be rarer than
    that wait, so a failure also counts if it comes again after a restart.
    """
    end_s = next((moment.at_s for moment in record.moments if moment.step > steps), record.lasted_s)
    step_s = next((moment.at_s for moment in record.moments if moment.step == steps), 0.0)
    clean_ups = (at_s for at_s, _, event in record.moments if isinstance(event, CleanUpStarted))
    cleared_s = next(clean_ups, record.lasted_s)
    after_restart = set()
    times: dict[str, list[float]] = defaultdict(list)
    latest: dict[str, Unmet] = {}
    failures = [
        *_failed_connections(record),
        *_failed_requests(record, steps),
        *_logged_errors(record),
    ]
    for at_s, unmet in failures:
        template = template_of(" ".join((unmet.subject, unmet.message)).strip())
        if at_s <= end_s and (not times[template] or at_s > times[template][-1] + _BURST_S):
            times[template].append(at_s)
            latest[template] = unmet
        elif end_s < at_s < cleared_s and times[template] and times[template][-1] >= step_s:
            after_restart.add(template)
    return [
        unmet
        for template, unmet in latest.items()
        if template in after_restart or is_still_retried(times[template], end_s)
    ]


def is_still_retried(times_s: list[float], end_s: float) -> bool:
    """Check whether a failure seen at ``times_s`` is still being retried at ``end_s``.

    It is if the next attempt is not yet overdue, allowing for exponential back-off.
    """
    gaps_s = [later - earlier for earlier, later in pairwise(times_s[-3:])]
    if not gaps_s:
        return False
    # Back-off may double the gap. A single gap is weaker evidence, so it gets no such allowance.
    factor = 2.1 if len(gaps_s) > 1 else 0.9
    return end_s - times_s[-1] < factor * max(gaps_s)


def _failed_connections(record: OperatorRecord) -> Iterator[tuple[float, Unmet]]:
    for at_s, target in record.refusals:
        yield at_s, Unmet(UnmetType.FAILING_CONNECTION, subject=target)
    for at_s in record.pod_refusals:
        yield at_s, Unmet(UnmetType.FAILING_CONNECTION, subject="a pod or Service")


def _failed_requests(record: OperatorRecord, steps: int) -> Iterator[tuple[float, Unmet]]:
    """Yield the operator's requests that never succeeded in the end, each with its time.

    A read that got a 404 counts only if a custom resource's spec names the missing object.
    """
    named_in_specs = {
        value
        for key, obj in record.end.items()
        for _, value in fields_of(obj.get("spec") if is_custom(key) else None)
        if value != key.name
    }
    requests = [
        (at_s, event)
        for at_s, step, event in record.moments
        if step <= steps
        and isinstance(event, Traced)
        and event.code
        and event.resource not in NOISE
    ]
    last_codes = {line.about: line.code for _, line in requests}
    for at_s, line in requests:
        if line.code < 400 or last_codes[line.about] < 400 or not line.resource:
            continue
        harmless = (line.verb, line.code) in (("create", 409), ("delete", 404), ("watch", 410))
        if not harmless and (line.code != 404 or is_write(line) or line.name in named_in_specs):
            yield at_s, Unmet(UnmetType.FAILING_REQUEST, None, line.about, str(line.code))


def _logged_errors(record: OperatorRecord) -> Iterator[tuple[float, Unmet]]:
    for line in record.output:
        may_be_refused = not record.counts_refusals and _UNREACHABLE.search(line.text)
        if may_be_refused or is_error(line.text):
            yield (
                line.at_s,
                Unmet(UnmetType.LOGGED_REPEATEDLY, message=readable(line.text)[:_LINE_MAX]),
            )
