"""An idle server on skipped time: cluster seconds per CPU second, and the tracer's share.

    python -m benchmarks.simulation.tracer_cost [--against CHECKOUT] [--seconds N] [SERVER…]

A SERVER is ``rabbitmq`` (Debian's package), ``jvm`` (an HTTP server with the timers of a typical
broker), or ``python``. Each starts once for this checkout and once for CHECKOUT, and is measured
after its start. RabbitMQ opens ports 23672 to 23674, and needs ``localhost``.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from benchmarks.harness.report import Row, median, publish

ROOT = Path(__file__).parents[2]
JAVA = """
import java.net.*;
import java.util.concurrent.*;

public class Idle {
    public static void main(String[] words) throws Exception {
        var address = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        com.sun.net.httpserver.HttpServer.create(address, 0).start();
        for (int period : new int[] {200, 300, 300, 500, 500, 1000, 1000, 2000, 5000, 30000})
            Executors.newScheduledThreadPool(1)
                .scheduleAtFixedRate(() -> {}, period, period, TimeUnit.MILLISECONDS);
        ((ThreadPoolExecutor) Executors.newFixedThreadPool(40)).prestartAllCoreThreads();
        System.out.println("Starting completed");
    }
}
"""
SERVERS = {
    "rabbitmq": ["/usr/lib/rabbitmq/bin/rabbitmq-server"],
    "jvm": ["java", "-XX:+UseG1GC", "Idle.java"],
    "python": [sys.executable, "-uc", "import time\nprint('completed')\nwhile 1: time.sleep(0.1)"],
}
MEASUREMENT = """
import json, os, subprocess, sys, time
from kube_actors.host import time_skipping

def children(pid):
    tasks = os.listdir(f"/proc/{pid}/task")
    return [int(c) for t in tasks for c in open(f"/proc/{pid}/task/{t}/children").read().split()]

def cpu_s(pid):  # With its descendants, living or reaped.
    ticks = open(f"/proc/{pid}/stat").read().rpartition(")")[2].split()[13:15]
    own_s = time.clock_gettime(~pid << 3 | 2) + sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")
    return own_s + sum(map(cpu_s, children(pid)))

def totals():
    with time_skipping.real_time_only():
        jumps = time_skipping.skipping_status().jumps
        return time.monotonic(), cpu_s(tracer), cpu_s(server.pid), jumps

with time_skipping.skipped_time(sys.exit), open("log", "w") as log:
    (tracer,) = children(os.getpid())
    server = subprocess.Popen(sys.argv[2:], stdout=log, stderr=log)
    while "completed" not in open("log").read():
        if server.poll() is not None:
            sys.exit(open("log").read())
        time.sleep(1)
    time.sleep(10)
    start = totals()
    time.sleep(float(sys.argv[1]))
    print(json.dumps([start[1:3], [b - a for a, b in zip(start, totals())]]))
    print(*time_skipping.skipping_status().notes, sep="\\n", end="", file=sys.stderr)
"""


def rabbitmq_environment(directory: str) -> dict[str, str]:
    """Keep RabbitMQ's files in ``directory``, and its ports on the loopback interface."""
    files = ("MNESIA_BASE", "LOG_BASE", "ENABLED_PLUGINS_FILE", "CONFIG_FILE", "CONF_ENV_FILE")
    return {f"RABBITMQ_{name}": f"{directory}/{name.lower()}" for name in files} | {
        "HOME": directory,
        "RABBITMQ_NODENAME": "idle@localhost",
        "RABBITMQ_NODE_IP_ADDRESS": "127.0.0.1",
        "RABBITMQ_NODE_PORT": "23672",
        "RABBITMQ_DIST_PORT": "23673",
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-kernel inet_dist_use_interface {127,0,0,1}",
        "ERL_EPMD_PORT": "23674",
        "ERL_EPMD_ADDRESS": "127.0.0.1",
    }


def measure(checkout: Path, server: str, seconds: float) -> list[Row]:
    """Start a server on the skipped time of ``checkout``, and let it idle for ``seconds``."""
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "Idle.java").write_text(JAVA)
        environment = os.environ | rabbitmq_environment(directory)
        environment["PYTHONPATH"] = str(checkout.resolve())
        command = [sys.executable, "-c", MEASUREMENT, str(seconds), *SERVERS[server]]
        printed = subprocess.check_output(command, cwd=directory, env=environment, timeout=900)
    (start_tracer_s, start_server_s), (cluster_s, tracer_s, server_s, jumps) = json.loads(printed)
    return [
        Row("start, tracer", start_tracer_s, "CPU s"),
        Row("start, server", start_server_s, "CPU s"),
        Row("idle, tracer", tracer_s, "CPU s"),
        Row("idle, server", server_s, "CPU s"),
        Row("idle, jumps", jumps / cluster_s, "per cluster s"),
        Row("idle, tracer's share", 100 * tracer_s / (tracer_s + server_s), "%"),
        Row("idle, speed", cluster_s / (tracer_s + server_s), "cluster s per CPU s"),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--against", type=Path, help="a directory with another kube_actors")
    parser.add_argument("--seconds", type=float, default=120, help="of cluster time")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--smoke", action="store_true", help="one round of python")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("servers", nargs="*", metavar="SERVER")
    given = parser.parse_args()
    if given.against and not (given.against / "kube_actors").is_dir():
        parser.error(f"--against: {given.against} has no directory kube_actors")
    installed = [name for name, command in SERVERS.items() if shutil.which(command[0])]
    if missing := set(given.servers) - set(installed):
        parser.error(f"{', '.join(sorted(missing))}: the servers here are {', '.join(installed)}")
    sides = {"here": ROOT} | ({"other": given.against} if given.against else {})
    count, rows = 1 if given.smoke else given.rounds, []
    for server in given.servers or (["python"] if given.smoke else installed):
        rounds = [
            {side: measure(checkout, server, given.seconds) for side, checkout in sides.items()}
            for _ in range(count)
        ]
        for side in sides:
            for same in zip(*(figures[side] for figures in rounds), strict=True):
                value = median([row.value for row in same])
                rows.append(Row(f"{server}, {side}: {same[0].what}", value, same[0].unit))
    workload = f"{given.seconds:g} s of cluster time; median of {count}"
    publish("simulation_tracer_cost", workload, rows, as_json=given.json)


if __name__ == "__main__":
    main()
