"""Plays the scenes with Kubernetes' own scheduler, and keeps what it decides.

    python -m tests.scheduler.recorded.record PATH_OF_KUBE_SCHEDULER

It runs against our API server. Among nodes of the same score it chooses by chance, so all the best
are kept, as its log names them. The outcomes at hand are those of v1.34.3.
"""

import lzma
import re
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

import anyio
import orjson

from kube_actors import Cluster
from tests.scheduler.recorded.playing import OUTCOMES, play

_LOG = "--vmodule=schedule_one=10"
_FLAGS = ["--leader-elect=false", "--secure-port=0", "--kube-api-qps=999", _LOG]
_SLIP = "no new claims to deallocate, "
"""What it lets slip of a plugin into its message."""
_SCORE = re.compile(r'final score for pod" pod="(\S+)" node="(\S+)" score=(\d+)')


async def main(program: str, directory: Path) -> None:
    async with Cluster(1, 0, runtime="simulated", dns=False) as cluster:
        kubeconfig = cluster.write_kubeconfig(directory / "config")
        for ours in ("controllers/1", "scheduler/1"):
            cluster.faults.kill(ours)
        command = [program, f"--kubeconfig={kubeconfig}", *_FLAGS]
        with (directory / "log").open("w") as log:
            async with await anyio.open_process(command, stderr=log) as process:
                try:
                    found = await play(cluster.client)
                finally:
                    process.kill()
    scores: dict[str, dict[str, int]] = defaultdict(dict)
    for pod, node, score in _SCORE.findall((directory / "log").read_text()):
        scores[pod][node] = int(score)
    kept = {pod: _best(scores[pod]) or [got.replace(_SLIP, "")] for pod, got in found.items()}
    OUTCOMES.write_bytes(lzma.compress(orjson.dumps(kept)))


def _best(scores: dict[str, int]) -> list[str]:
    return sorted(node for node, score in scores.items() if score == max(scores.values()))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        anyio.run(main, sys.argv[1], Path(scratch))
