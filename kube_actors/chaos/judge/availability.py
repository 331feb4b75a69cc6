"""Checks each Service's outages and errors, and the drain times."""

from collections.abc import Iterator, Sequence

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.causes import kinds
from kube_actors.chaos.judge.causes.kinds import Diagnosis
from kube_actors.chaos.judge.dependencies import twins
from kube_actors.chaos.judge.exemptions import DECLINED_PROBE, LEFT_OUT, NO_SPARE, WITHIN_LIMIT
from kube_actors.chaos.judge.findings import (
    CutShort,
    FewRequests,
    LongOutage,
    ManyErrors,
    Observations,
    RunFinding,
)
from kube_actors.chaos.judge.outages import OUTAGE, is_avoidable, is_longer_than_gap
from kube_actors.chaos.plan import Limits, Plan
from kube_actors.chaos.record import Record, Unloaded


def judge_availability(plan: Plan, record: Record, diagnoses: Sequence[Diagnosis]) -> Observations:
    """Return a finding for each outage, error count or drain that needs a fix, the worst first.

    The user's limits decide that. Without a limit, an outage needs a fix if the application could
    have avoided it. The exemptions for all other failures are returned too.
    """
    limits, traffic = plan.limits, record.traffic
    hurt = [name for name, each in traffic.items() if each.failed or each.outage_s or each.changes]
    found: Observations = [*_left_out(record)]
    if record.is_preparation:
        return [*found, *(Exempted(NO_SPARE, name) for name in hurt)]
    down = [] if limits.on_requests else hurt
    down = [name for name in down if is_longer_than_gap(name, record, plan.load_rate)]
    findings = [
        *_exceeded(limits, record),
        *_unknown(limits, record),
        *_avoidable(down, record, diagnoses),
        *_held(limits, record, diagnoses),
    ]
    held = [name for name, holdup in record.holdups.items() if holdup.refusal]
    failing = {finding.object for finding in findings}
    # A headless twin of a Service that is reported has no outage of its own.
    failing |= {name for name, twin in twins(record).items() if twin in failing}
    for name in dict.fromkeys((*hurt, *held)):
        if name not in failing:
            found.append(Exempted(NO_SPARE if name in down else WITHIN_LIMIT, name))
    return [*findings, *found]


def _left_out(record: Record) -> Iterator[Exempted]:
    unloaded = (note.service for note in record.notes if isinstance(note, Unloaded))
    yield from (Exempted(LEFT_OUT, name) for name in (*record.excluded, *unloaded))
    for name, traffic in record.traffic.items():
        if traffic.declined:
            yield Exempted(DECLINED_PROBE, name)


def _avoidable(
    down: Sequence[str], record: Record, diagnoses: Sequence[Diagnosis]
) -> Iterator[RunFinding]:
    if record.stop:
        return  # The finding that ended the run explains the outages.
    outages = {
        each.subject: each for each in diagnoses if isinstance(each.harm, kinds.FailedRequests)
    }
    reported = (name for name in down if name in outages and name not in twins(record))
    for name in sorted(reported, key=lambda name: -record.traffic[name].outage_s):
        if is_avoidable(outages[name], record):
            traffic = record.traffic[name]
            yield RunFinding(OUTAGE, name, traffic.worst[1], LongOutage(traffic.outage_s, None))


def _exceeded(limits: Limits, record: Record) -> Iterator[RunFinding]:
    ranked = sorted(record.traffic.items(), key=lambda item: (-item[1].outage_s, -item[1].failed))
    for name, traffic in ranked:
        if limits.outage_s is not None and traffic.outage_s > limits.outage_s:
            outage = LongOutage(traffic.outage_s, limits.outage_s)
            yield RunFinding("max-outage", name, traffic.worst[1], outage)
        allowed = limits.errors_allowed(traffic.sent)
        failed = traffic.failed + traffic.lost_pages
        if name.startswith("service/") and allowed is not None and failed > allowed:
            time_s = max(traffic.failures) + 1 if traffic.failures else record.end_s
            yield RunFinding("max-errors", name, time_s, ManyErrors(failed, traffic.sent, allowed))


def _unknown(limits: Limits, record: Record) -> Iterator[RunFinding]:
    if not (limit := limits.on_requests):
        return
    for name, traffic in record.traffic.items():
        if traffic.is_cut_short and (limits.outage_s is not None or name.startswith("service/")):
            # Otherwise the finding that ended the run already explains this.
            if record.stop is None:
                yield RunFinding(limit, name, record.end_s, CutShort())
        elif limits.outage_s is not None and traffic.doubt_s > max(limits.outage_s, 1):
            yield RunFinding(limit, name, record.end_s, FewRequests(traffic.doubt_s))


def _held(limits: Limits, record: Record, diagnoses: Sequence[Diagnosis]) -> Iterator[RunFinding]:
    blocked = {each.subject for each in diagnoses if isinstance(each.cause, kinds.StrictBudgets)}
    for name, holdup in record.holdups.items():
        if limits.drain_s is None and name in blocked:
            yield RunFinding("blocked-drain", name, record.end_s, holdup)
        elif limits.drain_s is not None and holdup.duration_s > limits.drain_s:
            yield RunFinding("max-drain", name, record.end_s, holdup)
