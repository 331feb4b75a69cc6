"""The verdicts of ``chaos run`` against an independent record of the pods and links.

    python -m benchmarks.simulation.verdicts [--cases N] [--first SEED] [--real-pods]

Each seed draws faults and a limit on outages. Five seeds in a row share an application and a
request rate, and are forked from its ready cluster; with real pods each has its own.

The record uses neither the load nor the EndpointSlices: four times a second it asks the nodes which
containers run, the faults what they cut or pause, and the API which pods are ready. It goes on
after the verdict.

A false pass is a passing run in which a Service was down for longer than the limit. An outage is
understated if the record's is longer than the verdict's, so that some limit would pass falsely.
Both allow for the lag of endpoints and the intervals of sampling. It exits with 1 if there is one.
That allowance is 0.5 s for the endpoints, one interval of the load, and the record's 0.25 s.

The faults are kills, drains, rollouts, crashes, pauses and partitions of pods and nodes.

``--first 4060 --cases 5`` has a known understated outage. When the last ready pods are killed, the
Service falls back on terminating pods, here for less than the record's interval. One request
succeeds that way, so the verdict has outages of 5 s and 13 s where the record has one of 20 s.
"""

import argparse
import sys
from collections import Counter
from collections.abc import Iterable
from functools import partial
from itertools import groupby
from random import Random
from typing import Any, NamedTuple

import anyio
from attrs import frozen

from benchmarks.harness.report import Row, publish
from kube_actors import faults
from kube_actors.campaign.runner import Forks
from kube_actors.chaos import Limits, Plan, Probe, Result
from kube_actors.chaos.judge.writes import reads_left_s
from kube_actors.chaos.plan import Experiment
from kube_actors.chaos.record import Record
from kube_actors.chaos.run.runner import ChaosRun
from kube_actors.chaos.search import conclude
from kube_actors.cluster import Timings
from kube_actors.node.images import Image
from kube_actors.node.runtimes import ContainerState

SAMPLE_S, TAIL_S, TAIL_S_MAX, NODES, SHARING = 0.25, 5.0, 200.0, 3, 5
SERVER = """
import os, signal, socket, sys, time
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
time.sleep(float(sys.argv[1]))
server = socket.create_server(("", 8080))
while True:
    try:
        with server.accept()[0] as client:
            if client.recv(1000):
                client.sendall(b"HTTP/1.1 200 OK\\r\\n\\r\\n")
    except OSError:
        pass
"""


class Case(NamedTuple):
    plan: Plan
    listen_s: dict[str, float]


def draw_service(random: Random, name: str, listen_s: float, *, real: bool) -> list[Any]:
    labels, kind = {"app": name}, random.choice(("Deployment", "Deployment", "StatefulSet"))
    main: dict[str, Any] = {"name": "main", "image": "server", "args": [str(listen_s)]}
    if random.random() < 0.5:
        main["readinessProbe"] = {"tcpSocket": {"port": 8080}, "periodSeconds": 2}
    if random.random() < 0.4:
        main["lifecycle"] = {"preStop": {"sleep": {"seconds": random.choice((2, 10))}}}
    pod: dict[str, Any] = {"containers": [main]}
    if random.random() < 0.4:
        pod["tolerations"] = [{"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 5}]
    if random.random() < 0.3:
        pod["nodeSelector"] = {"kubernetes.io/hostname": f"node-{random.randint(1, NODES)}"}
    annotations = {} if real else {"simulate.kube-actors.dev/ready-s": f"{listen_s}s"}
    spec = {
        "replicas": random.choice((1, 1, 2, 2, 3) if real else (1, 1, 1, 2, 2, 3, 7)),
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels, "annotations": annotations}, "spec": pod},
    }
    if kind == "Deployment" and random.random() < 0.25:
        spec["strategy"] = {"type": "Recreate"}
    service = {"selector": labels, "ports": [{"port": 80, "targetPort": 8080}]}
    return [
        {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec},
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": service},
    ]


def draw_fault(random: Random, workload: dict[str, Any], longest_s: float) -> faults.Entry:
    name, node = workload["metadata"]["name"], f"node/node-{random.randint(1, NODES)}"
    pods = random.choice((f"pod[app={name}]", f"1 of pod[app={name}]"))
    rollout = faults.RolloutRestart(f"{workload['kind'].lower()}/default/{name}")
    fault = random.choice(
        (
            *(faults.Kill(node), faults.Drain(node), faults.Pause(node), faults.Partition(node)),
            *(faults.PodKill(pods), faults.ContainerExit(pods, 1), rollout, rollout),
            *(faults.Pause(pods), faults.Partition(pods, one_way=random.random() < 0.3)),
        )
    )
    for_s = round(random.uniform(1, random.choice((10, longest_s))), 2)
    return faults.Entry(
        round(random.uniform(1, 15), 2), fault, for_s if fault.spec.lasting else None
    )


def draw_case(seed: int, *, real: bool) -> Case:
    random = Random(f"application/{seed if real else seed // SHARING}")
    starts_s = (0, 3, 14, 25) if real else (0, 0, 3, 14, 25, 70)
    listen_s = {name: float(random.choice(starts_s)) for name in "ab"[: random.randint(1, 2)]}
    pairs = [draw_service(random, name, start_s, real=real) for name, start_s in listen_s.items()]
    probes = [Probe.parse(f"{name}:80") for name in listen_s if random.random() < 0.4]
    rate = random.choice((1, 2) if real else (1, 2, 10))
    random = Random(f"faults/{seed}")
    entries = [
        draw_fault(random, random.choice(pairs)[0], 30 if real else 80)
        for _ in range(random.randint(1, 3))
    ]
    plan = Plan(
        [obj for pair in pairs for obj in pair],
        schedule=faults.Schedule(entries),
        probes=probes,
        masters=1,
        nodes=NODES,
        limits=Limits(outage_s=random.choice((1, 3, 10, 20, 45))),
        rate=rate,
        real_time=real,
        skip_idle=real,
        pod_network="namespaces" if real else "loopback",
        cluster={"images": {"server": Image(entrypoint=(sys.executable, "-Sc", SERVER))}}
        if real
        else {},
    )
    return Case(plan, listen_s)


@frozen
class Recorded:
    record: Record
    longest_s: dict[str, float]


class RecordedRun(ChaosRun):
    """A run beside which each Service's longest outage is recorded in ``longest_s``."""

    def __init__(self, case: Case, seed: int) -> None:
        super().__init__(case.plan, seed, reads_left_s)
        self.listen_s, self.longest_s = case.listen_s, dict.fromkeys(case.listen_s, 0.0)
        self.down_since_s: dict[str, float] = {}
        self.at_recovery: Record | None = None

    async def disturb(self) -> None:
        self.tasks.start_soon(self.record)
        await super().disturb()

    async def recover(self) -> None:
        await super().recover()
        self.at_recovery, end_s = super().outcome(), self.now_s + TAIL_S_MAX
        await anyio.sleep(TAIL_S)
        while self.down_since_s and self.now_s < end_s:
            await anyio.sleep(1)

    def outcome(self) -> Any:
        return Recorded(self.at_recovery or super().outcome(), self.longest_s)

    async def record(self) -> None:
        while True:
            for name in self.listen_s:
                if self.is_available(name):
                    self.down_since_s.pop(name, None)
                else:
                    down_s = self.now_s - self.down_since_s.setdefault(name, self.now_s)
                    self.longest_s[name] = max(self.longest_s[name], down_s)
            await anyio.sleep(SAMPLE_S)

    def is_available(self, name: str) -> bool:
        """Apply Kubernetes' rule: ready pods get requests; terminating ones if none is left."""
        ready = [
            pod
            for pod in self.installation.mirror.resources.get(("", "pods"), {}).values()
            if pod["metadata"]["labels"]["app"] == name
            and any(
                (found["type"], found["status"]) == ("Ready", "True")
                for found in pod["status"].get("conditions", ())
            )
        ]
        staying = [pod for pod in ready if "deletionTimestamp" not in pod["metadata"]]
        return any(self.serves(pod, self.listen_s[name]) for pod in staying or ready)

    def serves(self, pod: dict[str, Any], listen_s: float) -> bool:
        node, name = f"node/{pod['spec']['nodeName']}", f"pod/default/{pod['metadata']['name']}"
        for handle in self.cluster.faults.active:
            if handle.fault.name in ("kill", "pause", "partition") and {node, name} & {
                *handle.remaining
            }:
                return False
        runtime, now = self.cluster.faults.machines[node].runtime, self.cluster.system.clock.now()
        return any(
            found.state is ContainerState.RUNNING and now >= found.started_at + listen_s
            for found in (runtime.containers(pod["metadata"]["uid"]) if runtime else ())
        )


def judge(seeds: Iterable[int], *, real: bool = False) -> Counter[str]:
    """Run the cases, and count how their verdicts compare with the record."""
    totals = Counter[str]()
    for shared, group in groupby(seeds, lambda seed: seed if real else seed // SHARING):
        cases = {seed: draw_case(seed, real=real) for seed in group}
        points = (0,) if len(cases) > 1 else ()
        with Forks(partial(RecordedRun, cases[min(cases)], shared), points) as forks:
            for seed, case in cases.items():
                experiment = Experiment("", case.plan.schedule or faults.Schedule())
                run = forks.fork(experiment) or RecordedRun(case, shared).execute()
                assert isinstance(run, Recorded)
                result = conclude(case.plan, run.record, may_miss=True)
                totals.update(compare(seed, case, result, run.longest_s))
    return totals


def compare(seed: int, case: Case, result: Result, longest_s: dict[str, float]) -> Counter[str]:
    plan, limit_s = case.plan, case.plan.limits.outage_s or 0
    slack_s = Timings().endpoint_lag_s + 1 / (plan.rate or 1) + SAMPLE_S
    measured_s = dict.fromkeys(case.listen_s, 0.0)
    for subject, traffic in result.traffic.items():
        measured_s[subject.split("/")[2].partition(":")[0]] = traffic.outage_s
    excess_s = [longest_s[name] - measured_s[name] for name in measured_s]
    worst_s, found = max(longest_s.values()), result.violation
    counts = {
        "cases": True,
        "cases over their limit": worst_s > limit_s,
        "false passes": not found and worst_s > limit_s + slack_s,
        "understated outages": max(excess_s) > slack_s and not result.set_up_error,
        "false alarms": bool(found and not result.set_up_error) and worst_s < limit_s - slack_s,
        "set-up errors": bool(result.set_up_error),
    }
    odd = [name for name, count in counts.items() if count and not name.startswith("cases")]
    print(
        seed,
        limit_s,
        longest_s,
        measured_s,
        *odd,
        found and found.invariant,
        file=sys.stderr,
    )
    return Counter({name: int(count) for name, count in counts.items()})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--cases", type=int, help="[default: 500, or 20 with real pods]")
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--real-pods", action="store_true")
    parser.add_argument("--smoke", action="store_true", help="one case")
    parser.add_argument("--json", action="store_true")
    given = parser.parse_args()
    cases = 1 if given.smoke else given.cases or (20 if given.real_pods else 500)
    totals = judge(range(given.first, given.first + cases), real=given.real_pods)
    rows = [Row(name, count, "runs") for name, count in totals.items()]
    pods = "real pods" if given.real_pods else "scripted pods"
    publish("simulation_verdicts", pods, rows, as_json=given.json)
    sys.exit(bool(totals["false passes"] or totals["understated outages"]))


if __name__ == "__main__":
    main()
