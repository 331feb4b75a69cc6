"""Many simulated nodes that do nothing but beat: what share of a core they take, and what memory.

    python -m benchmarks.cluster.idle [--smoke] [--json] [--nodes N]

Times are Kubernetes': every ten seconds a node reads its Node and renews its Lease, through the
whole pipeline and three members. The share is this process' CPU time over three such periods; the
renewals that were stored meanwhile are counted, for a cluster that falls behind would look cheap.
"""

import argparse
import time

import anyio

from benchmarks.harness.memory import held_bytes
from benchmarks.harness.report import Row, publish
from kube_actors import Cluster

NODES = 5000
PERIODS = 3


async def measure(nodes: int, smoke: bool) -> list[Row]:
    began = time.process_time()
    async with Cluster(
        nodes=nodes, masters=3, runtime="simulated", listen=None, ready_timeout_s=300
    ) as cluster:
        boot_s = time.process_time() - began
        period_s = 0.1 if smoke else cluster.config.timings.node_heartbeat_s
        await anyio.sleep(period_s)
        revision = await cluster.store.current_revision()
        began, wall_began = time.process_time(), time.perf_counter()
        await anyio.sleep(PERIODS * period_s)
        cpu_s, wall_s = time.process_time() - began, time.perf_counter() - wall_began
        writes = await cluster.store.current_revision() - revision
        held = held_bytes()
    return [
        Row("CPU time of the boot", boot_s, "s"),
        Row("share of a core while idle", 100 * cpu_s / wall_s, "%"),
        Row("writes per node and period", writes / nodes * period_s / wall_s, "writes"),
        Row("CPU time per write", 1e3 * cpu_s / max(1, writes), "ms"),
        Row("resident", held / 1e6, "MB"),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--smoke", action="store_true", help="5 nodes for a moment")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--nodes", type=int, default=NODES)
    parser.add_argument("--backend", choices=["asyncio", "trio"], default="asyncio")
    options = parser.parse_args()
    nodes = 5 if options.smoke else options.nodes
    rows = anyio.run(measure, nodes, options.smoke, backend=options.backend)
    workload = f"{nodes} simulated nodes, 3 masters in memory, {options.backend}"
    publish("cluster_idle", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main()
