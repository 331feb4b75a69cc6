"""Property: after any sequence of changes, the cluster behaves as its active faults say.

The model below is a plain list of faults. Links are measured with probe actors on each machine,
clocks by what those actors read, and disks by writing to them.
"""

import math
from contextlib import AsyncExitStack
from itertools import permutations
from random import Random

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.actor import Actor
from kube_actors.cluster import FaultHandle
from kube_actors.cluster.faults.disks import FaultyDisk
from kube_actors.faults import (
    ClockDrift,
    ClockSkew,
    Delay,
    DiskFull,
    DiskSlow,
    Duplicate,
    Fault,
    Kill,
    Loss,
    Partition,
    Pause,
)
from kube_actors.store import DiskError, GetStatus, MemoryDisk
from tests.cluster.test_faults import simulated, state, works

pytestmark = [pytest.mark.anyio, pytest.mark.system]

PARTS = {f"master/{n}": f"scheduler/{n}" for n in (1, 2, 3)} | {"node/node-1": "proxy/node-1"}
MACHINES = list(PARTS)


def random_fault(random: Random) -> Fault:
    one, other = random.sample(MACHINES, 2)
    process, master = random.choice((one, PARTS[one])), random.choice(MACHINES[:3])
    link = {"peers": random.choice(((), other)), "direction": random.choice(("both", "in", "out"))}
    return random.choice(
        [
            Kill(one),
            Kill(process),
            Pause(process),
            Partition(random.choice(([one], [one, other])), one_way=random.random() < 0.5),
            Loss(one, 1.0, **link),
            Delay(one, random.choice((0.01, 0.02)), **link),
            Duplicate(one, 1.0, **link),
            DiskSlow(master, 0.01),
            DiskFull(master),
            ClockSkew(one, random.choice((-30, 7))),
            ClockDrift(one, random.choice((0.5, 1.25))),
        ]
    )


def on(model: list[Fault], kind: type[Fault], *names: str) -> list[Fault]:
    return [each for each in model if type(each) is kind and each.targets[0] in names]


def expected_arrivals(model: list[Fault], source: str, target: str) -> list[float]:
    def covers(fault: Fault) -> bool:
        if isinstance(fault, Partition):
            far, out, back = fault.targets[1:], True, not fault.one_way
        else:
            far, out, back = fault.peers, fault.direction != "in", fault.direction != "out"
        near, far = fault.targets[0], far or MACHINES
        return (out and source == near and target in far) or (
            back and target == near and source in far
        )

    faults = [each for each in model if each.spec.group == "network" and covers(each)]
    if on(model, Kill, source, target) or any(isinstance(f, Partition | Loss) for f in faults):
        return []
    delay_s = sum(each.delay_s for each in faults if isinstance(each, Delay))
    return [delay_s] * (2 if any(isinstance(each, Duplicate) for each in faults) else 1)


async def check_links(model: list[Fault], probes: dict[str, Actor]) -> None:
    arrivals: dict[tuple[str, str], list[float]] = {pair: [] for pair in permutations(probes, 2)}
    machines = {actor.address: name for name, actor in probes.items()}

    async def listen(target: str) -> None:
        while True:
            delivery = await probes[target].receive()
            arrivals[machines[delivery.source], target].append(anyio.current_time() - began_s)

    began_s = anyio.current_time()
    async with anyio.create_task_group() as tasks:
        tasks.cancel_scope.deadline = began_s + 0.25
        for source, target in arrivals:
            probes[source].tell(probes[target].address, GetStatus())
        for target in probes:
            tasks.start_soon(listen, target)
    for pair, seen in arrivals.items():
        assert seen == pytest.approx(expected_arrivals(model, *pair), abs=1e-3), pair


async def check_machine(cluster: Cluster, model: list[Fault], name: str, probe: Actor) -> None:
    part = PARTS[name]
    wanted = "PAUSED" if on(model, Pause, name, part) else "RUNNING"
    wanted = "absent" if on(model, Kill, name) else "KILLED" if on(model, Kill, part) else wanted
    assert await state(cluster, part) == wanted, part

    before_s = probe.clock.steady()
    await anyio.sleep(0.01)
    drifts = on(model, ClockDrift, name)
    rate = (probe.clock.steady() - before_s) / 0.01
    assert rate == pytest.approx(math.prod(each.rate for each in drifts), rel=1e-2)
    if not drifts:
        skew_s = sum(each.offset_s for each in on(model, ClockSkew, name))
        assert probe.clock.now() - cluster.system.clock.now() == pytest.approx(skew_s, abs=1e-3)

    if name.startswith("master/"):
        disk = FaultyDisk(MemoryDisk(), cluster.faults.disks.states[int(name[-1])])
        await disk.open()
        began_s, failed = anyio.current_time(), False
        try:
            await disk.save(None, ())
        except DiskError:
            failed = True
        slow_s = 0.01 * len(on(model, DiskSlow, name))
        assert anyio.current_time() - began_s == pytest.approx(slow_s, abs=1e-3)
        assert failed == bool(on(model, DiskFull, name))


def change(cluster: Cluster, handles: list[FaultHandle], random: Random) -> None:
    choice, machine = random.random(), random.choice(MACHINES)
    if choice < 0.55 or not handles:
        fault = random_fault(random)
        if fault.spec.group != "process" or fault.targets[0] in cluster.faults.targets():
            handles.append(cluster.faults.inject(fault))
    elif choice < 0.8:
        handles.pop(random.randrange(len(handles))).heal()
    else:
        if choice < 0.9:
            cluster.faults.kill(machine)
        cluster.faults.revive(machine)
        handles[:] = [each for each in handles if each.fault != Kill(machine)]


@pytest.mark.parametrize("seed", range(4))
async def test_links_disks_clocks_and_processes_follow_the_active_faults(seed: int) -> None:
    random, handles = Random(seed), []
    async with simulated() as cluster, AsyncExitStack() as stack:
        probes = {
            name: await stack.enter_async_context(cluster.system.client(f"{part}/probe"))
            for name, part in PARTS.items()
        }
        for _ in range(30):
            for _ in range(random.randint(1, 2)):
                change(cluster, handles, random)
            assert cluster.faults.active == tuple(handles)
            model = [each.fault for each in handles]
            await check_links(model, probes)
            for name, probe in probes.items():
                await check_machine(cluster, model, name, probe)
        cluster.faults.heal()
        await works(cluster, "healed")
