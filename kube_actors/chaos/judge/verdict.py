"""Applies all checks to the record of a run, and combines their results into a verdict."""

import math
from collections.abc import Iterator, Sequence

from attrs import evolve

from kube_actors._base.invariants import Violation
from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.availability import judge_availability
from kube_actors.chaos.judge.causes.kinds import Diagnosis
from kube_actors.chaos.judge.causes.workloads import diagnose
from kube_actors.chaos.judge.claims import judge_claims
from kube_actors.chaos.judge.disk_points import excuse_at_points
from kube_actors.chaos.judge.disks import (
    absent_file,
    damaged_pods,
    excuse_corrupt_only_copy,
    judge_refused_starts,
    spared_by_power_cuts,
)
from kube_actors.chaos.judge.exemptions import NO_SPARE, RECOVERED_CRASH
from kube_actors.chaos.judge.faults import find_crashes, judge_misses
from kube_actors.chaos.judge.findings import (
    DeadEnd,
    FewRequests,
    Lack,
    LongOutage,
    ManyErrors,
    MissingObject,
    Observation,
    Observations,
    RunFinding,
    RunVerdict,
    StaleReads,
    Untested,
    WrongWrites,
)
from kube_actors.chaos.judge.histories import INVALID_HISTORY, judge_operations, judge_pods_history
from kube_actors.chaos.judge.identity import ids_that_accept
from kube_actors.chaos.judge.jobs import judge_jobs
from kube_actors.chaos.judge.machine_trouble import find_starvation, find_trouble
from kube_actors.chaos.judge.missing_objects import judge_cron_jobs
from kube_actors.chaos.judge.outages import OUTAGE
from kube_actors.chaos.judge.reachability import judge_reachability
from kube_actors.chaos.judge.rollouts import judge_rollouts
from kube_actors.chaos.judge.upgrades import (
    excuse_upgrade,
    findings_of_rollback,
    judge_new_version,
    judge_old_pods,
)
from kube_actors.chaos.judge.writes import judge_reads, judge_writes
from kube_actors.chaos.plan import ROLLBACK, UPGRADE, Limits, Plan
from kube_actors.chaos.record import (
    Exit,
    FailingTest,
    Holdup,
    HookFails,
    LeftOutTest,
    NoFirstResponse,
    Record,
    ScriptedProbe,
    Silence,
)


def judge_run(plan: Plan, record: Record, *, may_miss: bool = False) -> RunVerdict:
    """Return the verdict on one run.

    With ``may_miss``, a fault of ``plan.schedule`` may find no target without that being an error,
    as a generated fault may.

    Raises:
        ValueError: The run did not test what the plan asks for: a fault was not injected, or the
            pods' history does not fit the model.
    """
    may_miss |= plan.schedule is None and not record.group
    missed, error = judge_misses(plan, record, may_miss=may_miss)
    if error and not record.stop:
        raise ValueError(f"a fault could not be injected: {error}")
    pods_check, of_history = judge_pods_history(plan, record)
    history, of_operations = judge_operations(record)
    audit, of_writes = judge_writes(plan, record)
    reads, of_reads = judge_reads(plan, record)
    of_rollouts = judge_rollouts(record)
    is_of_helm = record.stop and isinstance(record.stop.problem, HookFails)
    # Helm has then waited in vain only because the test cluster is too small.
    lacks_room = is_of_helm and {type(each) for each in of_rollouts} == {Untested}
    crashes = find_crashes(record)
    diagnoses = tuple(diagnose(record, crashes))
    seen = [
        *(() if lacks_room else _judge_early_stop(plan, record)),
        *judge_refused_starts(record),
        *_violated_properties(record),
        *of_history,
        *of_operations,
        *of_writes,
        *of_reads,
        *judge_claims(record),
        *of_rollouts,
        *judge_old_pods(plan, record),
        *judge_new_version(record),
        *judge_availability(plan, record, diagnoses),
        *judge_reachability(record),
        *_unusable_checks(record),
        *missed,
        *spared_by_power_cuts(plan, record),
    ]
    if not record.stop:
        seen += (Exempted(NO_SPARE, pod) for pod in record.lost_pods)
        seen += judge_cron_jobs(plan, record)
        seen += _crashes(plan, record, crashes, of_rollouts)
    excused = [excuse_corrupt_only_copy(record, excuse_at_points(record, each)) for each in seen]
    untested = [each for each in excused if isinstance(each, Untested)]
    lacks = {each.lack for each in untested}
    gives_errors = any(
        isinstance(before, RunFinding) and isinstance(after, Exempted)
        for before, after in zip(seen, excused, strict=True)
    )
    is_down = record.lacks_majority or gives_errors or Lack.SPACE in lacks
    if Lack.WHOLE_READ in lacks:
        audit = None
    checks = _checks(plan, record, is_down=is_down) | {
        "acknowledged writes": audit,
        "max-stale": reads and plan.limits.stale_s is not None,
        pods_check: pods_check,
    }
    if history and not history.doubt:
        checks[f"{INVALID_HISTORY} ({history.model})"] = True
    findings = _distinct([each for each in excused if isinstance(each, RunFinding)])
    trouble = find_trouble(plan, record, findings)
    exempted = [each for each in excused if isinstance(each, Exempted)]
    rollback = judge_run(evolve(plan, accepted=()), record.rollback) if record.rollback else None
    if rollback and rollback.trouble:
        untested.append(Untested(Lack.ROLLBACK, ""))
    elif rollback:
        findings += findings_of_rollback(findings, rollback)
        untested += rollback.untested
        exempted += rollback.exempted
    accepted = [each for each in findings if is_accepted(each, plan, record, diagnoses)]
    return RunVerdict(
        tuple(each for each in findings if each not in accepted),
        trouble,
        tuple(dict.fromkeys(exempted)),
        tuple(name for name, is_checked in checks.items() if is_checked),
        tuple(crashes),
        audit,
        tuple(find_starvation(record)),
        reads=reads,
        diagnoses=diagnoses,
        history=history,
        absent_file=absent_file(record),
        rollback=rollback,
        accepted=tuple(accepted),
        untested=tuple(dict.fromkeys(untested)),
    )


def is_accepted(
    finding: RunFinding, plan: Plan, record: Record, diagnoses: Sequence[Diagnosis] = ()
) -> bool:
    """Check whether the user has accepted a finding by one of its ids."""
    ids = ids_that_accept(finding, record, diagnoses) if plan.accepted else ()
    return any(each in plan.accepted for each in ids)


def _distinct(findings: Sequence[RunFinding]) -> list[RunFinding]:
    """Leave out each outage without a limit whose Service has broken in an upgrade."""
    broken = {each.object for each in findings if each.invariant == UPGRADE}
    return [each for each in findings if each.invariant != OUTAGE or each.object not in broken]


def _crashes(
    plan: Plan, record: Record, crashes: Sequence[Exit], of_rollouts: Observations
) -> Observations:
    """Judge the Jobs, and the containers that exited although the application recovered."""
    found = judge_jobs(plan, record, crashes)
    has_jobs = bool(found)
    stuck = {each.object for each in of_rollouts if isinstance(each, RunFinding)}
    stuck |= {member.pod for member in record.refused_starts}
    is_first = record.series is None and record.group != ROLLBACK.group
    first_fault_s = min((hit.begin_s for hit in record.hits), default=math.inf)
    unprovoked: dict[str, Exit] = {}
    for crash in crashes:
        if not stuck.isdisjoint((crash.workload, crash.pod)):
            continue
        if crash.is_server and is_first and 0 <= crash.seen_s < first_fault_s:
            unprovoked.setdefault(crash.workload, crash)
        elif crash.is_server or not has_jobs:
            found.append(Exempted(RECOVERED_CRASH, crash.workload))
    return [*found, *map(crash_finding, unprovoked.values())]


def crash_finding(crash: Exit) -> RunFinding:
    """Return the finding that a server exits without any fault."""
    return RunFinding("crash", crash.workload, crash.seen_s, crash)


def _unusable_checks(record: Record) -> Iterator[Observation]:
    """Judge the user's tests and probes that could check nothing, even before the faults."""
    for note in record.notes:
        match note:
            case LeftOutTest(test, has_passed=False):
                yield RunFinding("suite", f"test {test.name}", 0, test)
            case LeftOutTest(test):
                yield Untested(Lack.REPEATABLE_TEST, test.name)
            case ScriptedProbe(probe):
                yield Untested(Lack.PROBED_PROGRAM, str(probe))


def is_damaged(record: Record, verdict: RunVerdict) -> bool:
    """Check whether the application must be reinstalled after a run, before the next fault.

    Lost or duplicated writes require a reinstall only if the replicas disagree. A damaged disk
    always requires a reinstall, even if its member recovered: the next fault could destroy the only
    other copy of some data.
    """
    passing: tuple[type, ...] = (LongOutage, ManyErrors, FewRequests, Holdup, StaleReads)
    passing += (
        Silence,
        DeadEnd,
        FailingTest,
        MissingObject,
    )  # A new installation would have these too.
    details = [finding.detail for finding in (*verdict.findings, *verdict.accepted)]
    has_lasting = any(
        each.right if isinstance(each, WrongWrites) else not isinstance(each, passing)
        for each in details
    )
    has_lasting |= any(traffic.stays_changed for traffic in record.traffic.values())
    has_lasting |= bool(damaged_pods(record) or record.changed_secrets)
    has_lasting |= any(each.lack is Lack.WHOLE_READ for each in verdict.untested)
    has_lasting |= bool(record.disk_activity and details)  # It would fail the next points too.
    return bool(has_lasting or verdict.trouble or record.lost_pods or record.unfinished)


def _judge_early_stop(plan: Plan, record: Record) -> Iterator[Observation]:
    if (stop := record.stop) is None:
        return
    if excuse := excuse_upgrade(plan, record):
        yield excuse
        return
    invariant: str = stop.phase
    if isinstance(stop.problem, Violation):
        invariant = stop.problem.invariant
    elif isinstance(stop.problem, NoFirstResponse):
        invariant = "unchecked-writes"
    elif isinstance(stop.problem, HookFails) and stop.phase != "start":
        invariant = "upgrade"
    elif stop.waited_s is None:
        invariant = "always"
    yield RunFinding(invariant, stop.object, stop.time_s, stop)


def _violated_properties(record: Record) -> Iterator[RunFinding]:
    for found in record.properties:
        if found.violated and (seen := found.counterexample):
            time_s = min(max(seen.time - record.epoch_s, 0), record.end_s)
            yield RunFinding("property", f"pod/{seen.namespace}/{seen.pod}", time_s, found)


def _checks(plan: Plan, record: Record, *, is_down: bool) -> dict[str, object]:
    """Map the name of each check to whether the check applied to this run.

    ``is_down`` means that damage to its disks keeps the store from serving.
    """
    has_started = record.stop is None or record.stop.phase != "start"
    limits = plan.limits if has_started and not record.is_preparation else Limits()
    return {
        "start": True,
        "recovery": (record.ready or record.injections) and not is_down,
        "always": plan.always and not record.is_preparation,
        "expect": plan.expect and has_started and not is_down,
        "probes": plan.probes,
        "the suite's tests": record.has_tests and record.injections,
        "the pods' properties": record.properties,
        "the store's protocol": record.has_monitor,
        "max-outage": limits.outage_s is not None,
        "max-errors": (limits.errors, limits.error_share) != (None, None),
        "max-drain": limits.drain_s is not None and record.holdups,
    }
