"""Client operations per CPU second of ``chaos run --client``, compared with another checkout.

    python -m benchmarks.simulation.client_operations [--against DIRECTORY] [--runs N]

One Redis server without a volume is paused once. The time is that of the whole command and of all
its processes. Each workload runs twice: as it is, and with more operations before the fault. These
come from ``DataClient.flood``, or from repeated bursts in a checkout without that method.
"""

import argparse
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from benchmarks.harness.report import Row, publish
from benchmarks.simulation.time_to_findings import AS_SUBREAPER, ROOT
from kube_actors.host import skipping_obstacle

CONNECT = "from redis import Redis\nstore = Redis('redis')\nWATCH = 5\n"
CLIENTS = {
    "write and read": "def write(value): store.rpush('log', value)\n"
    "def read(): return store.lrange('log', 0, -1)\n",
    "register": "def put(key, value): store.set(key, value)\ndef get(key): return store.get(key)\n",
}
APPLICATION = """
apiVersion: v1
kind: Service
metadata: {name: redis}
spec: {selector: {app: redis}, ports: [{port: 6379}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: redis}
spec:
  selector: {matchLabels: {app: redis}}
  template:
    metadata: {labels: {app: redis}}
    spec:
      containers:
      - {name: redis, image: "redis:7", command: [redis-server, --protected-mode, "no"]}
"""
FAULT = {"at_s": 1, "for_s": 3, "fault": "pause", "targets": ["pod[app=redis]"]}
COMMAND = "chaos run -f app.yaml --client client.py --schedule fault.json --masters 1 --nodes 1"
WITH_FLOOD = """
from kube_actors.chaos.run.workloads.data_check import DataCheck

async def begin(self, schedule, begin=DataCheck.begin):
    client = self._client
    if hasattr(client, "flood"):
        await client.flood(lambda count: count >= {count})
    else:
        for _ in range({count} // (20 if hasattr(client, "_writes") else 43)):  # Updates per burst.
            await client.overlap()
    await begin(self, schedule)

if {count}:
    DataCheck.begin = begin
"""
COUNTS = re.compile(r"([\d,]+) (?:acknowledged, of|succeeded,|had no effect)")


def measure(checkout: Path, workload: str, count: int) -> tuple[int, float]:
    """Return the answered operations of one command, and its CPU seconds."""
    with tempfile.TemporaryDirectory() as directory:
        files = {"app.yaml": APPLICATION, "client.py": CONNECT + CLIENTS[workload]}
        files["fault.json"] = json.dumps({"format": 1, "faults": [FAULT]})
        for name, text in files.items():
            Path(directory, name).write_text(text, encoding="utf-8")
        program = WITH_FLOOD.format(count=count) + AS_SUBREAPER
        before = os.times()
        done = subprocess.run(
            [sys.executable, "-c", program, *COMMAND.split(), "--jobs=1", "--repeats=0"],
            cwd=directory,
            env=os.environ | {"PYTHONPATH": str(checkout)},
            capture_output=True,
            text=True,
            check=False,
        )
        after = os.times()
    if done.returncode:
        sys.exit(f"{workload} did not pass:\n{done.stdout}{done.stderr}")
    operations = sum(int(each.replace(",", "")) for each in COUNTS.findall(done.stdout))
    cpu_s = after.children_user + after.children_system
    return operations, cpu_s - before.children_user - before.children_system


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--against", type=Path, help="another checkout")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--updates", type=int, default=20_000)
    parser.add_argument("--smoke", action="store_true", help="only one short run")
    parser.add_argument("--json", action="store_true")
    given = parser.parse_args()
    if obstacle := skipping_obstacle():
        sys.exit(f"this machine cannot skip time: {obstacle}")
    runs, updates = (1, 200) if given.smoke else (given.runs, given.updates)
    checkouts = {"this": ROOT} | ({"other": given.against.resolve()} if given.against else {})
    rows = []
    for workload in list(CLIENTS)[: 1 if given.smoke else None]:
        rates: dict[str, list[float]] = {}
        for _ in range(runs):
            for name, checkout in checkouts.items():
                few, few_s = measure(checkout, workload, 0)
                many, many_s = measure(checkout, workload, updates)
                rates.setdefault(f"{name}, a plain run", []).append(few / few_s)
                rates.setdefault(f"{name}, a run with a flood", []).append(many / many_s)
        medians = {what: statistics.median(values) for what, values in rates.items()}
        rows += (Row(f"{workload}: {what}", rate, "per CPU s") for what, rate in medians.items())
        for what in ("a plain run", "a run with a flood") if given.against else ():
            ratio = medians["this, a run with a flood"] / medians[f"other, {what}"]
            rows.append(Row(f"{workload}: this with a flood / other, {what}", ratio, "×"))
    title = f"{updates:,} updates in a flood; median of {runs}"
    publish("simulation_client_operations", title, rows, as_json=given.json)


if __name__ == "__main__":
    main()
