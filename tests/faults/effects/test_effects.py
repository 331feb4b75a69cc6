"""Every fault, on every kind of target and pod, is absent before, present during and gone after."""

import anyio
import pytest

from kube_actors.cluster.faults import SUPPORTED
from kube_actors.faults import CATALOGUE, UnsupportedFault, fault_from_data
from tests.cluster.few_controllers import DEPLOYMENTS, EVICTION, QUIET_MASTER, SERVICES, only
from tests.faults.effects.real_world import real_world
from tests.faults.effects.table import FIELDS, QUIET, REJECTED, ROWS, TARGETS, WARNS
from tests.faults.effects.world import simulated_world, workload
from tests.node.runtimes.programs.pods import needs_linux

pytestmark = pytest.mark.anyio

TARGETED = [name for name in SUPPORTED if CATALOGUE[name].group != "api"]
ERASING = ("bit-rot", "disk-loss")


def fault_on(name, selector):
    return fault_from_data({"fault": name, "targets": selector, **FIELDS.get(name, {})})


async def becomes(observe, expected):
    for _ in range(30):
        if (seen := await observe()) == expected:
            break
        await anyio.sleep(1)
    return seen


async def check(world, row, cell):
    """Inject a row's fault, and compare what happens with one of its cells."""
    faults, fault = world.cluster.faults, fault_on(row.fault, TARGETS[row.target])
    if cell == REJECTED:
        with pytest.raises(UnsupportedFault, match=f"cannot have the fault {row.fault}"):
            faults.inject(fault)
        return
    if cell == WARNS:
        with faults.inject(fault) as handle:
            await world.size()
        assert handle.warnings, fault
        # A node's own clock counts, even if those of its pods are out of reach.
        assert handle.affected == (row.target == "node"), fault
        return
    name, _, expected = cell.partition(": ")
    observe = getattr(world, name)
    assert await becomes(world.readiness, "ok") == "ok", f"before {fault}"
    world.forget()
    assert await observe() == "ok", f"before {fault}"
    with faults.inject(fault) as handle:
        await anyio.sleep(11 if cell == QUIET else 0.1)
        assert await becomes(observe, expected) == expected, f"during {fault}"
    assert handle.affected, fault
    assert not handle.warnings, fault
    await anyio.sleep(3)
    assert await becomes(observe, "ok") == "ok", f"after {fault}"


async def check_all(world, rows, kind):
    failures = []
    for row in rows:
        try:
            await check(world, row, row.cells[kind])
        except AssertionError as error:
            failures.append(" ".join(str(error).splitlines()[:2]))
    if failures:
        pytest.fail("\n".join(failures))


@pytest.mark.system
@pytest.mark.parametrize(
    "kind", ["scripted", "coroutine", pytest.param("python", marks=needs_linux)]
)
async def test_faults_on_pods_and_nodes_have_their_effect(kind):
    controllers = only(*DEPLOYMENTS, *SERVICES, *EVICTION)
    async with simulated_world(kind, timings=QUIET_MASTER, controllers=controllers) as world:
        await check_all(world, [row for row in ROWS if kind in row.cells], kind)


@pytest.mark.system
@needs_linux
@pytest.mark.real_time
@pytest.mark.timeout(900)
@pytest.mark.parametrize("part", ["unreached", "volume", "pod", "node", "deployment"])
async def test_faults_on_real_pods_have_their_effect(part):
    def part_of(row):
        if CATALOGUE[row.fault].group in ("disk", "io"):
            return "volume"
        return "unreached" if row.cells["real"] in (REJECTED, WARNS) else row.target

    async with real_world(has_fuse=part == "volume") as world:
        await check_all(
            world, [r for r in ROWS if "real" in r.cells and part_of(r) == part], "real"
        )


@pytest.mark.system
@pytest.mark.parametrize("masters", [1, 3])
async def test_faults_on_the_control_plane_have_their_effect(masters):
    controllers = only(*DEPLOYMENTS, *SERVICES)
    async with simulated_world("scripted", masters=masters, controllers=controllers) as world:
        rows = (row for row in ROWS if row.target in ("master", "store", "actor"))
        await check_all(world, [r for r in rows if (r.fault in ERASING) == (masters > 1)], "any")


@pytest.mark.system
@pytest.mark.parametrize("controller", ["Deployment", "StatefulSet", "DaemonSet"])
async def test_faults_on_other_workloads_have_their_effect(controller):
    rows = [row for row in ROWS if row.target == controller.lower() and "any" in row.cells]
    assert rows
    async with simulated_world("scripted", controller=controller) as world:
        await check_all(world, rows, "any")


async def test_every_combination_without_a_row_is_rejected_by_name():
    listed = {(row.fault, row.target) for row in ROWS}
    assert listed == {(name, kind) for name in TARGETED for kind in CATALOGUE[name].targets}
    # A store member is an actor too.
    listed |= {(name, "store") for name, kind in listed if kind == "actor"}
    others = workload("StatefulSet"), workload("DaemonSet")
    async with simulated_world("scripted", *others) as world:
        for name in TARGETED:
            for kind, selector in (TARGETS | {"actor": "scheduler/1"}).items():
                if (name, kind) not in listed:
                    with pytest.raises(UnsupportedFault, match=f"cannot have the fault {name}"):
                        world.cluster.faults.inject(fault_on(name, selector))
        assert not world.cluster.faults.active
