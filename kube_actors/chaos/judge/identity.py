"""Decides which findings of different runs show the same failure, and which crashes explain one."""

import re
from collections.abc import Hashable, Iterator, Sequence
from itertools import combinations, islice
from typing import Final

from kube_actors._base.invariants import Violation
from kube_actors.campaign import finding_id
from kube_actors.chaos.judge.causes.kinds import Diagnosis
from kube_actors.chaos.judge.causes.obstacles import final_obstacles
from kube_actors.chaos.judge.findings import (
    DeadEnd,
    FailedJob,
    InRollback,
    RunFinding,
    RunVerdict,
    StuckRollout,
)
from kube_actors.chaos.judge.histories import INVALID_HISTORY
from kube_actors.chaos.plan import READY, state_of
from kube_actors.chaos.record import (
    CheckFails,
    Exit,
    FailingTest,
    Hit,
    HookFails,
    NoFirstResponse,
    NotReady,
    Record,
    RequestsFail,
    Stop,
)
from kube_actors.node.runtimes import Property

DATA_CHECKS: Final = (
    "lost-writes",
    "lost-claim",
    "duplicate-writes",
    "invented-values",
    "vanished-reads",
    "linearizability",
    INVALID_HISTORY,
)
"""The checks of the application's data, the most serious first."""
READINESS_CHECKS: Final = ("start", "recovery")
LIMIT_CHECKS: Final = ("max-outage", "max-errors", "max-drain", "outage", "blocked-drain")
"""The checks of availability. The last two apply where the user has set no limit."""


def identity_of(finding: RunFinding, record: Record, verdict: RunVerdict) -> Hashable:
    """Return a key that is equal for the findings of two runs that show the same failure.

    Times, counts and the generated names of pods differ between runs, and are no part of the key.
    """
    check = finding.invariant, finding.object
    if finding.invariant in DATA_CHECKS:
        # Two faults can lose data in the same way through different bugs.
        return check, record.seed, record.schedule.to_text()
    crashes = frozenset(
        (crash.workload, crash.container, crash.code, _without_numbers(" ".join(crash.lines)))
        for crash in crashes_behind(finding, record, verdict)
    )
    return check, _kind_of(finding, record), crashes


def id_of(finding: RunFinding, record: Record, diagnoses: Sequence[Diagnosis]) -> str:
    """Return the id of a finding under its faults; "" for a failed start, which tests nothing."""
    return next(ids_that_accept(finding, record, diagnoses), "")


def ids_that_accept(
    finding: RunFinding, record: Record, diagnoses: Sequence[Diagnosis]
) -> Iterator[str]:
    """Yield the ids that accept a finding: its own, then one for each subset of its faults.

    A bug that some faults cause also shows in a run that has further faults.
    """
    detail = finding.detail
    if isinstance(detail, InRollback) and record.rollback:
        yield from islice(ids_that_accept(detail.finding, record.rollback, ()), 1)
        return
    if isinstance(detail, Stop) and detail.phase == "start" and not record.has_cut_first_start:
        return
    problem = detail.problem if isinstance(detail, Stop) else detail
    parts = [_lasting_name(finding.object, record)]
    match problem:
        case CheckFails(text) | HookFails(text) | Violation(text=text) | DeadEnd(reason=text):
            parts += _without_numbers(text)
        case Property(message=message):
            parts.append(message)
        case Exit(container=container, code=code):
            parts += [container, str(code)]
    faults = sorted({hit.fault.name for hit in _faults_behind(finding, record, diagnoses)})
    for count in range(len(faults), -1, -1):
        for kinds in combinations(faults, count):
            yield finding_id(finding.invariant, *parts, "+".join(kinds))


def _faults_behind(
    finding: RunFinding, record: Record, diagnoses: Sequence[Diagnosis]
) -> Sequence[Hit]:
    """Return the faults that caused an outage, or else those that preceded the finding."""
    if isinstance(finding.detail, Exit):
        return ()
    for each in diagnoses if finding.invariant in LIMIT_CHECKS else ():
        if each.subject == finding.object and each.faults:
            return each.faults
    return [hit for hit in record.hits if hit.begin_s <= finding.time_s]


def _lasting_name(name: str, record: Record) -> str:
    """Replace a generated name by that of its workload, or remove its generated part."""
    for workload, timeline in record.pods.items():
        if any(pod.name == name for _, pods in timeline for pod in pods):
            return workload
    return re.sub(r"-\d+$", "", name) if name.startswith("job/") else name


def _kind_of(finding: RunFinding, record: Record) -> Hashable:
    detail = finding.detail
    problem = detail.problem if isinstance(detail, Stop) else detail
    problem_class: type = type(problem)
    match problem:
        case NotReady(pod=pod) | StuckRollout(pod=pod):
            _, obstacles, _ = final_obstacles(finding.object, record)
            return problem_class, pod and pod.state, frozenset(each.key for each in obstacles)
        case RequestsFail(reason):
            return RequestsFail, reason
        case NoFirstResponse(request, rejection):
            return NoFirstResponse, request, rejection.reason
        case FailingTest(location=location):
            return FailingTest, location
        case Property(kind=kind, message=message):
            return Property, kind, message
        case CheckFails(text) | HookFails(text) | Violation(text=text):
            # These texts come from the user's check, from Helm and from the store's monitor.
            return problem_class, _without_numbers(text)
    return problem_class.__name__


def _without_numbers(text: str) -> tuple[str, ...]:
    return tuple(word for word in text.split() if not any(map(str.isdigit, word)))


def workloads_of(name: str, record: Record) -> set[str]:
    """Return the workloads behind the Service or ``--probe`` called ``name``.

    Any other name is taken to be a workload, and is returned as it is.
    """
    return set(record.application.services.get(name.partition(":")[0], (name,)))


def crashes_of_unready_pods(record: Record, verdict: RunVerdict) -> list[Exit]:
    """Return the last crash of each workload that has a crashed and unready pod at the end."""
    pods = map(state_of, record.objects.get("pods", ()))
    unready = {pod.name for pod in pods if pod.state != READY}
    return list({each.workload: each for each in verdict.crashes if each.pod in unready}.values())


def crashes_behind(finding: RunFinding, record: Record, verdict: RunVerdict) -> list[Exit]:
    """Return the last crash of each container that the run waited for in vain."""
    detail = finding.detail
    is_readiness = finding.invariant in READINESS_CHECKS
    workloads = workloads_of(finding.object, record) if is_readiness else set()
    pods: set[str] = set()
    match detail:
        case Stop(HookFails(pods=[*_, last_pod])):
            pods = {state_of(last_pod).name}
        case FailedJob(crash=Exit(pod=pod)) | Exit(pod=pod):
            pods = {pod}
        case StuckRollout() | Stop(waited_s=float() | int()):
            pods = {crash.pod for crash in crashes_of_unready_pods(record, verdict)}
    last = {
        (crash.workload, crash.container): crash
        for crash in verdict.crashes
        if crash.workload in workloads or crash.pod in pods
    }
    return list(last.values())
