"""A steady load on every Service, balanced over endpoints that lag as a kube-proxy's do."""

import math
from collections import Counter, deque
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from random import Random
from typing import Final

import anyio
from anyio.abc import TaskGroup
from attrs import Factory, define, evolve

from kube_actors.api import Object
from kube_actors.chaos.plan import (
    READY,
    REQUEST_S,
    Application,
    Objects,
    Page,
    Probe,
    Visit,
    is_node_local,
    main_port,
    name_of,
    pods_by_workload,
    public_host,
    public_paths,
    slices_by_service,
    state_of,
)
from kube_actors.chaos.record import (
    NO_ENDPOINT,
    NODE_DOWN,
    NOT_LISTENING,
    TIMED_OUT,
    WAITED,
    Failure,
    Silence,
    Traffic,
)
from kube_actors.chaos.run.dialer import SCRIPTED, Backend, Dialer, Talk
from kube_actors.chaos.run.disturbances import Disturbances
from kube_actors.chaos.run.node_balancer import NodeBalancer
from kube_actors.chaos.run.visits import Answer, Visitor
from kube_actors.cluster.faults import FaultHandle
from kube_actors.proxy import draw_lag_s

_RECHECK_S: Final = 1.0
"""How often a steady load looks for changes that the API has not reported."""
_SERVER_ERROR: Final = "got status 5"
_BAD_REQUEST: Final = 400
_OVERDUE: Final = 1.5
_PROMPT_S: Final = 0.2
_UNAVAILABLE: Final = 503


@define
class _Target:
    """A Service's port or, without ``service``, a workload that must have a working pod."""

    workloads: tuple[str, ...]
    service: str = ""
    port_name: str | None = None
    cluster_ip: str = ""
    probe: Probe | None = None
    write: Callable[[], Awaitable[str]] | None = None
    visit: Visit = Factory(Visit)
    is_partial: bool = False
    failed_s: float = -math.inf
    turn: int = 0
    declined: int = 0
    changes: Counter[str] = Factory(Counter)
    has_changed: dict[str, bool] = Factory(dict)
    """For each page that has given its usual response, whether its latest response differed."""
    lost_pages: dict[str, str] = Factory(dict)
    """The pages that no longer work, although they give no server error, and what they give."""
    errors_s: deque[float] = Factory(lambda: deque(maxlen=2))
    """The times of the last server errors that followed a success."""
    backends: tuple[Backend, ...] = ()
    endpoints: int = 0
    updates: deque[tuple[float, tuple[Backend, ...]]] = Factory(deque)
    balancer: NodeBalancer | None = None
    failed: dict[int, Failure] = Factory(dict)
    requests: list[tuple[float, float, bool]] = Factory(list)


def require_port(probe: Probe, service: Object, origin: str = "probe") -> None:
    """Raise ValueError unless a probe can be sent to the Service."""
    ports = [port["port"] for port in service["spec"].get("ports", ())]
    if service["spec"].get("type") == "ExternalName":
        raise ValueError(f"{origin} {probe}: an ExternalName Service leads out of the cluster")
    if probe.port not in ports:
        known = ", ".join(map(str, ports)) or "none"
        raise ValueError(f"{origin} {probe}: the Service does not have that port; it has {known}")


class Load:
    """Sends ``rate`` requests a second to each target, without waiting for earlier ones.

    Attributes:
        stalls: The begin and end of each period in which the machine did not let it run.
    """

    def __init__(self, dialer: Dialer, rate: float, lag_s: float, random: Random) -> None:
        self._dialer, self._rate, self._lag_s, self._random = dialer, rate, lag_s, random
        self._targets: dict[str, _Target] = {}
        self._routes: dict[Probe, _Target] = {}
        self._pods: dict[str, Object] = {}
        self._probe_visits: dict[Probe, Visit] = {}
        self._disturbances = Disturbances()
        self._began_s = 0.0
        self._counted = math.inf
        self._sent, self._changed_s, self._idle = 0, 0.0, anyio.CancelScope()
        self._is_stopped = False
        self.stalls: list[tuple[float, float]] = []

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

    def add_client(
        self, name: str, app: Application, objects: Objects, write: Callable[[], Awaitable[str]]
    ) -> None:
        """Before ``aim``, make ``write`` a further load of a Service or a workload."""
        self.pods_changed(objects)
        target = self._target(name, None, app, objects) if name in app.specs else _Target((name,))
        target.write = write
        self._targets[f"{name}:writes"] = target

    def replicas(self, probe: Probe) -> list[Backend]:
        """Return an endpoint of each ready pod of a routed Service; none if a proxy chooses."""
        target = self._routes[probe]
        _catch_up(target, anyio.current_time())
        backends = () if self._needs_proxy(target) else target.backends
        return list({backend.uid: backend for backend in backends if backend.uid}.values())

    async def send(
        self, probe: Probe, talk: Talk, timeout_s: float, backend: Backend | None = None
    ) -> str:
        """Connect to ``backend`` or a routed Service's next one, and return why ``talk`` failed."""
        target = self._routes[probe]
        if not (backend or self._needs_proxy(target)):
            _catch_up(target, anyio.current_time())
            if not target.backends:
                return NO_ENDPOINT
            target.turn += 1
            backend = target.backends[target.turn % len(target.backends)]
        return await self._dialer.send(backend or (target.cluster_ip, probe.port), talk, timeout_s)

    def _needs_proxy(self, target: _Target) -> bool:
        """Check whether only a real proxy knows the endpoints, since they are not pods."""
        is_headless = target.cluster_ip == "None"
        return self._dialer.has_real_proxy and not target.workloads and not is_headless

    def _target(
        self, name: str, probe: Probe | None, app: Application, objects: Objects
    ) -> _Target:
        spec = next(found["spec"] for found in objects["services"] if name_of(found) == name)
        ports = [each for each in spec.get("ports", ()) if not probe or each["port"] == probe.port]
        port = main_port(name, {"ports": ports}, objects)
        port_name, ip = port.get("name", "") if port else None, spec.get("clusterIP", "")
        target = _Target(app.services.get(name, ()), name, port_name, ip, probe)
        target.backends = self._endpoints(target, slices_by_service(objects))
        target.endpoints = len({backend.pod for backend in target.backends})
        if is_node_local(spec):
            target.balancer = NodeBalancer(target.backends, self._dialer.is_up)
        return target

    async def try_out(
        self, name: str, probe: Probe | None, app: Application, objects: Objects, *, is_warm: bool
    ) -> Silence | None:
        """Send a request to each endpoint of a Service. Returns None if all of them answer.

        A probe keeps the form in which it succeeded. ``is_warm`` allows its simpler forms.
        """
        self._remember(objects)
        target, dialer = self._target(name, probe, app, objects), self._dialer
        pods: dict[Backend | None, Object | None] = {}
        reasons = []
        if probe and self._needs_proxy(target):
            pods[None] = None
        for backend in () if pods else target.backends:
            if not dialer.sends_packets(backend, probe):
                reasons.append(dialer.decide(backend)[0])
            elif probe:
                pods[backend] = self._pods[backend.uid]
            else:
                reasons.append(await dialer.send(backend))
        if probe and pods:
            visitor, host = self._visitor(target), public_host(name, objects)
            visit, of_programs = await visitor.try_probe(probe, pods, host, is_warm=is_warm)
            self._probe_visits[probe] = visit
            reasons += of_programs
        if reasons and not any(reasons):
            return None
        is_scripted = {backend.kind for backend in target.backends} == {SCRIPTED}
        reason = next(filter(None, reasons), NO_ENDPOINT)
        return Silence(reason, reasons.count(""), len(reasons), is_scripted)

    async def explore(
        self, name: str, app: Application, objects: Objects, patience_s: float
    ) -> Visit | None:
        """Find out what a Service's pods answer. Returns None if they run no program."""
        self._remember(objects)
        backends = self._target(name, None, app, objects).backends
        pods = {each: self._pods[each.uid] for each in backends if each.kind != SCRIPTED}
        if not pods:
            return None
        visitor = Visitor(self._dialer, name)
        host, paths = public_host(name, objects), public_paths(name, objects)
        return await visitor.explore(pods, host, paths, patience_s)

    def _visitor(self, target: _Target) -> Visitor:
        address = (target.cluster_ip, target.probe.port) if target.probe else None
        return Visitor(self._dialer, target.service, address)

    def aim(
        self,
        app: Application,
        probes: Sequence[Probe],
        objects: Objects,
        *,
        left_out: Collection[str],
        partial: Collection[str],
        visits: Mapping[str, Visit],
    ) -> None:
        """Choose the targets. Some endpoints of the ``partial`` Services never answered."""
        probed = [(probe.service_name, probe) for probe in probes]
        loaded = {*dict(probed), *(each.service for each in self._targets.values() if each.probe)}
        plain = [(name, None) for name in app.services if name not in {*loaded, *left_out}]
        self.pods_changed(objects)
        for name, probe in (*probed, *plain):
            target = self._target(name, probe, app, objects)
            target.is_partial = name in partial
            if probe:
                default = Visit((Page(probe.path, must_succeed=True),))
                target.visit = self._probe_visits.get(probe, default)
            else:
                target.visit = visits.get(name, target.visit)
            self._targets[f"service/{probe}" if probe else name] = target
        served = {name for target in self._targets.values() for name in target.workloads}
        for name, workload in app.workloads.items():
            is_server = workload.template["spec"]["restartPolicy"] == "Always"
            if is_server and name not in served and name not in left_out:
                self._targets[name] = _Target((name,))
        self.pods_changed(objects)

    @property
    def has_targets(self) -> bool:
        """True once it has been given something to send to."""
        return bool(self._targets)

    def _remember(self, objects: Objects) -> None:
        self._pods |= {pod["metadata"]["uid"]: pod for pod in objects.get("pods", ())}

    def pods_changed(self, objects: Objects) -> None:
        """Follow the pods. A deleted one is remembered, since it may still be an endpoint."""
        self.wake()
        self._remember(objects)
        grouped = pods_by_workload(objects)
        self._disturbances.pods_changed(grouped)
        for name, target in self._targets.items():
            if not target.service:
                ready = (pod for pod in grouped.get(name, ()) if state_of(pod).state == READY)
                target.backends = tuple(self._dialer.backend(pod, 0) for pod in ready)

    def endpoints_changed(self, objects: Objects) -> None:
        """Take over each Service's new endpoints after a lag."""
        self.wake()
        slices = slices_by_service(objects)
        reads = (target for target in self._routes.values() if not target.write)
        for target in (*self._targets.values(), *reads):
            if target.balancer:
                due_s = anyio.current_time() + draw_lag_s(self._random, self._lag_s)
                target.balancer.update(due_s, *self._by_condition(target, slices))
                continue
            latest = target.updates[-1][1] if target.updates else target.backends
            if target.service and (backends := self._endpoints(target, slices)) != latest:
                due_s = anyio.current_time() + draw_lag_s(self._random, self._lag_s)
                target.updates.append((due_s, backends))

    def _endpoints(self, target: _Target, slices: Objects) -> tuple[Backend, ...]:
        """Return the ready endpoints or, as kube-proxy does, else those that are still serving."""
        ready, serving = self._by_condition(target, slices)
        return tuple(sorted(ready or serving))

    def _by_condition(self, target: _Target, slices: Objects) -> tuple[set[Backend], set[Backend]]:
        found: dict[str, set[Backend]] = {"ready": set(), "serving": set()}
        for part in slices.get(target.service, ()):
            ports = {port.get("name", ""): port.get("port") for port in part.get("ports") or ()}
            port = 0 if target.port_name is None else ports.get(target.port_name)
            for endpoint in part.get("endpoints") or ():
                pod = self._pods.get(endpoint.get("targetRef", {}).get("uid"))
                for condition, backends in found.items():
                    if pod and port is not None and endpoint["conditions"].get(condition):
                        backends.add(self._dialer.backend(pod, port))
        return found["ready"], found["serving"]

    def fault_changed(self, handle: FaultHandle) -> None:
        """Note a fault that has begun or ended."""
        self._disturbances.fault_changed(handle)
        self.wake()

    def wake(self) -> None:
        """Note a change of faults, pods or endpoints, after which requests may fare differently."""
        self._changed_s = anyio.current_time()
        self._idle.cancel()

    async def run(self, tasks: TaskGroup) -> None:
        """Send requests until ``stop``."""
        began_s = self._began_s = anyio.current_time()
        while True:
            await anyio.sleep_until(now_s := began_s + self._sent / self._rate)
            if self._is_stopped:
                return
            late = now_s - began_s, anyio.current_time() - began_s
            if late[1] - max(late[0], self.stalls[-1][1] if self.stalls else 0) > REQUEST_S:
                self.stalls.append(late)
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

    def close_count(self) -> None:
        """Count further requests only up to the last failure, so that they dilute no error rate."""
        # A steady load adds to ``_sent`` only when it wakes up, so the clock gives the number.
        self._counted = math.ceil((anyio.current_time() - self._began_s) * self._rate) + 1

    def reset(self) -> None:
        """Forget the requests so far, before another ``run``."""
        self._sent, self._is_stopped, self.stalls = 0, False, []
        self._disturbances, self._counted = Disturbances(), math.inf
        for target in self._targets.values():
            target.failed, target.requests, target.failed_s = {}, [], -math.inf
            target.declined, target.changes = 0, Counter()
            target.errors_s.clear()

    def has_outage(self) -> bool:
        """Check whether the latest requests to all endpoints of some target have failed."""
        begun = self._sent - math.ceil(REQUEST_S * self._rate) - 1
        return any(
            all(begun - age in target.failed for age in range(max(len(target.backends), 1)))
            for target in self._targets.values()
        )

    def _steady_outcomes(self) -> list[tuple[_Target, list[str]]] | None:
        """Return the failure, or "", of each endpoint; None if chance or a program decides it."""
        targets, dialer = self._targets.values(), self._dialer
        kinds = {backend.kind for target in targets for backend in target.backends}
        if self._routes or dialer.has_real_proxy or dialer.has_link_faults or kinds - {SCRIPTED}:
            return None
        if any(target.balancer and not target.balancer.is_settled for target in targets):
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
                endpoints = 1 if all(reasons) else len(reasons)
                for number in numbers if target.probe or any(reasons) else ():
                    reason = reasons[number % len(reasons)]
                    latency_s = REQUEST_S * (reason in (NODE_DOWN, TIMED_OUT))
                    self._record(target, number, Failure(reason, endpoints), latency_s)

    def _request(self, target: _Target, number: int, tasks: TaskGroup) -> None:
        backends, dialer = target.backends, self._dialer
        if target.write or (target.probe and self._needs_proxy(target)):
            tasks.start_soon(self._send, target, number, None)
        elif not (backends and target.service):
            self._record(target, number, Failure(self._outcomes(target)[0], 0), 0.0)
        elif dialer.sends_packets(backend := backends[number % len(backends)], target.probe):
            tasks.start_soon(self._send, target, number, backend)
        else:
            reason, latency_s = dialer.decide(backend)
            failure = Failure(reason, self._to_try(target) if reason else 0)
            self._record(target, number, failure, latency_s)

    def _to_try(self, target: _Target) -> int:
        """Return how many requests in a row must fail to show an outage."""
        return 1 if all(map(self._dialer.is_down, target.backends)) else len(target.backends)

    async def _send(self, target: _Target, number: int, backend: Backend | None) -> None:
        if self._is_stopped:  # The final reads may have begun.
            return
        began_s, endpoints = anyio.current_time(), self._to_try(target)
        suspects = [backend] if backend else target.backends
        is_foreseen = any(map(self._dialer.is_down, suspects))
        if target.write:
            reason = await target.write()
        elif backend and not target.visit.pages:
            reason = await self._dialer.send(backend)
        else:
            reason = await self._visit(target, backend)
        latency_s = anyio.current_time() - began_s
        if target.write and latency_s > REQUEST_S:
            reason = TIMED_OUT
        if not reason and is_foreseen and endpoints == 1 and latency_s > _PROMPT_S:
            reason = WAITED
        self._record(target, number, Failure(reason, endpoints, is_foreseen), latency_s)

    async def _visit(self, target: _Target, backend: Backend | None) -> str:
        async def is_harmless(page: Page, answer: Answer) -> bool:
            assert backend is not None
            is_declined = await self._is_declined(target, backend, page, answer)
            if is_declined:
                declined.append(page)
            return is_declined

        def compare(page: Page, answer: Answer) -> None:
            change = page.change(answer.status, answer.path)
            # A page that never gives its first response again may put a token into its path.
            if not change or page.path in target.has_changed or answer.status >= _BAD_REQUEST:
                target.has_changed[page.path] = bool(change)
                changes.append(change)
                target.lost_pages.pop(page.path, None)
                if page.is_lost(answer.status, answer.path):
                    target.lost_pages[page.path] = change

        declined: list[Page] = []
        changes: list[str] = []
        reason = await self._visitor(target).visit(backend, target.visit, is_harmless, compare)
        if change := next(filter(None, changes), ""):
            target.changes[change] += 1
        if declined and not reason:
            target.declined += 1
        return reason

    async def _is_declined(
        self, target: _Target, backend: Backend, page: Page, answer: Answer
    ) -> bool:
        """Check whether the failed page of a probe only says "send the requests elsewhere".

        If Kubernetes then finds no other pod, the load sees that. But a readiness page that fails
        on every pod after a disturbance shows that the site is down, even if ``/`` is static.
        """
        disturbances = self._disturbances
        is_deleted = "deletionTimestamp" in self._pods.get(backend.uid, {}).get("metadata", ())
        if is_deleted or disturbances.is_shutting_down(backend.node):
            return True
        if not page.is_readiness or answer.status != _UNAVAILABLE:
            return False
        if not disturbances.may_lack_dependency(target.workloads):
            return True
        visitor = self._visitor(target)
        for other in target.backends:
            if other == backend or self._dialer.is_down(other):
                continue
            if not (await visitor.get(other, page, target.visit.uses_tls)).reason:
                return True
        return False

    def _record(self, target: _Target, number: int, outcome: Failure, latency_s: float) -> None:
        """Note how a request ended. One that succeeded has no reason."""
        if outcome.reason:
            target.failed[number] = outcome
            if outcome.reason.startswith(_SERVER_ERROR) and number - 1 not in target.failed:
                target.errors_s.append(anyio.current_time())
            tried = range(number - outcome.endpoints + 1, number)
            if not target.is_partial or all(earlier in target.failed for earlier in tried):
                target.failed_s = anyio.current_time()
        if target.probe or target.write:
            target.requests.append((number / self._rate, latency_s, outcome.reason in ("", WAITED)))

    def _is_failing(self, target: _Target) -> bool:
        """Check for a failure in the last second, or in the last round of the endpoints.

        Server errors that recur while nothing changes, as from one dead connection in a pool, are
        over only once the next error is overdue.
        """
        round_s = max(_RECHECK_S, len(target.backends) / self._rate) + 1 / self._rate
        if len(target.errors_s) == 2 and target.errors_s[0] > self._changed_s:
            round_s += _OVERDUE * (target.errors_s[1] - target.errors_s[0])
        return anyio.current_time() - target.failed_s < round_s

    def failing(self, lost: Collection[str]) -> tuple[str, str] | None:
        """Return the latest failure and the name of a target that has not recovered, if any.

        Only a probe must recover if it needs one of the ``lost`` workloads.
        """
        for name, target in self._targets.items():
            is_excused = not target.probe and any(each in lost for each in target.workloads)
            reason = next(iter(target.lost_pages.values()), "")
            if self._is_failing(target):
                reason = next(reversed(target.failed.values())).reason
            if reason and not is_excused:
                return reason, name.removeprefix("service/") if target.probe else name
        return None

    def traffic(self) -> dict[str, Traffic]:
        """Return the figures of each target so far; none before the first request."""
        return {
            name: evolve(
                Traffic.of(target.workloads, self._count(target), self._rate, target.failed),
                endpoints=target.endpoints,
                is_cut_short=self._is_failing(target),
                declined=target.declined,
                changes=Counter(target.changes),
                stays_changed=any(target.has_changed.values()),
            )
            for name, target in self._targets.items()
            if self._sent
        }

    def _count(self, target: _Target) -> int:
        return int(min(self._sent, max(self._counted, max(target.failed, default=0) + 1)))

    def probe_requests(self) -> dict[str, list[tuple[float, float, bool]]]:
        """Return each probe's requests, as (time, latency, succeeded)."""
        return {
            name.removeprefix("service/"): sorted(target.requests)
            for name, target in self._targets.items()
            if target.probe or target.write
        }


def _catch_up(target: _Target, now_s: float) -> None:
    if target.balancer:
        target.backends = target.balancer.backends(now_s)
    while target.updates and target.updates[0][0] <= now_s:
        target.backends = target.updates.popleft()[1]
