"""Python programs as pods on virtual time: speed, memory, and cost per pod.

    python -m benchmarks.simulation.python_pods [--smoke] [--json]

Speed is that of ``examples/shop`` under its faults, from start to stop; in real time, a run takes
its simulated seconds. For the other rows, each pod serves HTTP and calls its Service once a second.
Memory is the proportional set size of all our processes, less that of the same cluster without
pods, against as many ordinary processes that import the same modules. Cost is the CPU time of all
our processes while the pods run, less that of the same cluster without pods.
"""

import argparse
import runpy
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path

import anyio
import psutil

import kube_actors
from benchmarks.harness.report import Row, median, publish

SHOP = Path(__file__).parents[2] / "examples" / "shop" / "search.py"
IMPORTS = "import http.server, random, threading, time, urllib.request"
PROGRAM = f"""{IMPORTS}
server = http.server.HTTPServer(("", 80), http.server.SimpleHTTPRequestHandler)
threading.Thread(target=server.serve_forever).start()
time.sleep(5 + random.random())
while urllib.request.urlopen("http://web/web.py").read():
    time.sleep(1)
"""
MANIFEST = """
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {a: b}, ports: [port: 80]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: %d
  selector: {matchLabels: {a: b}}
  template:
    metadata: {labels: {a: b}}
    spec: {containers: [{name: web, image: web, command: [python, web.py]}]}
"""
WINDOW_S = 20


def usage() -> tuple[float, float]:
    """Return the CPU seconds and megabytes of this process and its descendants."""
    cpu_s = memory = 0.0
    for process in (psutil.Process(), *psutil.Process().children(recursive=True)):
        with suppress(psutil.Error):
            cpu_s += sum(process.cpu_times()[:2])
            memory += process.memory_full_info().pss / 1e6
    return cpu_s, memory


async def per_pod(directory: str, pods: int) -> tuple[float, float]:
    """Return a pod's CPU milliseconds per simulated second, and its megabytes."""
    samples = []
    images = {"web": kube_actors.PythonImage(directory)}
    async with kube_actors.Cluster(1, 3, images=images) as cluster:
        for replicas in (0, pods):
            await cluster.client.apply(MANIFEST % replicas)
            await anyio.sleep(8)
            before_s = usage()[0]
            await anyio.sleep(WINDOW_S)
            after_s, memory = usage()
            samples.append((after_s - before_s, memory))
        await cluster.eventually("deployment/web", f"object.status.readyReplicas == {pods}")
    (idle_s, idle_memory), (busy_s, memory) = samples
    return (busy_s - idle_s) / pods / WINDOW_S * 1000, (memory - idle_memory) / pods


def ordinary_memory(count: int) -> float:
    command = [sys.executable, "-uc", IMPORTS + "; print(); open(0).read()"]
    before = usage()[1]
    with ExitStack() as stack:
        for _ in range(count):
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            stack.enter_context(process)
            assert process.stdout
            process.stdout.readline()
        return (usage()[1] - before) / count


def shop_speed(seed: int) -> float:
    async def simulated_s() -> float:
        (await run_shop([])).check()
        return anyio.current_time()

    run_shop, began_s = runpy.run_path(str(SHOP))["run_shop"], time.perf_counter()
    duration_s = kube_actors.run(simulated_s, virtual_time=True, seed=seed)
    return duration_s / (time.perf_counter() - began_s)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    rounds, sizes = (1, (2,)) if options.smoke else (3, (5, 50))
    rows = [Row("the program as an ordinary process", ordinary_memory(sizes[0]), "MB")]
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "web.py").write_text(PROGRAM)
        runs = [
            {pods: kube_actors.run(per_pod, directory, pods, virtual_time=True) for pods in sizes}
            for _ in range(rounds)
        ]
    for pods in sizes:
        costs, memories = zip(*(run[pods] for run in runs), strict=True)
        rows.append(Row(f"one of {pods} pods, at most", max(memories), "MB"))
        rows.append(Row(f"one of {pods} pods, CPU per simulated second", median(costs), "ms"))
    if not options.smoke:
        speed = median([shop_speed(seed) for seed in range(rounds)])
        rows.append(Row("the shop, against real time", speed, "times"))
    publish("python_pods", f"medians of {rounds}", rows, as_json=options.json)


if __name__ == "__main__":
    main()
