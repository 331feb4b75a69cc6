"""``kube_actors.run`` gives an ordinary ``Cluster`` virtual time, and one run for each seed."""

import asyncio
import threading
import time
from functools import partial
from typing import Any

import anyio
import pytest

import kube_actors
from kube_actors import Cluster, InvalidConfig, NodeSpec
from kube_actors.simulation import determinism

POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"generateName": "web-"},
    "spec": {"containers": [{"name": "web", "image": "nginx"}]},
}


async def one_pod() -> Any:
    async with Cluster(masters=1, nodes=2) as cluster:
        await anyio.sleep(5)
        pod = await cluster.client.create(POD, namespace="default")
        return await cluster.wait_for(f"pod/{pod['metadata']['name']}", "Ready")


@pytest.mark.system
@pytest.mark.parametrize("backend", determinism.BACKENDS)
def test_the_seed_decides_the_run_of_a_cluster_with_default_arguments(backend: str) -> None:
    first, same_seed, other_seed = (
        kube_actors.run(one_pod, virtual_time=True, seed=seed, backend=backend)
        for seed in (7, 7, 8)
    )
    assert first == same_seed
    assert first["metadata"]["uid"] != other_seed["metadata"]["uid"]
    assert first["metadata"]["creationTimestamp"].startswith("2026-01-01T00:00:0")


def test_two_clusters_of_one_run_have_different_seeds() -> None:
    async def main() -> list[int | None]:
        return [Cluster().config.seed, Cluster().config.seed, Cluster(seed=1).config.seed]

    first, second, explicit = kube_actors.run(main, virtual_time=True, seed=7)
    assert (first, explicit) == (7, 1)
    assert second not in (7, None)
    assert Cluster(nodes=0).config.listen == "127.0.0.1:0"


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"runtime": "process"}, "'process' cannot run on virtual time"),
        ({"nodes": [NodeSpec()]}, "also in each NodeSpec"),
        ({"listen": "127.0.0.1:0"}, "has no socket"),
    ],
)
def test_real_pods_and_sockets_are_rejected_on_virtual_time(options: Any, message: str) -> None:
    async def main() -> None:
        Cluster(**options)

    with pytest.raises(InvalidConfig, match=message):
        kube_actors.run(main, virtual_time=True)


def test_the_machines_clock_is_available_in_real_time_only() -> None:
    async def main(offset_s: float) -> float:
        return time.time() + offset_s

    assert kube_actors.run(main, -1e12, backend="trio") < 0
    assert kube_actors.run(main, 0, virtual_time=True) == 1_767_225_600


def test_many_iterations_at_one_instant_are_not_a_livelock() -> None:
    async def main() -> float:
        for _ in range(determinism.TURNS_MAX + 1):
            await anyio.lowlevel.checkpoint()
        return anyio.current_time()

    assert kube_actors.run(main, virtual_time=True) == 0


def test_invalid_arguments_raise_errors_with_a_remedy() -> None:
    with pytest.raises(TypeError, match="pass the function, do not call it"):
        kube_actors.run(one_pod())
    with pytest.raises(ValueError, match="add virtual_time=True"):
        kube_actors.run(one_pod, seed=1)
    with pytest.raises(ValueError, match="use asyncio or trio"):
        kube_actors.run(one_pod, backend="curio")


def test_run_in_a_worker_thread_does_not_affect_the_calling_loop() -> None:
    begun = threading.Event()
    checked = threading.Event()

    async def main() -> None:
        begun.set()
        checked.wait()

    async def notebook() -> None:
        with pytest.raises(RuntimeError, match=r"asyncio\.to_thread"):
            kube_actors.run(main, virtual_time=True)
        run = partial(kube_actors.run, main, virtual_time=True)
        running = asyncio.get_running_loop().run_in_executor(None, run)
        begun.wait()
        try:
            assert time.time() > 0
            assert await anyio.to_thread.run_sync(threading.get_ident) != threading.get_ident()
        finally:
            checked.set()
        await running

    asyncio.run(notebook())
