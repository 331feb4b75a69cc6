"""When a CronJob is due: its expression is read, then asked for times in a time zone.

Both do what Kubernetes' parser (robfig/cron) does. Libraries for Python follow Debian's cron, which
reads more and runs a time that clocks skip or repeat once; one of them judges ours in the tests.
Time zones are the machine's, or else the package tzdata's.
"""

from kube_actors.api.schedules.durations import duration_s
from kube_actors.api.schedules.expressions import BadSchedule, parse_schedule, zone_of

__all__ = ["BadSchedule", "duration_s", "parse_schedule", "zone_of"]
