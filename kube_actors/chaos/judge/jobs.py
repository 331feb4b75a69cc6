"""Judges the Jobs that have not succeeded, such as a database migration."""

from collections.abc import Iterator, Sequence
from datetime import datetime

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.exemptions import FAILED_JOB
from kube_actors.chaos.judge.findings import FailedJob, RunFinding
from kube_actors.chaos.judge.machine_trouble import may_lack_program
from kube_actors.chaos.plan import ROLLBACK, UPGRADE, Plan, is_setup_job, job_conditions, name_of
from kube_actors.chaos.record import Exit, Record


def judge_jobs(
    plan: Plan, record: Record, crashes: Sequence[Exit]
) -> Iterator[RunFinding | Exempted]:
    """Judge the Jobs that failed, and the unfinished Jobs in which a container crashed.

    With a limit on requests, a Job that failed for good before any fault is a finding. So is a Job
    that failed for good in an upgrade from another version. Every other Job gets an exemption, and
    so does a Job for whose failure the test's set-up may be the cause.
    """
    crashed = {crash.pod for crash in crashes}
    pods = (pod for pod in record.objects.get("pods", ()) if name_of(pod) in crashed)
    owners = {ref["uid"] for pod in pods for ref in pod["metadata"].get("ownerReferences", ())}
    first_fault_s = min((hit.begin_s for hit in record.hits), default=record.end_s)
    # A fault of an earlier run, or a database that is only simulated, can make any Job fail.
    has_scripted_peer = record.refusals or plan.scripts_real_pods
    is_first = record.series is None and record.group != ROLLBACK.group
    faults = {hit.fault.name for hit in record.hits}
    is_upgrade = plan.upgrade_from and faults - {"rollout-restart"} == {UPGRADE}
    is_strict = plan.limits.on_requests or is_upgrade
    for job in record.objects.get("jobs", ()):
        name, conditions = name_of(job), job_conditions(job)
        failed = conditions.get("Failed")
        if "Complete" in conditions or not (failed or job["metadata"]["uid"] in owners):
            continue
        if failed and is_first and is_strict and not has_scripted_peer and is_setup_job(job):
            time_s = (
                datetime.fromisoformat(failed["lastTransitionTime"]).timestamp() - record.epoch_s
            )
            # The Job may have deleted its pods. A generated name keeps 58 characters.
            prefix = f"{job['metadata']['name']}-"[:58]
            own = [each for each in crashes if not each.is_server and each.name.startswith(prefix)]
            # The timestamp is rounded down to the second.
            is_early = time_s + 1 <= first_fault_s
            counts = plan.limits.on_requests if is_early else is_upgrade
            if counts and not any(map(may_lack_program, own)):
                detail = FailedJob(failed.get("reason", ""), own[-1] if own else None)
                invariant = "start" if is_early else "upgrade"
                yield RunFinding(invariant, name, 0.0 if is_early else time_s, detail)
                continue
        yield Exempted(FAILED_JOB, name)
