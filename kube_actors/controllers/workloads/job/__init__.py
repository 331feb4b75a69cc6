"""Runs a Job's pods until enough have succeeded or too many have failed.

Pod counting, completion, pod changes and the status are computed in separate modules. Two more
controllers delete finished Jobs and remove the tracking finalizer from pods whose Job is gone.
"""

from kube_actors.controllers.workloads.job.job import JOB
from kube_actors.controllers.workloads.job.tracking import JOB_TRACKING
from kube_actors.controllers.workloads.job.ttl_after_finished import TTL_AFTER_FINISHED

__all__ = ["JOB", "JOB_TRACKING", "TTL_AFTER_FINISHED"]
