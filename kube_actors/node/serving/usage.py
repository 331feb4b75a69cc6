"""Pod resource usage, measured on demand.

CPU is a rate and needs two samples. Samples are kept for later requests; without one from the last
minute, the response takes a second. Simulated pods report their declared usage.
"""

from collections.abc import Iterator, Mapping

import anyio
from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.actor import Clock
from kube_actors.client import ContainerUsage, NodeUsage, PodUsage
from kube_actors.node.pods import PodEntry
from kube_actors.node.runtimes import (
    ContainerRuntime,
    ContainerState,
    ContainerStats,
    ContainerStatus,
    simulated_usage,
)
from kube_actors.node.runtimes.simulated import ANNOTATION_PREFIX

WINDOW_S_MIN = 1.0
"""The shortest CPU sampling window; in a shorter one, the kernel's 10 ms ticks would show."""
WINDOW_S = 10.0
"""The minimum interval between stored usage samples."""
WINDOW_S_MAX = 60.0
_MEMORY_ANNOTATION = f"{ANNOTATION_PREFIX}memory".encode()


@frozen
class _Sample:
    at: float
    stats: Mapping[str, ContainerStats] = field(repr=False)


class UsageMeter:
    """Measures pod CPU and memory usage; ``read`` may be called concurrently."""

    def __init__(
        self, runtime: ContainerRuntime, pods: Mapping[str, PodEntry], clock: Clock
    ) -> None:
        self._runtime = runtime
        self._pods = pods
        self._clock = clock
        self._samples: list[_Sample] = []

    async def read(self) -> NodeUsage:
        """Return the usage of each running pod; this may take ``WINDOW_S_MIN`` seconds."""
        if not self._runtime.uses_files:
            return NodeUsage(self._clock.now(), tuple(self._simulated_usage()))
        since = self._since()
        await anyio.sleep(max(0.0, since.at + WINDOW_S_MIN - self._clock.now()))
        look = self._sample()
        if look.at - self._samples[-1].at >= WINDOW_S:
            self._samples.append(look)
        return NodeUsage(look.at, tuple(self._measured(since, look)))

    def memory(self) -> dict[str, int]:
        """Return each running pod's memory usage in bytes, by UID, without waiting.

        On a simulated node the result is empty unless a pod has a memory annotation: otherwise pods
        use only their requests, which fit the node.
        """
        if self._runtime.uses_files:
            return {
                uid: sum(each.memory_bytes for each in its.values())
                for uid, its in self.stats().items()
            }
        if not any(_MEMORY_ANNOTATION in bytes(entry.record.blob) for entry in self._pods.values()):
            return {}
        return {
            pod.pod_uid: sum(each.memory_bytes for each in pod.containers)
            for pod in self._simulated_usage()
        }

    def stats(self) -> dict[str, dict[str, ContainerStats]]:
        """Return the current usage of real running containers, by pod UID and container name."""
        stats = self._sample().stats if self._pods else {}
        return {
            uid: {run.name: stats[run.id] for run in self._running(uid) if run.id in stats}
            for uid in self._pods
        }

    def _since(self) -> _Sample:
        """Return the CPU baseline: the newest sample ``WINDOW_S`` old, else the oldest one."""
        now = self._clock.now()
        self._samples = [each for each in self._samples if now - each.at <= WINDOW_S_MAX]
        if not self._samples:
            self._samples.append(self._sample())
        old = [each for each in self._samples if now - each.at >= WINDOW_S]
        return old[-1] if old else self._samples[0]

    def _sample(self) -> _Sample:
        ids = [run.id for uid in self._pods for run in self._running(uid)]
        return _Sample(self._clock.now(), self._runtime.stats(ids))

    def _running(self, uid: str) -> Iterator[ContainerStatus]:
        for run in self._runtime.containers(uid):
            if run.state is ContainerState.RUNNING:
                yield run

    def _measured(self, since: _Sample, look: _Sample) -> Iterator[PodUsage]:
        for uid in self._pods:
            found, window_s = [], look.at - since.at
            for run in self._running(uid):
                stats = look.stats.get(run.id)
                if stats is None:
                    continue
                before = since.stats.get(run.id, ContainerStats()).cpu_s
                # A container that started after the baseline is averaged over its own run time.
                own_s = window_s if run.id in since.stats else look.at - run.started_at
                window_s = min(window_s, own_s)
                rate = max(stats.cpu_s - before, 0.0) / max(own_s, WINDOW_S_MIN)
                found.append(ContainerUsage(run.name, rate, stats.memory_bytes))
            if found:
                yield PodUsage(uid, max(window_s, 0.0), tuple(found))

    def _simulated_usage(self) -> Iterator[PodUsage]:
        for uid, entry in self._pods.items():
            running = [run.name for run in self._running(uid)]
            if running:
                origin, usage = simulated_usage(entry.object())
                found = tuple(ContainerUsage(name, *usage[name]) for name in running)
                yield PodUsage(uid, WINDOW_S, found, origin)
