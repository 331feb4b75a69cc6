"""The cluster's side of ``kube-actors keep`` and ``kube-actors reset``."""

import anyio

from kube_actors.actor import DeadlineExceeded
from kube_actors.cluster.cluster import Cluster
from kube_actors.cluster.kind_replacement.baseline import Baseline, NotRestored
from kube_actors.cluster.readiness import READY_POLL_S

_TIMEOUT_S = 50.0
"""Less than the command waits, so that the error can name its cause."""


class Resets:
    """Keeps a cluster's objects and resets it to them, one request at a time.

    There is no baseline until ``keep`` asks for one, and a store that outlives the cluster never
    has one. So a reset discards only what was made after ``keep``, and would be lost at the exit.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._baseline: Baseline | None = None
        self._turn = anyio.Lock()
        self._awaited = ""

    async def answer(self, command: str) -> None:
        """Carry out ``keep`` or ``reset``; raises ValueError for a refusal, or an ActorError."""
        if self._cluster._plan.is_durable:
            raise ValueError(
                "this cluster stores its objects on disk, and a reset would delete them for good: "
                "start the cluster for your tests without --data-dir and --store"
            )
        try:
            with anyio.move_on_after(_TIMEOUT_S):
                async with self._turn:
                    await (self._keep() if command == "keep" else self._reset())
                    return
            problem = f"after {_TIMEOUT_S:g} s it still waited for {self._awaited}"
        except NotRestored as error:
            problem = f"{error}, so stop the program that writes them"
        raise DeadlineExceeded(f"the {command} did not finish: {problem}")

    async def _keep(self) -> None:
        if active := self._cluster.faults.active:
            raise ValueError(
                f"a cluster is kept only without faults, and this one has {active[0]}: "
                "run `kube-actors chaos heal` first"
            )
        await self._wait_for_machines()
        self._awaited = "the default objects of each namespace"
        self._baseline = await Baseline.take(self._cluster)

    async def _reset(self) -> None:
        if self._baseline is None:
            raise ValueError("there is nothing to reset to: run `kube-actors keep` first")
        self._cluster.faults.heal()
        await self._wait_for_machines()
        self._awaited = "the objects to be restored"
        await self._baseline.restore(self._cluster)

    async def _wait_for_machines(self) -> None:
        """Wait until the store takes writes, and every API server and node is up."""
        run = self._cluster._current_run("reset")
        nodes = [each for each in run.faults.machines.values() if each.name.startswith("node/")]
        while True:
            await run.health.refresh()
            if not run.health.leader or len(run.health.serving) < run.config.masters:
                self._awaited = "the masters (see `kube-actors status`)"
            elif down := [node.name for node in nodes if node.runtime is None]:
                self._awaited = down[0]
            else:
                return
            await anyio.sleep(READY_POLL_S)
