"""Cron schedules for CronJobs: parsing, and due times in a time zone.

Both follow Kubernetes' parser (robfig/cron). Python libraries follow Debian's cron, which accepts
more syntax and runs a time skipped or repeated by DST once; the tests compare against one of them.
Time zones come from the system, or else from the tzdata package.
"""

from kube_actors.api.schedules.expressions import BadSchedule, parse_schedule, zone_of

__all__ = ["BadSchedule", "parse_schedule", "zone_of"]
