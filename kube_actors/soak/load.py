"""A steady load on every Service, balanced over endpoints that lag as a kube-proxy's do."""

import math
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from random import Random
from typing import Final

import anyio
from anyio.abc import TaskGroup
from attrs import Factory, define, evolve

from kube_actors.api import Object
from kube_actors.proxy import draw_lag_s
from kube_actors.soak.application import (
    READY,
    Application,
    Objects,
    name_of,
    pods_by_workload,
    state_of,
)
from kube_actors.soak.dialer import REQUEST_S, SCRIPTED, Backend, Dialer, Talk
from kube_actors.soak.plan import Probe
from kube_actors.soak.traffic import (
    NO_ENDPOINT,
    NODE_DOWN,
    NOT_LISTENING,
    TIMED_OUT,
    Failure,
    Traffic,
)

_RECHECK_S: Final = 1.0
"""How often a steady load looks for changes that the API has not reported."""


@define
class _Target:
    """A Service's port or, without ``service``, a workload that must have a working pod."""

    workloads: tuple[str, ...]
    service: str = ""
    port_name: str | None = None
    cluster_ip: str = ""
    probe: Probe | None = None
    write: Callable[[], Awaitable[str]] | None = None
    turn: int = 0
    backends: tuple[Backend, ...] = ()
    endpoints: int = 0
    updates: deque[tuple[float, tuple[Backend, ...]]] = Factory(deque)
    failed: dict[int, Failure] = Factory(dict)
    requests: list[tuple[float, float, bool]] = Factory(list)


def require_port(probe: Probe, service: Object, origin: str = "probe") -> None:
    """Raise ValueError unless a probe can be sent to the Service."""
    ports = [port["port"] for port in service["spec"].get("ports", ())]
    if service["spec"].get("clusterIP", "None") == "None" or probe.port not in ports:
        raise ValueError(f"{origin} {probe}: the Service has no cluster IP, or not that port")


class Load:
    """Sends ``rate`` requests a second to each target, without waiting for earlier ones."""

    def __init__(self, dialer: Dialer, rate: float, lag_s: float, random: Random) -> None:
        self._dialer, self._rate, self._lag_s, self._random = dialer, rate, lag_s, random
        self._targets: dict[str, _Target] = {}
        self._routes: dict[Probe, _Target] = {}
        self._pods: dict[str, Object] = {}
        self._sent, self._changed_s, self._idle = 0, 0.0, anyio.CancelScope()
        self._is_stopped = False

    def route(self, probe: Probe, app: Application, objects: Objects) -> None:
        """Follow a Service's endpoints for ``send``. Raises ValueError if its pods are scripted."""
        self.pods_changed(objects)
        name = probe.service_name
        target = self._routes[probe] = self._target(name, probe, app, objects)
        if any(backend.kind == SCRIPTED for backend in target.backends):
            raise ValueError(
                f"--requests: the pods of {name} are scripted, so they keep no data: "
                "name their program in --images"
            )

    def add_writes(self, probe: Probe, write: Callable[[], Awaitable[str]]) -> None:
        """Before ``aim``, make ``write`` the load of a routed Service. It returns why it failed."""
        self._routes[probe].write = write
        self._targets[f"service/{probe} (writes)"] = self._routes[probe]

    async def send(self, probe: Probe, talk: Talk, timeout_s: float) -> str:
        """Connect to the next endpoint of a routed Service, and return why ``talk`` failed."""
        target, backend = self._routes[probe], None
        if not self._dialer.has_real_proxy:
            _catch_up(target, anyio.current_time())
            if not target.backends:
                return NO_ENDPOINT
            target.turn += 1
            backend = target.backends[target.turn % len(target.backends)]
        return await self._dialer.send(backend, probe, target.cluster_ip, talk, timeout_s)

    def _target(
        self, name: str, probe: Probe | None, app: Application, objects: Objects
    ) -> _Target:
        spec = next(found["spec"] for found in objects["services"] if name_of(found) == name)
        ports = (
            port.get("name", "")
            for port in spec.get("ports", ())
            if port["protocol"] == "TCP" and (probe is None or port["port"] == probe.port)
        )
        ip = spec.get("clusterIP", "")
        target = _Target(app.services.get(name, ()), name, next(ports, None), ip, probe)
        target.backends = self._endpoints(target, _slices(objects))
        target.endpoints = len({backend.pod for backend in target.backends})
        return target

    async def aim(self, app: Application, probes: Sequence[Probe], objects: Objects) -> list[str]:
        """Choose the targets. Returns a warning for each Service that is down before any fault."""
        probed = [(probe.service_name, probe) for probe in probes]
        loaded = {*dict(probed), *(target.service for target in self._targets.values())}
        plain = [(name, None) for name in app.services if name not in loaded]
        self.pods_changed(objects)
        warnings = []
        for name, probe in (*probed, *plain):
            target = self._target(name, probe, app, objects)
            if not probe and (reason := await self._first_failure(target)):
                warnings.append(f"{name} is not measured: before any fault, requests {reason}")
            else:
                self._targets[f"service/{probe}" if probe else name] = target
        served = {name for target in self._targets.values() for name in target.workloads}
        for name, workload in app.workloads.items():
            if name not in served and workload.template["spec"]["restartPolicy"] == "Always":
                self._targets[name] = _Target((name,))
        self.pods_changed(objects)
        return warnings

    async def _first_failure(self, target: _Target) -> str:
        reason = NO_ENDPOINT
        for backend in target.backends:
            if not self._dialer.sends_packets(backend, None):
                reason = reason and self._dialer.decide(backend)[0]
            elif reason:
                reason = await self._dialer.send(backend, None, "")
        return reason

    def pods_changed(self, objects: Objects) -> None:
        """Follow the pods. A deleted one is remembered, since it may still be an endpoint."""
        self.wake()
        self._pods |= {pod["metadata"]["uid"]: pod for pod in objects.get("pods", ())}
        grouped = pods_by_workload(objects)
        for name, target in self._targets.items():
            if not target.service:
                ready = (pod for pod in grouped.get(name, ()) if state_of(pod).state == READY)
                target.backends = tuple(self._dialer.backend(pod, 0) for pod in ready)

    def endpoints_changed(self, objects: Objects) -> None:
        """Take over each Service's new endpoints after a lag."""
        self.wake()
        slices = _slices(objects)
        reads = (target for target in self._routes.values() if not target.write)
        for target in (*self._targets.values(), *reads):
            latest = target.updates[-1][1] if target.updates else target.backends
            if target.service and (backends := self._endpoints(target, slices)) != latest:
                due_s = anyio.current_time() + draw_lag_s(self._random, self._lag_s)
                target.updates.append((due_s, backends))

    def _endpoints(self, target: _Target, slices: Objects) -> tuple[Backend, ...]:
        """Return the ready endpoints or, as kube-proxy does, else those that are still serving."""
        found: dict[str, set[Backend]] = {"ready": set(), "serving": set()}
        for part in slices.get(target.service, ()):
            ports = {port.get("name", ""): port.get("port") for port in part.get("ports") or ()}
            port = 0 if target.port_name is None else ports.get(target.port_name)
            for endpoint in part.get("endpoints") or ():
                pod = self._pods.get(endpoint.get("targetRef", {}).get("uid"))
                for condition, backends in found.items():
                    if pod and port is not None and endpoint["conditions"].get(condition):
                        backends.add(self._dialer.backend(pod, port))
        return tuple(sorted(found["ready"] or found["serving"]))

    def wake(self, *_: object) -> None:
        """Note a change of faults, pods or endpoints, after which requests may fare differently."""
        self._changed_s = anyio.current_time()
        self._idle.cancel()

    async def run(self, tasks: TaskGroup) -> None:
        """Send requests until ``stop``."""
        began_s = anyio.current_time()
        while True:
            await anyio.sleep_until(now_s := began_s + self._sent / self._rate)
            if self._is_stopped:
                return
            for target in self._targets.values():
                _catch_up(target, now_s)
                self._request(target, self._sent, tasks)
            self._sent += 1
            if (
                now_s > self._changed_s + self._lag_s
                and (outcomes := self._steady_outcomes()) is not None
            ):
                await self._fast_forward(began_s, outcomes)

    def stop(self) -> None:
        """Begin no further request."""
        self._is_stopped = True

    def _steady_outcomes(self) -> list[tuple[_Target, list[str]]] | None:
        """Return the failure, or "", of each endpoint; None if chance or a program decides it."""
        targets, dialer = self._targets.values(), self._dialer
        kinds = {backend.kind for target in targets for backend in target.backends}
        if self._routes or dialer.has_real_proxy or dialer.has_link_faults or kinds - {SCRIPTED}:
            return None
        outcomes = [(target, self._outcomes(target)) for target in targets]
        return None if any(NOT_LISTENING in reasons for _, reasons in outcomes) else outcomes

    def _outcomes(self, target: _Target) -> list[str]:
        reasons = [self._dialer.decide(backend)[0] for backend in target.backends]
        return reasons if reasons and target.service else [NO_ENDPOINT if all(reasons) else ""]

    async def _fast_forward(
        self, began_s: float, outcomes: list[tuple[_Target, list[str]]]
    ) -> None:
        """Sleep until something changes, and count the requests of that time."""
        try:
            with anyio.CancelScope() as self._idle:
                await anyio.sleep(_RECHECK_S)
        finally:
            numbers = range(self._sent, math.ceil((anyio.current_time() - began_s) * self._rate))
            self._sent += len(numbers)
            for target, reasons in outcomes:
                for number in numbers if target.probe or any(reasons) else ():
                    reason = reasons[number % len(reasons)]
                    self._record(
                        target, number, reason, REQUEST_S * (reason in (NODE_DOWN, TIMED_OUT))
                    )

    def _request(self, target: _Target, number: int, tasks: TaskGroup) -> None:
        backends, dialer = target.backends, self._dialer
        if target.write:
            tasks.start_soon(self._write, target, number, target.write)
        elif target.probe and dialer.has_real_proxy:
            tasks.start_soon(self._send, target, number, None)
        elif not (backends and target.service):
            self._record(target, number, self._outcomes(target)[0], 0.0)
        elif dialer.sends_packets(backend := backends[number % len(backends)], target.probe):
            tasks.start_soon(self._send, target, number, backend)
        else:
            self._record(target, number, *dialer.decide(backend))

    async def _send(self, target: _Target, number: int, backend: Backend | None) -> None:
        began_s = anyio.current_time()
        reason = await self._dialer.send(backend, target.probe, target.cluster_ip)
        self._record(target, number, reason, anyio.current_time() - began_s)

    async def _write(
        self, target: _Target, number: int, write: Callable[[], Awaitable[str]]
    ) -> None:
        began_s = anyio.current_time()
        reason = await write()
        latency_s = anyio.current_time() - began_s
        self._record(target, number, TIMED_OUT if latency_s > REQUEST_S else reason, latency_s)

    def _record(self, target: _Target, number: int, reason: str, latency_s: float) -> None:
        if reason:
            target.failed[number] = Failure(reason, len(target.backends) if target.service else 0)
        if target.probe:
            target.requests.append((number / self._rate, latency_s, not reason))

    def failing_probe(self) -> str:
        """Return the name of a probe that has failed among its last second of requests, or ""."""
        recent = max(1, round(self._rate))
        for name, target in self._targets.items():
            if not all(succeeded for _, _, succeeded in target.requests[-recent:]):
                return name.removeprefix("service/")
        return ""

    def traffic(self) -> dict[str, Traffic]:
        """Return the figures of each target so far."""
        return {
            name: evolve(
                Traffic.of(target.workloads, self._sent, self._rate, target.failed),
                endpoints=target.endpoints,
            )
            for name, target in self._targets.items()
        }

    def probe_requests(self) -> dict[str, list[tuple[float, float, bool]]]:
        """Return each probe's requests, as (time, latency, succeeded)."""
        return {
            name.removeprefix("service/"): sorted(target.requests)
            for name, target in self._targets.items()
            if target.probe
        }


def _catch_up(target: _Target, now_s: float) -> None:
    while target.updates and target.updates[0][0] <= now_s:
        target.backends = target.updates.popleft()[1]


def _slices(objects: Objects) -> Objects:
    grouped: dict[str, list[Object]] = {}
    for found in objects.get("endpointslices", ()):
        metadata = found["metadata"]
        service = metadata.get("labels", {}).get("kubernetes.io/service-name")
        grouped.setdefault(f"service/{metadata['namespace']}/{service}", []).append(found)
    return grouped
