"""The configuration file: ``kubescheduler.config.k8s.io/v1`` ``KubeSchedulerConfiguration``.

It is read strictly: a setting, a plugin or an argument that this scheduler does not follow is
refused with its place in the file, and never ignored. One at kube-scheduler's default says no more
than leaving it out, so what ``kube-scheduler --write-config-to`` writes is taken.
"""

from kube_actors.scheduler.configuration.file import (
    SchedulerConfiguration,
    load_scheduler,
    read_scheduler,
)
from kube_actors.scheduler.configuration.process import Rate

__all__ = ["Rate", "SchedulerConfiguration", "load_scheduler", "read_scheduler"]
