"""Records pod states, API latency and drain delays over time, while a run injects faults."""

from contextlib import suppress
from typing import Final, TypeVar

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.campaign.runner import ClusterRun
from kube_actors.chaos.plan import (
    REQUEST_S,
    WORKLOAD_PLURALS,
    Application,
    Objects,
    PodState,
    pods_by_workload,
    replica_counts,
    state_of,
)
from kube_actors.chaos.record import Holdup, Record
from kube_actors.faults import Drain

T = TypeVar("T")

_PERIOD_S: Final = 1.0
_CANARY: Final = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "chaos-run"}}


class Timelines:
    """Collects a run's pod states, API latency and drain delays over time.

    Its attributes are named like the corresponding fields of ``Record``.
    """

    def __init__(self) -> None:
        self.ready: dict[str, list[tuple[float, int]]] = {}
        self.pods: dict[str, list[tuple[float, tuple[PodState, ...]]]] = {}
        self.requests: dict[str, list[tuple[float, float, bool]]] = {}
        self.holdups: dict[str, Holdup] = {}

    def changed(self, now_s: float, plurals: set[str], objects: Objects, app: Application) -> None:
        """Record the ready counts and pod states after the resources ``plurals`` have changed."""
        if not plurals.isdisjoint(WORKLOAD_PLURALS):
            for name, (ready, _) in replica_counts(objects).items():
                _append(self.ready.setdefault(name, []), now_s, ready)
        if "pods" in plurals:
            pods = pods_by_workload(objects)
            for name in app.workloads:
                states = tuple(map(state_of, pods.get(name, ())))
                _append(self.pods.setdefault(name, []), now_s, states)

    async def time_api(self, run: ClusterRun[Record], *, skip_idle: bool) -> None:
        """Measure the latency of a write to the Kubernetes API every 10 s.

        After a fault of a control-plane node, measure it every second.
        """
        series = self.requests["API"] = []
        first_s = anyio.current_time()
        while True:
            began_s, succeeded = run.now_s, False
            canary = {**_CANARY, "data": {"time": f"{began_s:.3f}"}}
            with anyio.move_on_after(REQUEST_S), suppress(StatusError, ActorError):
                await run.cluster.client.apply(canary, namespace="kube-system")
                succeeded = True
            series.append((began_s, run.now_s - began_s, succeeded))
            for _ in range(10 if succeeded else 1):
                # On skipped time, stay in step with the load, so that one jump serves both.
                late_s = (anyio.current_time() - first_s) % _PERIOD_S * skip_idle
                await anyio.sleep(_PERIOD_S - late_s)
                if not all(found.handle.spares_masters for found in run.injections.values()):
                    break

    async def watch_drains(self, run: ClusterRun[Record]) -> None:
        """Note how long each workload holds up a drain, and why."""
        while True:
            await anyio.sleep(_PERIOD_S)
            for injection in run.injections.values():
                handle, waited_s = injection.handle, run.now_s - injection.begin_s
                if not (handle.active and isinstance(handle.fault, Drain)):
                    continue
                for name, changes in self.pods.items():
                    pods = (pod.name for pod in changes[-1][1])
                    waits = [handle.pending[pod] for pod in pods if pod in handle.pending]
                    known = self.holdups.get(name, Holdup("", 0.0, ""))
                    if waits and waited_s > known.duration_s:
                        self.holdups[name] = Holdup(str(handle.fault), waited_s, max(waits))
                    elif not waits and known.drain in ("", str(handle.fault)):
                        self.holdups[name] = known._replace(refusal="")


def _append(series: list[tuple[float, T]], now_s: float, value: T) -> None:
    if not series or series[-1][1] != value:
        series.append((now_s, value))
