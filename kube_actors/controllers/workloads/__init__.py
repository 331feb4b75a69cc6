"""Workload controllers: ReplicaSet, Deployment, StatefulSet, DaemonSet, Job, CronJob and PDB."""

from kube_actors.controllers.workloads.cronjob import CRONJOB
from kube_actors.controllers.workloads.daemonset import DAEMONSET
from kube_actors.controllers.workloads.disruption import DISRUPTION
from kube_actors.controllers.workloads.job import JOB, JOB_TRACKING, TTL_AFTER_FINISHED
from kube_actors.controllers.workloads.replicaset import REPLICASET, REPLICATION
from kube_actors.controllers.workloads.statefulset import STATEFULSET

__all__ = [
    "CRONJOB",
    "DAEMONSET",
    "DISRUPTION",
    "JOB",
    "JOB_TRACKING",
    "REPLICASET",
    "REPLICATION",
    "STATEFULSET",
    "TTL_AFTER_FINISHED",
]
