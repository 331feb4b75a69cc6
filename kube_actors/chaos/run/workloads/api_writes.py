"""Measures the availability and the latency of the Kubernetes API during a run."""

from collections.abc import Collection
from contextlib import suppress
from typing import Final

import anyio
from attrs import evolve

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.chaos.plan import REQUEST_S
from kube_actors.chaos.record import Record, RequestsFail
from kube_actors.chaos.run.health import Unhealthy
from kube_actors.chaos.run.run_state import RunState
from kube_actors.chaos.run.workloads.workload import Workload
from kube_actors.faults import Schedule

_NAME: Final = "API"
_PERIOD_S: Final = 1.0
_CANARY: Final = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "chaos-run"}}


class ApiWrites(Workload):
    """Writes to the API every 10 s, and every second after a fault of a control-plane node."""

    def __init__(self, run: RunState) -> None:
        self._run = run
        self._timings: list[tuple[float, float, bool]] = []

    async def begin(self, schedule: Schedule) -> None:
        """Start writing."""
        self._run.start_task(self._write)

    async def _write(self) -> None:
        run, first_s = self._run, anyio.current_time()
        while True:
            began_s, succeeded = run.now_s, False
            canary = {**_CANARY, "data": {"time": f"{began_s:.3f}"}}
            with anyio.move_on_after(REQUEST_S), suppress(StatusError, ActorError):
                await run.installation.cluster.client.apply(canary, namespace="kube-system")
                succeeded = True
            self._timings.append((began_s, run.now_s - began_s, succeeded))
            for _ in range(10 if succeeded else 1):
                # On skipped time, stay in step with the load, so that one jump serves both.
                late_s = (anyio.current_time() - first_s) % _PERIOD_S * run.plan.skip_idle
                await anyio.sleep(_PERIOD_S - late_s)
                if not all(found.handle.spares_masters for found in run.log.injections.values()):
                    break

    def failure(self, lost: Collection[str]) -> Unhealthy | None:
        """Report the API if the latest write failed."""
        has_failed = self._timings and not self._timings[-1][2]
        return Unhealthy(RequestsFail(), _NAME) if has_failed else None

    def add_to(self, record: Record) -> Record:
        """Add the time, latency and outcome of each write, unless the run never began."""
        if self._run.phase == "start":
            return record
        return evolve(record, requests={**record.requests, _NAME: self._timings})
