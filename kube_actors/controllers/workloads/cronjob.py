"""CronJob controller: creates Jobs on schedule.

A Job is named after its scheduled minute, so each run is created only once. Of several missed runs
only the latest is started, and only within ``startingDeadlineSeconds``. ``Forbid`` skips a run
while a Job is active and ``Replace`` deletes the active Jobs; both ignore manually created Jobs
(``kubectl create job --from``). Finished Jobs beyond the history limits are deleted, oldest first.
"""

from collections.abc import Sequence
from datetime import UTC, datetime, tzinfo
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, is_true
from kube_actors.api.schedules import BadSchedule, parse_schedule, zone_of
from kube_actors.controllers.loop import (
    Announce,
    CachedObject,
    Controller,
    Create,
    Delete,
    Effect,
    Emit,
    Reference,
    RequeueAfter,
    Round,
    View,
    Watch,
    Whole,
    controller_uid,
    identity,
    independent,
    own_key,
    reference_to,
    seconds,
    split_key,
    whole,
)
from kube_actors.controllers.objects.owners import BY_OWNER, BY_UID, owner_keys
from kube_actors.controllers.objects.statuses import write_status

SCHEDULED = "batch.kubernetes.io/cronjob-scheduled-timestamp"
MISSED_MAX = 100


@frozen
class CronChild(CachedObject):
    """A cached Job of a CronJob.

    ``ended`` is "Complete" or "Failed", or "" while the Job runs. ``scheduled`` is false if the Job
    was created manually.
    """

    owner_uid: str
    ended: str
    created_s: float
    ended_at: str
    scheduled: bool

    @property
    def reference(self) -> dict[str, str]:
        """The Job as an entry of the CronJob's ``status.active``."""
        job = Reference("batch/v1", "Job", self.namespace, self.name, self.uid)
        return {**job.to_object(), "resourceVersion": str(self.resource_version)}


@frozen
class CronState:
    """A CronJob and every Job that it controls, ended ones too."""

    cronjob: Object
    jobs: Sequence[CronChild]


@frozen
class Timing:
    """The result of evaluating a CronJob's schedule at the current time.

    ``due_s`` is the scheduled time of the run to start now, or None. ``next_s`` is the time of the
    next run, and ``missed`` the number of missed runs.
    """

    due_s: float | None
    next_s: float | None
    missed: int
    zone: tzinfo


def cron_child(obj: Object) -> CronChild:
    """Build a Job's cache record for the CronJob controller."""
    status = obj.get("status") or {}
    ended = next(
        (type_ for type_ in ("Complete", "Failed") if is_true(status.get("conditions"), type_)), ""
    )
    return CronChild(
        *identity(obj),
        owner_uid=controller_uid(obj),
        ended=ended,
        created_s=seconds(obj["metadata"].get("creationTimestamp")) or 0.0,
        ended_at=status.get("completionTime", "") if ended == "Complete" else "",
        scheduled=SCHEDULED in (obj["metadata"].get("annotations") or {}),
    )


def reconcile(state: CronState, round_: Round) -> tuple[Effect, ...]:
    """Create the due Job, delete Jobs beyond the history limits, and requeue for the next run."""
    cronjob = state.cronjob
    meta, spec = cronjob["metadata"], cronjob["spec"]
    owner = reference_to(cronjob)
    known = _known(cronjob)
    active = [job for job in state.jobs if not job.ended and (job.scheduled or job.uid in known)]
    news, tidy = _news(state, owner), _tidy(state, owner)
    observed = write_status(cronjob, _status(state, active))
    if meta.get("deletionTimestamp") or spec.get("suspend"):
        return (*news, *independent(*tidy, observed))
    try:
        timing = _timing(cronjob, round_.now_s)
    except BadSchedule as error:
        return (*news, Emit(owner, *_refusal(spec, error), "Warning"), *independent(*tidy))
    made, served = _serve(state, owner, timing, active)
    # Drop replaced Jobs from the status now, so that they are not reported as missing.
    replaced = [one for one in made if isinstance(one, Delete)]
    gone = {one.uid for one in replaced}
    status = _status(state, [job for job in active if job.uid not in gone])
    if served:
        status["lastScheduleTime"] = _stamp(timing.due_s or 0.0)
    scheduling = (*made, *write_status(cronjob, status))
    stuck = {one.name for one in replaced} & {one.name for one in round_.failures("delete")}
    if observed and (stuck or round_.failures("create")):
        # The status follows the Jobs even while the next one cannot be started.
        scheduling = observed
    later = () if timing.next_s is None else (RequeueAfter(max(0.0, timing.next_s - round_.now_s)),)
    return (*news, *independent(*tidy, scheduling), *later)


def _status(state: CronState, active: Sequence[CronChild]) -> dict[str, Any]:
    status = dict(state.cronjob.get("status") or {})
    successes = [job.ended_at for job in state.jobs if job.ended_at]
    if successes:
        status["lastSuccessfulTime"] = max(*successes, status.get("lastSuccessfulTime", ""))
    status.pop("active", None)
    if active:
        status["active"] = [job.reference for job in active]
    return status


def _timing(cronjob: Object, now_s: float) -> Timing:
    """Compute the due, next and missed runs of a CronJob; raises BadSchedule."""
    spec = cronjob["spec"]
    schedule, zone = parse_schedule(spec["schedule"]), zone_of(spec.get("timeZone"))
    last_s = seconds((cronjob.get("status") or {}).get("lastScheduleTime"))
    since_s = last_s or seconds(cronjob["metadata"].get("creationTimestamp")) or now_s
    deadline_s = spec.get("startingDeadlineSeconds")
    if deadline_s is not None:
        since_s = max(since_s, now_s - deadline_s)
    due_s, missed = schedule.latest_between(since_s, now_s, zone), 0
    first_s = None if due_s is None else schedule.next_after(since_s, zone)
    if due_s is not None and first_s is not None and first_s < due_s:
        # Runs may be unevenly spaced; as in Kubernetes, estimate from the first interval.
        second_s = schedule.next_after(first_s, zone) or due_s
        missed = int((now_s - first_s) // (second_s - first_s)) + 1
    return Timing(due_s, schedule.next_after(now_s, zone), missed, zone)


def _refusal(spec: Object, error: BadSchedule) -> tuple[str, str]:
    if "time zone" in f"{error}":
        return "UnknownTimeZone", f'invalid timeZone: "{spec.get("timeZone")}": {error}'
    return "UnparseableSchedule", f'unparseable schedule: "{spec["schedule"]}" : {error}'


def _known(cronjob: Object) -> dict[str, str]:
    return {one["uid"]: one["name"] for one in (cronjob.get("status") or {}).get("active", ())}


def _news(state: CronState, owner: Reference) -> list[Effect]:
    """Return events for Jobs that completed, went missing or were not expected."""
    known = _known(state.cronjob)
    events: list[Effect] = [
        Emit(owner, "SawCompletedJob", f"Saw completed job: {job.name}, condition: {job.ended}")
        for job in state.jobs
        if job.uid in known and job.ended
    ]
    stray = "Saw a job that the controller did not create or forgot"
    events += [
        Emit(owner, "UnexpectedJob", f"{stray}: {job.name}", "Warning")
        for job in state.jobs
        if not (job.ended or job.scheduled or job.uid in known)
    ]
    there = {job.uid for job in state.jobs}
    return events + [
        Emit(owner, "MissingJob", f"Active job went missing: {name}")
        for uid, name in known.items()
        if uid not in there
    ]


def _serve(
    state: CronState, owner: Reference, timing: Timing, active: Sequence[CronChild]
) -> tuple[list[Effect], bool]:
    """Return the effects that start the due run, and whether that run counts as started."""
    if timing.due_s is None:
        return [], False
    effects: list[Effect] = []
    if timing.missed > MISSED_MAX:
        text = (
            "too many missed start times. Set or decrease .spec.startingDeadlineSeconds"
            " or check clock skew"
        )
        effects.append(Emit(owner, "TooManyMissedTimes", text, "Warning"))
    job = job_for(state.cronjob, owner, timing.due_s, timing.zone)
    if any(one.name == job["metadata"]["name"] for one in state.jobs):
        return effects, True
    policy = state.cronjob["spec"].get("concurrencyPolicy", "Allow")
    if active and policy == "Forbid":
        text = (
            "Not starting job because prior execution is running and concurrency policy is Forbid"
        )
        return [*effects, Emit(owner, "JobAlreadyActive", text)], False
    if policy == "Replace":
        effects += [_remove(one, owner) for one in active]
    made = ("SuccessfulCreate", "Created job {name}")
    failed = ("FailedCreate", "Error creating job: {error}")
    return [*effects, Create(job, Announce(owner, *made, *failed))], True


def _stamp(time_s: float, zone: tzinfo = UTC) -> str:
    return datetime.fromtimestamp(time_s, zone).isoformat().replace("+00:00", "Z")


def job_for(cronjob: Object, owner: Reference, due_s: float, zone: tzinfo = UTC) -> Object:
    """Build the Job for the run scheduled at ``due_s``."""
    template = cronjob["spec"].get("jobTemplate") or {}
    theirs = template.get("metadata") or {}
    meta: dict[str, Any] = {
        "name": f"{owner.name}-{int(due_s // 60)}",
        "namespace": owner.namespace,
        "labels": theirs.get("labels") or {},
        "annotations": {**(theirs.get("annotations") or {}), SCHEDULED: _stamp(due_s, zone)},
        "ownerReferences": [owner.as_controller()],
    }
    spec = template.get("spec") or {}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": meta, "spec": spec}


def _remove(job: CronChild, owner: Reference) -> Delete:
    where = (job.namespace, job.name, job.uid)
    announcement = Announce(
        owner, "SuccessfulDelete", "Deleted job {name}", "FailedDelete", "Deleted job: {error}"
    )
    return Delete("Job", *where, propagation="Background", announce=announcement)


def _tidy(state: CronState, owner: Reference) -> list[list[Effect]]:
    """Delete the Jobs beyond the history limits, each in an independent branch."""
    spec = state.cronjob["spec"]
    limits = (
        ("Complete", "successfulJobsHistoryLimit", 3),
        ("Failed", "failedJobsHistoryLimit", 1),
    )
    effects: list[list[Effect]] = []
    for ended, member, default in limits:
        over = [job for job in state.jobs if job.ended == ended]
        over.sort(key=lambda job: (job.created_s, job.name))
        surplus = len(over) - int(spec.get(member, default))
        effects += [[_remove(job, owner)] for job in over[: max(0, surplus)]]
    return effects


def gather(view: View, key: str) -> CronState | None:
    """Collect a CronJob and its Jobs."""
    record: Whole | None = view.get("cronjobs", *split_key(key))
    if record is None:
        return None
    cronjob = record.object()
    if not cronjob.get("spec"):
        return None
    return CronState(cronjob, view.indexed("jobs", "owner_uid", record.uid))


CRONJOB: Controller[CronState] = Controller(
    name="cronjob",
    account="cronjob-controller",
    watches=(
        Watch("cronjobs", whole, own_key, BY_UID, updated=True),
        Watch("jobs", cron_child, owner_keys("cronjobs"), BY_OWNER),
    ),
    gather=gather,
    reconcile=reconcile,
    idle_without="cronjobs",
)
