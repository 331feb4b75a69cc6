"""Components with stale caches back off when their requests are rejected."""

from collections import Counter, defaultdict
from contextlib import suppress
from functools import partial
from random import Random

import anyio
import pytest

from kube_actors import Cluster, Timings
from kube_actors._base.invariants import Violations
from kube_actors.actor import Clock, MemoryNetwork
from kube_actors.actor.messaging import Envelope
from kube_actors.actor.messaging.envelope import CALL, ITEM
from kube_actors.api import StatusError
from kube_actors.cluster import NodeSpec
from kube_actors.node import Script, Stage
from kube_actors.selftest.cluster import INVARIANTS
from kube_actors.selftest.cluster.clients import Acknowledged
from kube_actors.selftest.cluster.history import History
from kube_actors.selftest.cluster.workload import Workload
from kube_actors.simulation import determinism

LAG_S = 10.0
COMPONENTS = ("kubelet/", "controller/", "scheduler/")
KINDS = ("pods", "replicasets", "deployments", "statefulsets", "daemonsets", "jobs", "services")


class Lagging(MemoryNetwork):
    """Once ``stalled``, a random half of the components' watches deliver no more events."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.stalled = False
        self.calls: Counter[str] = Counter()
        self._is_silent: dict[object, bool] = defaultdict(partial(Random(seed).choice, (0, 1)))

    def send(self, envelope: Envelope) -> None:
        kind, source, target, number, *_ = envelope
        if self.stalled and kind == CALL and source.startswith(COMPONENTS):
            self.calls[source] += 1
        is_watch_event = self.stalled and kind == ITEM and target.startswith(COMPONENTS)
        if not (is_watch_event and self._is_silent[target, number]):
            super().send(envelope)


async def calls_while_stalled(seed: int) -> Counter[str]:
    network = Lagging(seed)
    draw = Random(seed)
    violations = Violations(INVARIANTS)
    nodes = [NodeSpec(runtime="simulated", script=Script(start=Stage(delay_s=1.0)))] * 2
    timings = Timings.quick()
    clock = Clock(1.8e9)
    async with Cluster(
        1, nodes, listen=None, seed=seed, clock=clock, network=network, timings=timings
    ) as cluster:
        client = cluster.client
        workload = Workload(
            client, "client/user", draw, Acknowledged(History(violations), violations)
        )
        with anyio.move_on_after(draw.uniform(1, 12)):
            await workload.run()
        network.stalled = True
        for kind in KINDS:
            for obj in (await client.list(kind, "default"))["items"]:
                with suppress(StatusError):
                    await client.delete(kind, obj["metadata"]["name"], "default", grace_period_s=0)
        with anyio.move_on_after(LAG_S):
            await workload.run()
    return network.calls


@pytest.mark.system
@pytest.mark.parametrize(
    "seed", [5, *(pytest.param(seed, marks=pytest.mark.system) for seed in range(6, 12))]
)
def test_components_with_stale_caches_do_not_hot_loop_on_deleted_objects(seed: int) -> None:
    calls = determinism.run(partial(calls_while_stalled, seed), seed=seed)
    # A controller that missed its owner's deletion races the garbage collector, rate-limited.
    assert 0 < max(calls.values()) < 100 * LAG_S, calls
