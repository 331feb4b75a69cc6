"""A lazy watch costs nothing until it is looked into, and misleads nobody then."""

from functools import partial

import anyio
import pytest

from kube_actors.actor import Child, Metrics
from kube_actors.client import QUEUE_MEANINGS, REQUEST_MEANINGS, Informer
from kube_actors.controllers import ControllersConfig
from kube_actors.controllers.loop import Controller, Watch, own_key, run_controller, whole
from tests.controllers.objects import condition, config_map, deployment, node
from tests.controllers.plane import Kubelet, plane

pytestmark = pytest.mark.anyio


async def test_nothing_is_decided_on_a_part_of_what_is_there():
    counted = []
    controller = Controller(
        name="counting",
        account="",
        watches=(
            Watch("deployments", whole, own_key),
            Watch("configmaps", whole, lambda *_: (), namespace="default", lazy=True),
        ),
        gather=lambda view, _: len(view.values("configmaps")) or None,
        reconcile=lambda count, _: counted.append(count) or (),
    )
    config = ControllersConfig(1, ("apiserver/1",))
    metrics = Metrics({**QUEUE_MEANINGS, **REQUEST_MEANINGS})
    async with plane() as p:
        run = partial(run_controller, controller=controller, config=config, metrics=metrics)
        p.supervisor.start(Child("controller/counting/1", run))
        for number in range(30):
            await p.client.create(config_map(f"c{number}"))
        await p.client.create(deployment())
        await anyio.sleep(1)
    assert counted == [30]


async def test_without_services_and_lost_nodes_their_controllers_hear_of_no_pod():
    hearing = set()

    def hear(envelope):
        if any(b'"kind":"Pod","metadata"' in blob for blob in envelope.frame.blobs):
            hearing.add(envelope.target)

    async with plane() as p:
        p.network.listeners.append(hear)
        p.start_controllers()
        p.actor.spawn(Kubelet(p.client).run)
        await p.client.create(deployment())
        await anyio.sleep(30)
    assert "controller/replicaset/1" in hearing
    spared = ("endpoints", "endpointslice", "node-lifecycle", "taint-eviction")
    assert not hearing & {f"controller/{name}/1" for name in spared}


async def test_silent_nodes_are_declared_dead_and_tainted_while_pods_cannot_be_read(monkeypatch):
    run = Informer.run
    monkeypatch.setattr(
        Informer, "run", lambda self: anyio.sleep_forever() if self._kind == "pods" else run(self)
    )
    async with plane() as p:
        p.start_controllers(only=("node-lifecycle",))
        for name in "ab":
            await p.client.create(node(name))
            await anyio.sleep(120)
        for each in (await p.client.list("nodes"))["items"]:
            assert condition(each, "Ready")["status"] == "Unknown"
            keys = [taint["key"] for taint in each["spec"]["taints"]]
            assert "node.kubernetes.io/unreachable" in keys
