"""Memory of a cluster that runs two Jobs a minute for ten hours of virtual time.

    python -m benchmarks.cluster.uptime [--smoke] [--json] [--curve] [--masters N] [--hours N]

Two CronJobs each start a Job every minute on simulated nodes. Resident memory is read every virtual
minute, without a collection or a trim by hand. Every reading after hour 3 must be within 5 % of the
one at hour 3; otherwise the exit code is 1.
"""

import argparse
import sys

import anyio

import kube_actors
from benchmarks.harness.memory import MB, held_bytes
from benchmarks.harness.report import Row, publish

BASELINE_HOUR = 3
GROWTH_PERCENT_MAX = 5.0
CRON_JOB = """
apiVersion: batch/v1
kind: CronJob
metadata: {name: NAME}
spec:
  schedule: "* * * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{name: work, image: work}]
"""


async def measure(options: argparse.Namespace, minutes: int) -> tuple[list[float], int, int]:
    """Return the MB at each minute, and the final numbers of Events and of completions in them."""
    curve = []
    cluster = kube_actors.Cluster(options.masters, options.nodes, event_ttl_s=options.event_ttl_s)
    async with cluster:
        for name in ("first", "second"):
            await cluster.client.apply(CRON_JOB.replace("NAME", name))
        for minute in range(1, minutes + 1):
            await anyio.sleep(60)
            curve.append(held_bytes() / MB)
            if options.curve and minute % 30 == 0:
                print(f"hour {minute / 60:4.1f}: {curve[-1]:.1f} MB", file=sys.stderr)
        events = await cluster.client.items("events", "default")
    return curve, len(events), sum(event["reason"] == "Completed" for event in events)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--smoke", action="store_true", help="two virtual minutes, no verdict")
    parser.add_argument("--json", action="store_true", help="one JSON line")
    parser.add_argument("--curve", action="store_true", help="print memory every half hour")
    parser.add_argument("--hours", type=int, default=10)
    parser.add_argument("--masters", type=int, default=3)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--event-ttl-s", type=float, default=3600, help="0 keeps all Events")
    options = parser.parse_args()
    if options.hours <= BASELINE_HOUR:
        parser.error(f"--hours must be above {BASELINE_HOUR}, the hour of the baseline")
    if options.smoke:
        options.masters = options.nodes = 1
    first, last = (1, 2) if options.smoke else (BASELINE_HOUR * 60, options.hours * 60)
    curve, events, completed = kube_actors.run(measure, options, last, virtual_time=True, seed=1)
    baseline = curve[first - 1]
    growth_percent = (max(curve[first:]) / baseline - 1) * 100
    rows = [
        Row(f"resident at minute {first}", baseline, "MB"),
        Row(f"resident at minute {last}", curve[-1], "MB"),
        Row("largest growth in between", growth_percent, "%"),
        Row("Events at the end", events, "objects"),
        Row("completed Jobs that they record", completed, "Jobs"),
    ]
    workload = f"two Jobs a minute, {options.masters} masters, {options.nodes} nodes, virtual time"
    publish("cluster uptime", workload, rows, as_json=options.json)
    if not completed:
        sys.exit("no Job has completed recently, so the cluster was not under load")
    if growth_percent > GROWTH_PERCENT_MAX and not options.smoke:
        sys.exit(f"memory grew by {growth_percent:.1f} %; the limit is {GROWTH_PERCENT_MAX:g} %")


if __name__ == "__main__":
    main()
