"""Checks of Jobs, of the policies in them, and of CronJobs.

A CronJob's schedule and time zone must be readable here: nobody could tell its owner later.
"""

from kube_actors.api.validation.batch.cronjobs import cron_job
from kube_actors.api.validation.batch.jobs import job, job_update, own_labels
from kube_actors.api.validation.batch.statuses import job_status

__all__ = ["cron_job", "job", "job_status", "job_update", "own_labels"]
