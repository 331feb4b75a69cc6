"""Tells the stories to Kubernetes' own controllers and scheduler, and keeps what comes of them.

    python -m tests.controllers.recorded.record DIRECTORY_OF_THE_PROGRAMS [STORY_OR_SUBJECT …]

They run against our API server and kubelets, with our controllers and scheduler switched off. Each
story is told several times: what came of it always is kept apart from what came of it at all. The
facts at hand are those of v1.34.3, with the gates open that are so in 1.36.
"""

import lzma
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import anyio
import orjson

from kube_actors import Cluster
from tests.controllers.recorded.facts import facts
from tests.controllers.recorded.histories import NODES, SUBJECTS, histories
from tests.controllers.recorded.telling import FOLDER, STORIES, tell

RUNS = 2
_GATES = "DeploymentReplicaSetTerminatingReplicas=true"
_FLAGS = f"--leader-elect=false --secure-port=0 --kube-api-qps=200 --feature-gates={_GATES}".split()
_PROGRAMS = {"kube-controller-manager": ["--use-service-account-credentials"], "kube-scheduler": []}


@asynccontextmanager
async def _theirs(programs: Path, nodes: int) -> AsyncIterator[Cluster]:
    async with AsyncExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory())
        cluster = Cluster(1, nodes, runtime="simulated", dns=False)
        await stack.enter_async_context(cluster)
        kubeconfig = cluster.write_kubeconfig(f"{directory}/config")
        for ours in ("controllers/1", "scheduler/1"):
            cluster.faults.kill(ours)
        for name, more in _PROGRAMS.items():
            command = [f"{programs}/{name}", f"--kubeconfig={kubeconfig}", *_FLAGS, *more]
            process = await anyio.open_process(command, stderr=subprocess.DEVNULL)
            stack.callback((await stack.enter_async_context(process)).kill)
        await anyio.sleep(45)
        yield cluster


async def _story(programs: Path, story: str) -> None:
    runs = []
    for _ in range(RUNS):
        async with _theirs(programs, 2) as cluster:
            await tell(cluster, story)
            runs.append(await facts(cluster.client))
    always = set.intersection(*runs)
    kept = {"always": sorted(always), "sometimes": sorted(set.union(*runs) - always)}
    (FOLDER / f"stories/{story}.json.xz").write_bytes(lzma.compress(orjson.dumps(kept)))


async def _subject(programs: Path, subject: str) -> None:
    runs = []
    for _ in range(RUNS):
        async with _theirs(programs, NODES) as cluster:
            runs.append(await histories(cluster, subject))
    (FOLDER / f"drawn/{subject}.json.xz").write_bytes(lzma.compress(orjson.dumps(runs)))


async def main(programs: Path, names: list[str]) -> None:
    async with anyio.create_task_group() as tasks:
        for name in names:
            tasks.start_soon(_story if name in STORIES else _subject, programs, name)


if __name__ == "__main__":
    anyio.run(main, Path(sys.argv[1]), sys.argv[2:] or [*STORIES, *SUBJECTS])
