"""The Jobs that set an application up, such as a database migration, and their state. Pure."""

from kube_actors.api import Object
from kube_actors.chaos.plan.application import HOOK, Objects, name_of


def is_setup_job(job: Object) -> bool:
    """Check whether a Job is part of the manifests, and neither a CronJob's run nor a Helm test."""
    metadata = job["metadata"]
    is_test = "test" in (metadata.get("annotations") or {}).get(HOOK, "")
    return job["apiVersion"] == "batch/v1" and not (metadata.get("ownerReferences") or is_test)


def job_conditions(job: Object) -> dict[str, Object]:
    """Return the conditions that a Job has reached, such as ``Complete``, by type."""
    conditions = job.get("status", {}).get("conditions") or ()
    return {each["type"]: each for each in conditions if each["status"] == "True"}


def retrying_jobs(objects: Objects) -> dict[str, bool]:
    """Map each unfinished set-up Job that has had a failure to whether it now runs a container."""
    found = {}
    for job in filter(is_setup_job, objects.get("jobs", ())):
        containers = [
            container
            for pod in objects.get("pods", ())
            for owner in pod["metadata"].get("ownerReferences", ())
            if owner["uid"] == job["metadata"]["uid"]
            for field in ("initContainerStatuses", "containerStatuses")
            for container in pod["status"].get(field, ())
        ]
        has_failed = job.get("status", {}).get("failed") or any(
            each.get("restartCount") or each["state"].get("terminated", {}).get("exitCode")
            for each in containers
        )
        if has_failed and job_conditions(job).keys().isdisjoint(
            ("Complete", "Failed", "Suspended")
        ):
            found[name_of(job)] = any("running" in each["state"] for each in containers)
    return found
