"""What pods use is measured between two looks, however often and by how many it is asked."""

from collections.abc import Iterable, Mapping
from typing import Any

import anyio
import pytest

from kube_actors.actor import Clock
from kube_actors.node.runtimes import ContainerState, ContainerStats, ContainerStatus
from kube_actors.node.serving.usage import UsageMeter

pytestmark = pytest.mark.anyio


class Busy:
    """A runtime whose containers use half a core from the moment they start."""

    uses_files = True

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self.looks = 0
        self.runs: dict[str, ContainerStatus] = {}

    def start(self, pod: str, run: str) -> None:
        self.runs[pod] = ContainerStatus(
            run,
            pod,
            "c",
            0,
            ContainerState.RUNNING,
            "img",
            "",
            created_at=self.clock.now(),
            started_at=self.clock.now(),
        )

    def containers(self, pod: str) -> list[ContainerStatus]:
        return [self.runs[pod]] if pod in self.runs else []

    def stats(self, ids: Iterable[str]) -> Mapping[str, ContainerStats]:
        self.looks += 1
        now, wanted = self.clock.now(), set(ids)
        return {
            run.id: ContainerStats((now - run.started_at) / 2, 4096)
            for run in self.runs.values()
            if run.id in wanted
        }


def meter(pods: dict[str, Any]) -> tuple[UsageMeter, Busy]:
    clock = Clock(1000.0)
    runtime = Busy(clock)
    return UsageMeter(runtime, pods, clock), runtime  # type: ignore[arg-type]


async def test_the_first_answer_takes_a_second_and_the_next_none() -> None:
    usage, runtime = meter({"a": None, "waiting": None})
    runtime.start("a", "a/0")
    await anyio.sleep(5)
    began = anyio.current_time()
    told = await usage.read()
    assert anyio.current_time() - began == pytest.approx(1)
    [pod] = told.pods
    assert pod.containers[0].cpu_cores == pytest.approx(0.5)
    assert (pod.window_s, pod.containers[0].memory_bytes) == (pytest.approx(1), 4096)
    await anyio.sleep(15)
    began = anyio.current_time()
    [pod] = (await usage.read()).pods
    assert anyio.current_time() == began
    assert (pod.containers[0].cpu_cores, pod.window_s) == (pytest.approx(0.5), pytest.approx(16))


async def test_a_restarted_container_is_not_charged_with_its_former_life() -> None:
    usage, runtime = meter({"a": None})
    runtime.start("a", "a/0")
    await anyio.sleep(30)
    await usage.read()
    await anyio.sleep(10)
    runtime.start("a", "a/1")
    await anyio.sleep(4)
    [pod] = (await usage.read()).pods
    assert pod.containers[0].cpu_cores == pytest.approx(0.5)
    assert pod.window_s == pytest.approx(4)


async def test_who_asks_all_the_time_gets_no_shorter_a_window() -> None:
    usage, runtime = meter({"a": None})
    runtime.start("a", "a/0")
    windows = []
    for _ in range(300):
        windows.append((await usage.read()).pods[0].window_s)
        await anyio.sleep(0.5)
    assert min(windows[20:]) >= 9.9
    assert max(windows) <= 61
