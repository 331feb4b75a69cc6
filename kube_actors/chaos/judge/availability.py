"""Checks each Service's outages and errors, and the drain times, against the user's limits."""

from collections.abc import Iterator

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.exemptions import (
    CHANGED_RESPONSE,
    DECLINED_PROBE,
    LEFT_OUT,
    NO_LIMIT,
    RESTART,
    SILENT_ENDPOINT,
)
from kube_actors.chaos.judge.findings import (
    CutShort,
    FewRequests,
    LongOutage,
    ManyErrors,
    Observations,
    RunFinding,
)
from kube_actors.chaos.judge.reachability import unmeasured_services
from kube_actors.chaos.plan import Limits
from kube_actors.chaos.record import Record, Unloaded


def judge_availability(limits: Limits, record: Record) -> Observations:
    """Return a finding for each exceeded outage, error or drain limit, the worst first.

    The failures that are excused (the exemptions) are returned too.

    A Service or workload also fails a limit if it was not measured, or was still down when the run
    ended.
    """
    hurt = [name for name, traffic in record.traffic.items() if traffic.failed or traffic.outage_s]
    found: Observations = [*_left_out(record)]
    if record.is_preparation:
        return [*found, *(Exempted(RESTART, name) for name in hurt)]
    findings = [*_exceeded(limits, record), *_unknown(limits, record), *_held(limits, record)]
    held = [name for name, holdup in record.holdups.items() if holdup.refusal]
    failing = {finding.object for finding in findings}
    tolerated = dict.fromkeys((*hurt, *unmeasured_services(record), *held))
    found += (Exempted(NO_LIMIT, name) for name in tolerated if name not in failing)
    return [*findings, *found]


def _left_out(record: Record) -> Iterator[Exempted]:
    unloaded = (note.service for note in record.notes if isinstance(note, Unloaded))
    yield from (Exempted(LEFT_OUT, name) for name in (*record.excluded, *unloaded))
    for name, silence in record.silences.items():
        if silence.answering:
            yield Exempted(SILENT_ENDPOINT, name)
    for name, traffic in record.traffic.items():
        if traffic.declined:
            yield Exempted(DECLINED_PROBE, name)
        if traffic.changes:
            yield Exempted(CHANGED_RESPONSE, name)


def _exceeded(limits: Limits, record: Record) -> Iterator[RunFinding]:
    ranked = sorted(record.traffic.items(), key=lambda item: (-item[1].outage_s, -item[1].failed))
    for name, traffic in ranked:
        if limits.outage_s is not None and traffic.outage_s > limits.outage_s:
            outage = LongOutage(traffic.outage_s, limits.outage_s)
            yield RunFinding("max-outage", name, traffic.worst[1], outage)
        allowed = limits.errors_allowed(traffic.sent)
        if name.startswith("service/") and allowed is not None and traffic.failed > allowed:
            errors = ManyErrors(traffic.failed, traffic.sent, allowed)
            yield RunFinding("max-errors", name, max(traffic.failures) + 1, errors)


def _unknown(limits: Limits, record: Record) -> Iterator[RunFinding]:
    if not (limit := limits.on_requests):
        return
    for name, silence in unmeasured_services(record).items():
        yield RunFinding(limit, name, record.end_s, silence)
    for name, traffic in record.traffic.items():
        if traffic.is_cut_short and (limits.outage_s is not None or name.startswith("service/")):
            # Otherwise the finding that ended the run already explains this.
            if record.stop is None:
                yield RunFinding(limit, name, record.end_s, CutShort())
        elif limits.outage_s is not None and traffic.doubt_s > max(limits.outage_s, 1):
            yield RunFinding(limit, name, record.end_s, FewRequests(traffic.doubt_s))


def _held(limits: Limits, record: Record) -> Iterator[RunFinding]:
    for name, holdup in record.holdups.items():
        if limits.drain_s is not None and holdup.duration_s > limits.drain_s:
            yield RunFinding("max-drain", name, record.end_s, holdup)
