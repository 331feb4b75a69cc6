"""Tells the stories to Kubernetes' own controllers and scheduler, and keeps what comes of them.

    python -m tests.controllers.recorded.record DIRECTORY_OF_THE_PROGRAMS [STORY …]

They run against our API server and kubelets, with our controllers and scheduler switched off. Each
story is told several times: what came of it always is kept apart from what came of it at all. The
facts at hand are those of v1.34.3, with the gates open that are so in 1.36.
"""

import lzma
import subprocess
import sys
import tempfile
from contextlib import AsyncExitStack
from pathlib import Path

import anyio
import orjson

from kube_actors import Cluster
from tests.controllers.recorded.facts import facts
from tests.controllers.recorded.telling import FOLDER, STORIES, tell

RUNS = 2
_GATES = "DeploymentReplicaSetTerminatingReplicas=true"
_FLAGS = f"--leader-elect=false --secure-port=0 --feature-gates={_GATES}".split()
_PROGRAMS = {"kube-controller-manager": ["--use-service-account-credentials"], "kube-scheduler": []}


async def _run(programs: Path, story: str, runs: list[set[str]]) -> None:
    async with AsyncExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory())
        cluster = await stack.enter_async_context(Cluster(1, 2, runtime="simulated", dns=False))
        kubeconfig = cluster.write_kubeconfig(f"{directory}/config")
        for ours in ("controllers/1", "scheduler/1"):
            cluster.chaos("kill", ours)
        for name, more in _PROGRAMS.items():
            command = [f"{programs}/{name}", f"--kubeconfig={kubeconfig}", *_FLAGS, *more]
            process = await anyio.open_process(command, stderr=subprocess.DEVNULL)
            stack.callback((await stack.enter_async_context(process)).kill)
        await anyio.sleep(45)
        await tell(cluster, story)
        runs.append(await facts(cluster.client))


async def main(programs: Path, stories: list[str]) -> None:
    runs: dict[str, list[set[str]]] = {story: [] for story in stories}
    for _ in range(RUNS):
        async with anyio.create_task_group() as tasks:
            for story in stories:
                tasks.start_soon(_run, programs, story, runs[story])
    for story, found in runs.items():
        always = set.intersection(*found)
        kept = {"always": sorted(always), "sometimes": sorted(set.union(*found) - always)}
        (FOLDER / f"stories/{story}.json.xz").write_bytes(lzma.compress(orjson.dumps(kept)))


if __name__ == "__main__":
    anyio.run(main, Path(sys.argv[1]), sys.argv[2:] or STORIES)
