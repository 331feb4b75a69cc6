"""One soak run: apply the manifests, inject the faults, heal them, and wait for recovery."""

import logging
import re
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from random import Random
from typing import Any, Final

import anyio
from attrs import Factory, define, evolve, frozen

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.cluster import Cluster, PodNetworkName, RuntimeName, Timings
from kube_actors.faults import (
    Entry,
    Schedule,
    Topology,
    UnknownTarget,
    UnsupportedFault,
    generate,
)
from kube_actors.invariants import Violation
from kube_actors.network import connect_tcp
from kube_actors.operators import Check, check_failure, find_unknown_name
from kube_actors.simulation import minimize, run
from kube_actors.soak.pod_targets import on_nodes, require_pod_traffic
from kube_actors.soak.workloads import pod_selectors, replicas

_PERIOD_S: Final = 1.0
_REQUEST_S: Final = 2.0
_STABLE_S: Final = 10.0
_SHRINK_RUNS_MAX: Final = 20
_LOG_LINES_MAX: Final = 50
_CANARY: Final = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "chaos-run"}}


@frozen
class Probe:
    """An HTTP GET through a Service, which must respond with a status of 2xx or 3xx."""

    namespace: str
    service: str
    port: int
    path: str

    @classmethod
    def parse(cls, text: str) -> "Probe":
        """Parse ``[NAMESPACE/]SERVICE:PORT[/PATH]``. Raises ValueError."""
        found = re.fullmatch(r"(?:([a-z0-9-]+)/)?([a-z0-9-]+):([0-9]{1,5})(/[!-~]*)?", text)
        if found is None:
            raise ValueError(f"{text!r} is not a probe: write [NAMESPACE/]SERVICE:PORT[/PATH]")
        return cls(found[1] or "default", found[2], int(found[3]), found[4] or "/")

    def __str__(self) -> str:
        return f"{self.namespace}/{self.service}:{self.port}{self.path}"


@frozen
class Plan:
    """The configuration of a chaos test: manifests, checks, faults and cluster size.

    The fields are the arguments of ``kube-actors chaos run``. Without a ``schedule``, random faults
    are generated.
    """

    manifests: Sequence[Any]
    always: Sequence[Check] = ()
    expect: Sequence[Check] = ()
    schedule: Schedule | None = None
    faults: Sequence[str] = ()
    probes: Sequence[Probe] = ()
    masters: int = 3
    nodes: int = 3
    duration_s: float = 120.0
    recover_s: float = 600.0
    real_time: bool = False
    pod_network: PodNetworkName = "loopback"
    backend: str = "asyncio"


@define
class Result:
    """The outcome and timeline of one chaos test run.

    Times are seconds since the workloads were first ready.

    Attributes:
        injected: The begin, end and description of each fault.
        skipped: The faults that had no target when they were due, with the reason.
        ready: Each workload's ready replicas, as (time, count) at each change.
        requests: The API's and each probe's requests, as (time, latency, succeeded).
        log: The first errors that the cluster's components logged.
    """

    seed: int
    schedule: Schedule = Factory(Schedule)
    violation: Violation | None = None
    injected: list[tuple[float, float, str]] = Factory(list)
    skipped: list[str] = Factory(list)
    ready: dict[str, list[tuple[float, int]]] = Factory(dict)
    requests: dict[str, list[tuple[float, float, bool]]] = Factory(dict)
    end_s: float = 0.0
    log: list[str] = Factory(list)


class _Errors(logging.Handler):
    """A logging handler that collects errors for the report, instead of printing them.

    Injected faults are expected to make the cluster's components log errors.
    """

    def __init__(self) -> None:
        super().__init__(logging.ERROR)
        self.lines: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        line = record.getMessage()
        if len(self.lines) < _LOG_LINES_MAX and line not in self.lines:
            self.lines.append(line)


def run_once(plan: Plan, seed: int) -> Result:
    """Run a chaos test once in a new cluster, with the given random seed.

    Raises ValueError or StatusError if the plan is invalid.
    """
    for entry in plan.schedule.entries if plan.schedule else ():
        require_pod_traffic(entry.fault, carried=plan.pod_network == "namespaces")

    async def main() -> Result | Exception:
        runtime: RuntimeName = "process" if plan.real_time else "simulated"
        cluster = Cluster(
            plan.masters,
            plan.nodes,
            runtime=runtime,
            pod_network=plan.pod_network,
            timings=Timings(lazy_leases=not plan.real_time),
        )
        async with cluster:
            try:
                return await _Run(plan, seed, cluster).run()
            except Exception as error:  # Raised outside, where no task group wraps it.
                return error

    virtual = not plan.real_time
    logger, errors = logging.getLogger("kube_actors"), _Errors()
    logger.addHandler(errors)
    try:
        seeded = seed if virtual else None
        result = run(main, virtual_time=virtual, seed=seeded, backend=plan.backend)
    finally:
        logger.removeHandler(errors)
    if isinstance(result, Exception):
        raise result
    result.log = errors.lines
    return result


def run_seed(plan: Plan, seed: int, *, shrink: bool = True) -> Result:
    """Run a chaos test with one seed and, if it fails, minimize its fault schedule.

    Returns the smallest failing run that was found. A run in real time is not minimized.
    """
    result = run_once(plan, seed)
    if (found := result.violation) is None or plan.real_time or not shrink:
        return result

    def reproduce(entries: tuple[Entry, ...]) -> Result | None:
        try:
            again = run_once(evolve(plan, schedule=Schedule(entries)), seed)
        except ValueError:
            return None
        return again if again.violation and again.violation.invariant == found.invariant else None

    def shorter(entry: Entry) -> Entry | None:
        for_s = entry.for_s or 0
        return evolve(entry, for_s=round(for_s / 2, 2)) if for_s > 2 else None

    entries = result.schedule.entries
    return minimize(entries, result, reproduce, weaken=[shorter], runs_max=_SHRINK_RUNS_MAX).failure


class _Run:
    def __init__(self, plan: Plan, seed: int, cluster: Cluster) -> None:
        self._plan, self._cluster, self._result = plan, cluster, Result(seed)
        self._mirror = cluster.mirror()
        self._began_s = anyio.current_time()
        self._random = Random(f"{seed}/hosts")
        self._failing: dict[str, bool] = {}
        self._scope = anyio.CancelScope()

    @property
    def _now_s(self) -> float:
        return anyio.current_time() - self._began_s

    async def run(self) -> Result:
        plan, result = self._plan, self._result
        await self._cluster.client.apply(plan.manifests)
        requests = {"API": self._write} | {str(p): await self._http(p) for p in plan.probes}
        async with self._mirror.following() as self._scope, anyio.create_task_group() as tasks:
            await self._mirror.catch_up()
            if misspelt := find_unknown_name((*plan.always, *plan.expect), self._mirror.objects()):
                tasks.cancel_scope.cancel()
            await self._settle("start", plan.always)
            self._began_s = anyio.current_time()
            names = tuple(node.name for node in self._cluster.config.nodes)
            topology = Topology(plan.masters, names, pod_selectors(self._mirror.objects()))
            result.schedule = plan.schedule or generate(
                result.seed, topology, plan.duration_s, plan.faults
            )
            self._mirror.on_change = self._changed
            self._changed(set())
            for name, request in requests.items():
                tasks.start_soon(self._measure, name, request)
            await self._inject_all()
            await self._settle("recovery", plan.expect)
            tasks.cancel_scope.cancel()
        if misspelt:
            raise ValueError(misspelt)
        result.end_s = self._now_s
        result.injected = [(a, min(b, result.end_s), text) for a, b, text in result.injected]
        # A generated fault may find its target down; a written one must not be left out.
        if result.skipped and (plan.schedule or not result.injected) and not result.violation:
            raise ValueError(f"a fault could not be injected: {result.skipped[0]}")
        return result

    def _violate(self, invariant: str, text: str, obj: str = "") -> None:
        if self._result.violation is None:
            faults = self._cluster.faults.suspects()
            revision = self._mirror.revision
            self._result.violation = Violation(invariant, text, self._now_s, revision, obj, faults)
        self._scope.cancel()

    def _changed(self, plurals: set[str]) -> None:
        objects = self._mirror.objects()
        for name, (ready, _) in replicas(objects).items():
            series = self._result.ready.setdefault(name, [])
            if not series or series[-1][1] != ready:
                series.append((self._now_s, ready))
        if text := check_failure(self._plan.always, objects):
            self._violate("always", text)

    def _problem(self, checks: Sequence[Check]) -> tuple[str, str]:
        objects = self._mirror.objects()
        counts = replicas(objects)
        for name in {**self._result.ready, **counts}:
            ready, desired = counts.get(name, (0, 1))
            if ready < desired:
                return f"{ready} of {desired} replicas are ready", name
        for name in (name for name, failing in self._failing.items() if failing):
            return "requests fail", name
        return check_failure(checks, objects), ""

    async def _settle(self, invariant: str, checks: Sequence[Check]) -> None:
        """Wait until all has been well for ``_STABLE_S``: a status lags behind the last fault."""
        deadline_s, bad_s = self._now_s + self._plan.recover_s, self._now_s
        while self._now_s - bad_s < _STABLE_S:
            await anyio.sleep(_PERIOD_S)
            text, obj = self._problem(checks)
            bad_s = self._now_s if text else bad_s
            if text and bad_s >= deadline_s:
                self._violate(invariant, f"{text} after {self._plan.recover_s:g} s", obj)

    async def _inject_all(self) -> None:
        schedule = self._result.schedule
        endless = any(each.for_s is None and each.fault.spec.lasting for each in schedule.entries)
        end_s = schedule.end_s + (self._plan.duration_s if endless else _PERIOD_S)
        for entry in schedule.entries:
            await anyio.sleep_until(self._began_s + entry.at_s)
            try:
                fault = on_nodes(entry.fault, self._mirror.objects().get("pods", ()), self._random)
                handle = self._cluster.faults.inject(fault, entry.for_s)
            except (UnknownTarget, UnsupportedFault) as error:
                self._result.skipped.append(f"{entry}: {error}")
            else:
                self._result.injected.append((entry.at_s, min(entry.end_s, end_s), str(handle)))
        await anyio.sleep_until(self._began_s + end_s)
        self._cluster.faults.heal()

    async def _measure(self, name: str, request: Callable[[], Awaitable[bool]]) -> None:
        series = self._result.requests[name] = []
        while True:
            began_s, succeeded = self._now_s, False
            with anyio.move_on_after(_REQUEST_S):
                succeeded = await request()
            series.append((began_s, self._now_s - began_s, succeeded))
            self._failing[name] = not succeeded
            await anyio.sleep(_PERIOD_S)

    async def _write(self) -> bool:
        canary = {**_CANARY, "data": {"time": f"{self._now_s:.3f}"}}
        try:
            await self._cluster.client.apply(canary, namespace="kube-system")
        except (StatusError, ActorError):
            return False
        return True

    async def _http(self, probe: Probe) -> Callable[[], Awaitable[bool]]:
        spec = (await self._cluster.client.get("services", probe.service, probe.namespace))["spec"]
        address, ports = spec.get("clusterIP", "None"), spec.get("ports", ())
        if address == "None" or probe.port not in [each["port"] for each in ports]:
            raise ValueError(f"probe {probe}: the Service has no cluster IP, or not that port")
        return partial(_get, address, probe)


async def _get(address: str, probe: Probe) -> bool:
    request = f"GET {probe.path} HTTP/1.1\r\nHost: {probe.service}\r\nConnection: close\r\n\r\n"
    try:
        async with await connect_tcp(address, probe.port) as stream:
            await stream.send(request.encode())
            head = b""
            while len(head) < len(b"HTTP/1.1 200"):
                head += await stream.receive()
    except (OSError, anyio.BrokenResourceError, anyio.EndOfStream):
        return False
    return re.match(rb"HTTP/1\.[01] [23]", head) is not None
