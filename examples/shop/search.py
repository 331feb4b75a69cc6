"""Runs the shop under seeded faults, on virtual time, until one of its assertions fails.

    pip install antithesis fastapi flask requests uvicorn
    python examples/shop/search.py --bug retry    # or fencing, or fsync
    python examples/shop/search.py --runs 100     # without bugs

The shop is in ``src/`` and ``deploy.yaml``, and knows nothing of the simulation.
"""

import argparse
import random
import sys
from pathlib import Path

import anyio

import kube_actors
from kube_actors import Cluster, PythonImage

HERE = Path(__file__).parent


async def any_fault(cluster):
    """Inject a fault that the run's seed chooses. Half of those on pods aim at the leader."""
    lease = await cluster.client.get("leases", "payouts", "default")
    leader = lease["spec"].get("holderIdentity", "*")
    pod = random.choice(["1 of pod/default/*", f"pod/default/{leader}"])
    choices = [
        lambda: cluster.faults.kill("1 of node/*"),
        lambda: cluster.faults.pause(pod),
        lambda: cluster.faults.partition(pod),
        lambda: cluster.faults.loss(pod, 0.4),
    ]
    return random.choice(choices)()


async def run_shop(bugs):
    """Run the shop through five faults, and return its properties."""
    image = PythonImage(HERE / "src", env={"BUGS": ",".join(bugs)})
    async with Cluster(masters=1, nodes=3, images={"shop": image}) as cluster:
        await cluster.client.apply(HERE / "deploy.yaml")
        await anyio.sleep(20)
        for _ in range(5):
            with await any_fault(cluster):
                await anyio.sleep(random.uniform(5, 30))
            await anyio.sleep(random.uniform(5, 20))
        return cluster.properties


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--bug", action="append", default=[], choices=["retry", "fencing", "fsync"])
    parser.add_argument("--seed", type=int, default=0, help="the first seed")
    parser.add_argument("--runs", type=int, default=20)
    options = parser.parse_args()
    for seed in range(options.seed, options.seed + options.runs):
        properties = kube_actors.run(run_shop, options.bug, virtual_time=True, seed=seed)
        try:
            properties.check()
        except AssertionError as violation:
            sys.exit(f"seed {seed}: {violation}")
        held = sorted(result.message for result in properties.results if not result.missed)
        if not held:
            sys.exit("the shop did not start: are its libraries installed? See this file's top.")
        print(f"seed {seed} passed: {'; '.join(held)}", flush=True)


if __name__ == "__main__":
    main()
