"""Skipped time against real time, on gunicorn, Celery, Redis and PostgreSQL (examples/orders).

    python -m benchmarks.simulation.real_applications [--runs N] [--hours H] [--no-real-time]
        [--all-services]

The node of Redis is killed for seven minutes, under one request a second: a write to the shop.
With --all-services, PostgreSQL and Redis each get a connection a second too, as in a default chaos
run. That run is made once in real time, in a second process, and N times on skipped time. Speed is
cluster seconds per real second, from the kill to the end of the run, and for the whole run with
its start. Then it runs for H hours without a fault, an hour at a time, and each failed request or
probe, restart and election is counted. It exits with 1 if there is one. Every tenth hour sends
each Service a request a second, and writes every renewal of a Lease. The others send one every ten
seconds, which leaves longer waits to skip.
"""

import argparse
import math
import multiprocessing
import sys
import time
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

import anyio
from attrs import evolve

from benchmarks.harness.report import Row, median, publish
from kube_actors import faults
from kube_actors.chaos import Plan, read_requests
from kube_actors.chaos.judge.writes import reads_left_s
from kube_actors.chaos.plan import Experiment
from kube_actors.chaos.record import Record
from kube_actors.chaos.run.runner import ChaosRun
from kube_actors.chaos.search import conclude
from kube_actors.cli.image_catalogue import read_images
from kube_actors.client import read_manifest
from kube_actors.host import skipping_obstacle, skipping_status

EXAMPLE = Path(__file__).parents[2] / "examples" / "orders"
KILL_S, HOUR_S, LOOK_S = 420.0, 3600.0, 600.0
DATABASES = ("postgres", "redis")


def make_plan(*, skip_idle: bool) -> Plan:
    return Plan(
        read_manifest([EXAMPLE / "deploy"]),
        real_time=True,
        skip_idle=skip_idle,
        pod_network="namespaces",
        cluster={"images": read_images(EXAMPLE / "images-fixed.yaml")},
        requests=read_requests(EXAMPLE / "requests.yaml"),
    )


def machine_s() -> float:
    return time.monotonic() - skipping_status().skipped_s


class Measured(NamedTuple):
    outage_s: float
    speed: float
    took_s: float


class NodeKill(ChaosRun):
    kill_s = KILL_S

    async def disturb(self) -> None:
        (pod,) = await self.cluster.client.items("pods", label_selector="app=redis")
        fault = faults.Kill(f"node/{pod['spec']['nodeName']}")
        schedule = faults.Schedule([faults.Entry(1.0, fault, self.kill_s)])
        self.run.experiment, self.began_s = Experiment("", schedule), machine_s()
        await super().disturb()

    def outcome(self) -> Record:
        self.speed = self.now_s / (machine_s() - self.began_s)
        return super().outcome()


def kill_node(skip_idle: bool, kill_s: float, excluded: Sequence[str]) -> Measured:
    plan = evolve(make_plan(skip_idle=skip_idle), excluded=excluded)
    if kill_s < KILL_S:  # A smoke run needs no replicated store.
        plan = evolve(plan, masters=1)
    began_s, run = time.monotonic(), NodeKill(plan, 0, reads_left_s)
    run.kill_s = kill_s
    result = conclude(plan, run.execute())
    if result.violation:
        sys.exit(f"the fixed application failed: {result.violation}")
    outage_s = max(traffic.outage_s for traffic in result.traffic.values())
    measured = Measured(outage_s, run.speed, time.monotonic() - began_s)
    print(f"skip_idle={skip_idle}", measured, *result.warnings, file=sys.stderr)
    return measured


class QuietHour(ChaosRun):
    trouble: Counter[str]
    messages: dict[str, int]

    async def play(self, schedule: faults.Schedule, end_s: float) -> None:
        self.messages = {}
        before, self.trouble = await self.count(), Counter()
        for _ in range(looks := math.ceil(HOUR_S / LOOK_S)):
            await anyio.sleep(HOUR_S / looks)  # An Event is kept for an hour only.
            now = await self.count()
            self.trouble = self.trouble | (now - before)

    async def count(self) -> Counter[str]:
        client, found = self.cluster.client, Counter[str]()
        for event in await client.items("events"):
            if event["reason"] == "Unhealthy":
                found["failed probes"] += event.get("count", 1)
                self.messages[event["message"]] = event.get("count", 1)
        for pod in await client.items("pods"):
            found["restarts"] += sum(c["restartCount"] for c in pod["status"]["containerStatuses"])
            log = await client.pod(pod["metadata"]["name"], pod["metadata"]["namespace"]).logs()
            found["restarts"] += log.count("WORKER TIMEOUT")
        # Once a client has read the Leases, every renewal is written.
        if self.installation.plan.rate == 1:
            await client.items("leases", namespace="kube-system")
        for lease in self.installation.objects()["leases"]:
            found["elections"] += lease["spec"].get("leaseTransitions", 0)
        members: dict[str, Any] = (await self.cluster.status())["store"]["members"]
        found["elections"] += max(member["term"] for member in members.values())
        return found


def run_quietly(seed: int) -> Counter[str]:
    rate = 0.1 if seed % 10 else 1.0
    plan = evolve(make_plan(skip_idle=True), schedule=faults.Schedule(), rate=rate)
    run = QuietHour(plan, seed, reads_left_s)
    began_s = time.monotonic()
    result = conclude(plan, run.execute())
    if result.violation:
        sys.exit(f"the fixed application failed: {result.violation}")
    run.trouble["failed requests"] += sum(traffic.failed for traffic in result.traffic.values())
    took_s = time.monotonic() - began_s
    print(f"an hour in {took_s:.0f} s", dict(run.trouble), *result.warnings, file=sys.stderr)
    if +run.trouble:
        print(run.messages, file=sys.stderr)
    return run.trouble


def compare(
    runs: int, kill_s: float, excluded: Sequence[str], *, with_real_time: bool
) -> list[Row]:
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        reference = pool.submit(kill_node, False, kill_s, excluded) if with_real_time else None
        skipped = [kill_node(True, kill_s, excluded) for _ in range(runs)]
    rows = [
        Row("speed from the kill", median([run.speed for run in skipped]), "times real time"),
        Row("outage on skipped time", median([run.outage_s for run in skipped]), "s"),
    ]
    if reference:
        real = reference.result()
        close = sum(abs(run.outage_s - real.outage_s) <= real.outage_s / 10 for run in skipped)
        whole = real.took_s / median([run.took_s for run in skipped])
        rows += [
            Row("outage in real time", real.outage_s, "s"),
            Row("runs within a tenth of that", close, f"of {runs}"),
            Row("speed of the whole run", whole, "times real time"),
        ]
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--runs", type=int, default=20)
    parser.add_argument("--hours", type=int, default=20)
    parser.add_argument("--no-real-time", action="store_true")
    parser.add_argument("--all-services", action="store_true", help="three requests a second")
    parser.add_argument("--smoke", action="store_true", help="seconds, and nothing in real time")
    parser.add_argument("--json", action="store_true")
    given = parser.parse_args()
    if obstacle := skipping_obstacle():
        sys.exit(f"idle time cannot be skipped: {obstacle}")
    runs, hours, kill_s = given.runs, given.hours, KILL_S
    if given.smoke:
        runs, hours, kill_s = 1, 0, 5.0
    with_real_time = not (given.smoke or given.no_real_time)
    excluded = () if given.all_services else DATABASES
    rows = compare(runs, kill_s, excluded, with_real_time=with_real_time) if runs else []
    trouble = sum((run_quietly(seed) for seed in range(hours)), Counter[str]())
    for what in ("failed requests", "failed probes", "restarts", "elections") if hours else ():
        rows.append(Row(what, trouble[what], f"in {hours} hours"))
    publish("simulation_real_applications", f"median of {runs}", rows, as_json=given.json)
    sys.exit(bool(trouble))


if __name__ == "__main__":
    main()
