"""Judges the Jobs that have not succeeded, such as a database migration."""

from collections.abc import Sequence
from datetime import datetime

from kube_actors.api import Object, containers_of
from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.exemptions import RECOVERED_CRASH
from kube_actors.chaos.judge.findings import FailedJob, Lack, Observations, RunFinding, Untested
from kube_actors.chaos.judge.machine_trouble import may_lack_program
from kube_actors.chaos.plan import HOOK, ROLLBACK, UPGRADE, Plan, job_conditions, name_of
from kube_actors.chaos.record import Exit, Record


def judge_jobs(plan: Plan, record: Record, crashes: Sequence[Exit]) -> Observations:
    """Judge the Jobs that failed, and the unfinished Jobs in which a container crashed.

    A Job that failed for good is a finding, unless a fault or the test's set-up may be the cause.
    """
    crashed = {crash.pod for crash in crashes}
    pods = (pod for pod in record.objects.get("pods", ()) if name_of(pod) in crashed)
    owners = {ref["uid"] for pod in pods for ref in pod["metadata"].get("ownerReferences", ())}
    found: Observations = []
    for job in record.objects.get("jobs", ()):
        name, conditions = name_of(job), job_conditions(job)
        failed = conditions.get("Failed")
        if "Complete" in conditions or not (failed or job["metadata"]["uid"] in owners):
            continue
        # The Job may have deleted its pods. A generated name keeps 58 characters.
        prefix = f"{job['metadata']['name']}-"[:58]
        own = [each for each in crashes if not each.is_server and each.name.startswith(prefix)]
        is_test = "test" in (job["metadata"].get("annotations") or {}).get(HOOK, "")
        time_s = _time_s(failed, record) if failed else record.end_s
        invariant = _check_of(job, time_s, own, plan, record)
        if is_test or not (failed and invariant):
            found.append(Exempted(RECOVERED_CRASH, name))
        elif record.refusals or plan.scripts_real_pods or any(map(may_lack_program, own)):
            found.append(Untested(Lack.PROGRAM, name))
        else:
            detail = FailedJob(failed.get("reason", ""), own[-1] if own else None)
            found.append(RunFinding(invariant, name, max(time_s, 0), detail))
    return found


def _time_s(condition: Object, record: Record) -> float:
    changed = datetime.fromisoformat(condition["lastTransitionTime"])
    return changed.timestamp() - record.epoch_s


def _check_of(
    job: Object, failed_s: float, crashes: Sequence[Exit], plan: Plan, record: Record
) -> str:
    """Return the check that a Job's failure violates, or "" if a fault may have caused it."""
    # The timestamp is rounded down to the second.
    faults = {hit.fault.name for hit in record.hits if hit.begin_s < failed_s + 1}
    if record.series is not None or (record.group == ROLLBACK.group and not faults):
        return ""  # An earlier run on this installation has judged the Job, or may be the cause.
    if plan.upgrade_from and faults - {"rollout-restart"} in ({UPGRADE}, {ROLLBACK.group}):
        return UPGRADE
    images = (each["image"] for each in containers_of(job["spec"]["template"]["spec"]))
    is_scripted = not record.real_nodes and record.programs.isdisjoint(images)
    return "start" if not faults or (crashes and is_scripted) else ""
