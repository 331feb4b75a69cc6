"""Validation of CronJobs: schedule, time zone and job template."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.schedules import BadSchedule, parse_schedule, zone_of
from kube_actors.api.validation.batch.jobs import job_spec
from kube_actors.api.validation.numbers import none_negative, one_of

_NUMBERS = ("startingDeadlineSeconds", "successfulJobsHistoryLimit", "failedJobsHistoryLimit")
# Job names add an 11-character suffix and must fit a 63-character label.
_NAME_MAX = 52


def cron_job(obj: Tree) -> Causes:
    """Validate a CronJob (``ValidateCronJobCreate``)."""
    name = (obj.get("metadata") or {}).get("name") or ""
    if len(name) > _NAME_MAX:
        yield Cause.invalid("metadata.name", name, names.too_long(_NAME_MAX))
    spec = obj.get("spec") or {}
    schedule = spec.get("schedule")
    if not schedule:
        yield Cause.required("spec.schedule")
    else:
        yield from _schedule(schedule)
    yield from none_negative(spec, _NUMBERS, "spec")
    policies = ("Allow", "Forbid", "Replace")
    yield from one_of(spec, "concurrencyPolicy", "spec", policies, required=True)
    if spec.get("timeZone") is not None:
        yield from _time_zone(spec["timeZone"])
    inner = (spec.get("jobTemplate") or {}).get("spec") or {}
    if inner.get("selector") is not None:
        detail = "`selector` will be auto-generated"
        yield Cause.invalid("spec.jobTemplate.spec.selector", inner["selector"], detail)
    if inner.get("manualSelector"):
        yield Cause.not_supported("spec.jobTemplate.spec.manualSelector", True, ("nil", "false"))
    yield from job_spec(inner, "spec.jobTemplate.spec")


def _schedule(schedule: str) -> Causes:
    if "TZ" in schedule:
        detail = "cannot use TZ or CRON_TZ in schedule, use timeZone field instead"
        yield Cause.invalid("spec.schedule", schedule, detail)
        return
    try:
        parse_schedule(schedule)
    except BadSchedule as error:
        yield Cause.invalid("spec.schedule", schedule, str(error))


def _time_zone(zone: str) -> Causes:
    detail = ""
    if not zone:
        detail = "timeZone must be nil or non-empty string"
    elif zone.lower() == "local":
        detail = (
            "timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones"
        )
    else:
        try:
            zone_of(zone)
        except BadSchedule as error:
            detail = str(error)
    if detail:
        yield Cause.invalid("spec.timeZone", zone, detail)
