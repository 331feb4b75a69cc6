"""Faults as pods on the simulated network see them: absent before, present, and gone after."""

import asyncio
from contextlib import suppress
from random import Random

import anyio
import pytest
import sniffio

from kube_actors import PythonImage, run
from kube_actors.faults import Corrupt, Delay, Loss, Partition, Pause
from tests.cluster.programs.harness import TCP, fetch, ping, pod, running_pods, service

pytestmark = pytest.mark.anyio


async def look_up(container):
    with suppress(OSError):
        return container.resolve("near")


async def unreachable_from(container, ips):
    async def works(call):
        with anyio.move_on_after(0.5):
            return bool(await call)
        return False

    reached = {
        "near": await fetch(container, ips["near"]) == "near",
        "far": await fetch(container, ips["far"]) == "far",
        "udp": await ping(container, ips["near"]),
        "dns": await works(look_up(container)),
        "api": await works(container.http.get("https://kubernetes/version")),
        "client": await works(container.client.create(REVIEW)),
    }
    return " ".join(name for name, worked in reached.items() if not worked)


REVIEW = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview", "metadata": {}}
EFFECTS = [
    (Partition("pod[app=a]"), "near far udp dns api client"),
    (Partition(("pod/a", "pod[app=near]")), "near udp"),
    (Partition(("pod/far", "pod/a"), one_way=True), "far"),
    (Partition("pod/a,pod/far"), "near udp dns api client"),
    (Partition(("pod/a", "master/*")), "api client"),
    (Partition("node/node-1"), "far dns api client"),
    (Loss("pod/near", 1.0), "near udp"),
    (Loss("node/node-2", 1.0), "far"),
    (Corrupt("pod/a", 1.0, peers="pod/far"), "far"),
    (Delay("pod/a", 0.3), "near far udp api client"),
    (Delay("pod/a", 0.01), ""),
    (Pause("pod/near"), "near udp"),
    (Pause("node/node-2"), "far"),
]


async def test_each_fault_cuts_exactly_its_paths_until_it_is_healed():
    objects = pod("a"), pod("near"), pod("far", 2), service("near"), service("far")
    async with running_pods(*objects) as (cluster, pods):
        ips = {name: pods["a"].resolve(name)[0] for name in ("near", "far")}
        assert await unreachable_from(pods["a"], ips) == ""
        for fault, expected in EFFECTS:
            with cluster.faults.inject(fault):
                assert await unreachable_from(pods["a"], ips) == expected, fault
            assert await unreachable_from(pods["a"], ips) == "", fault


PROBER = """
import socket, time, urllib.request

time.sleep(1)
near, far, api = map(socket.gethostbyname, ("near", "far", "kubernetes"))
while True:
    failed = []
    for name, url in {"near": near, "far": far, "api": f"{api}:443/version"}.items():
        try:
            urllib.request.urlopen(f"http://{url}", timeout=0.5).read()
        except OSError:
            failed.append(name)
    print(*failed, flush=True)
    time.sleep(1)
"""


@pytest.mark.system
def test_a_python_image_sees_the_same_faults(tmp_path):
    async def main():
        prober = pod("a", image="python", container={"command": ["python", "-c", PROBER]})
        objects = prober, pod("near"), pod("far", 2), service("near"), service("far")
        async with running_pods(*objects, images={"python": PythonImage(tmp_path)}) as (cluster, _):

            async def unreachable():
                await anyio.sleep(4.2)
                return set((await cluster.pod("a").logs(tail_lines=1)).split())

            assert not await unreachable()
            for fault, expected in EFFECTS:
                if fault == Partition("node/node-1"):
                    continue  # It would also cut off the log.
                probed = set(expected.split()) - {"udp", "dns", "client"}
                with cluster.faults.inject(fault):
                    assert await unreachable() == probed, fault
                assert not await unreachable(), fault

    run(main, virtual_time=True, seed=1)


@pytest.mark.system
async def test_a_pod_uses_a_master_on_its_side_of_a_partition():
    async with running_pods(pod("a"), masters=3, nodes=1) as (cluster, pods):
        url = "https://kubernetes/api/v1/namespaces/default/services/web?resourceVersion=0"
        token = {"authorization": f"Bearer {cluster.keys.admin_token}"}
        with cluster.faults.partition(f"pod/a,master/{cluster.app.masters()[-1]}"):
            await cluster.client.apply(service("web"))
            assert (await cluster.http.get(url, headers=token)).status == 200
            assert (await pods["a"].http.get(url, headers=token, timeout_s=60)).status != 200


@pytest.mark.system
async def test_a_partition_follows_its_selector_to_new_pods_and_fails_their_probes():
    probed = {"readinessProbe": {"tcpSocket": {"port": TCP}, "periodSeconds": 1}}
    async with running_pods(pod("a"), pod("db")) as (cluster, pods):
        with cluster.faults.partition("pod[app=db]") as handle:
            await cluster.client.apply(pod("new", app="db", container=probed))
            with pytest.raises(TimeoutError):
                await cluster.wait_for("pod/new", "Ready", timeout_s=3)
            assert handle.targets == ("pod/default/db", "pod/default/new")
            assert await fetch(pods["a"], pods["new"].ip) == "TimeoutError"
            assert await fetch(pods["db"], pods["new"].ip) == "new"
        await cluster.wait_for("pod/new", "Ready")
        cluster.faults.delay("pod[app=db]", 1)
        await cluster.client.delete("pods", "db")
        await anyio.sleep(1)
        cluster.faults.delay("pod[app=db]", 0)
        assert not cluster.faults.active


async def test_loss_delays_a_stream_and_never_damages_it():
    async with running_pods(pod("a"), pod("b")) as (cluster, pods):
        stream, began_s = await pods["a"].connect_tcp(pods["b"].ip, TCP), anyio.current_time()
        cluster.faults.loss("pod/b", 0.15)
        for number in range(20):
            await stream.send(data := Random(number).randbytes(1000))
            assert await stream.receive() == data
        assert anyio.current_time() - began_s > 0.2


@pytest.mark.parametrize("verb", ["kill", "crash"])
async def test_a_dead_process_resets_and_a_dead_node_is_silent(verb):
    async with running_pods(pod("a"), pod("b", 2), pod("c", 2)) as (cluster, pods):
        to_b, to_c = [await pods["a"].connect_tcp(pods[name].ip, TCP) for name in "bc"]
        cluster.faults.oom_kill("pod/b")
        with anyio.fail_after(0.1), pytest.raises(anyio.BrokenResourceError):
            await to_b.receive()
        with getattr(cluster.faults, verb)("node/node-2"):
            with pytest.raises(TimeoutError), anyio.fail_after(5):
                await to_c.receive()
            assert verb == "crash" or await fetch(pods["a"], pods["c"].ip) == "TimeoutError"
        await to_c.send(b"anyone?")
        with anyio.fail_after(60), pytest.raises(anyio.BrokenResourceError):
            await to_c.receive()


@pytest.mark.parametrize("target", ["pod/a", "node/node-1"])
async def test_a_pause_stops_every_task_of_a_pod_and_no_other(target):
    ticks = set()

    async def tick(container, task, *, task_status=anyio.TASK_STATUS_IGNORED):
        task_status.started()
        while True:
            with anyio.move_on_after(0.3):
                await anyio.sleep(1 if task == "timeout" else 0.2)
            ticks.add((container.pod, task))

    async def program(container):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(tick, container, "timeout")
            await tasks.start(tick, container, "started")
            inner = tick(container, "native")
            is_asyncio = sniffio.current_async_library() == "asyncio"
            await (asyncio.create_task(inner) if is_asyncio else inner)

    async def ticking():
        ticks.clear()
        await anyio.sleep(1)
        return "".join(sorted(name for name, _ in ticks))

    objects = pod("a", image="tick"), pod("b", 2, image="tick")
    async with running_pods(*objects, images={"tick": program}) as (cluster, _):
        assert await ticking() == "aaabbb"
        cluster.faults.pause(target)
        assert await ticking() == "bbb"
        cluster.faults.resume(target)
        assert await ticking() == "aaabbb"
        cluster.faults.pause(target)
        await ticking()
        cluster.faults.kill("node/node-1")
        assert await ticking() == "bbb"
        cluster.faults.pause("pod/b")  # The cluster stops all the same.
        assert await ticking() == ""


async def test_a_paused_pod_can_be_deleted():
    objects = (pod("a", terminationGracePeriodSeconds=2),)
    async with running_pods(*objects) as (cluster, _):
        assert not cluster.faults.active
        cluster.faults.pause("pod/a")
        await cluster.client.delete("pods", "a")
        await cluster.wait_for("pod/a", "delete", timeout_s=5)
