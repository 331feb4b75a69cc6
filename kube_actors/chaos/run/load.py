"""The load generator: sends steady requests to every Service, round-robin over its endpoints."""

import math
from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from random import Random
from typing import Final

import anyio
from anyio.abc import TaskGroup
from attrs import Factory, define, evolve

from kube_actors.api import Object
from kube_actors.chaos.plan import (
    REQUEST_S,
    Application,
    Objects,
    Page,
    Probe,
    Visit,
    pods_by_workload,
    public_host,
    public_paths,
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
from kube_actors.chaos.run.endpoints import Endpoints, Route
from kube_actors.chaos.run.responses import Responses
from kube_actors.chaos.run.standbys import Standbys
from kube_actors.chaos.run.visits import Answer, Visitor
from kube_actors.cluster.faults import FaultHandle

_RECHECK_S: Final = 1.0
"""How often a steady load looks for changes that the API has not reported."""
_PROMPT_S: Final = 0.2
_UNAVAILABLE: Final = 503


@define
class _Target:
    """A target of the load generator: a Service's port, or a workload that has no Service."""

    route: Route
    probe: Probe | None = None
    write: Callable[[], Awaitable[str]] | None = None
    visit: Visit = Factory(Visit)
    responses: Responses = Factory(Responses)
    turn: int = 0


def require_port(probe: Probe, service: Object, origin: str = "probe") -> None:
    """Raise ValueError unless a probe can be sent to the Service."""
    ports = [port["port"] for port in service["spec"].get("ports", ())]
    if service["spec"].get("type") == "ExternalName":
        problem = "an ExternalName Service leads out of the cluster; name a Service with pods"
        raise ValueError(f"{origin} {probe}: {problem}")
    if probe.port not in ports:
        known = ", ".join(map(str, ports)) or "none"
        raise ValueError(f"{origin} {probe}: the Service does not have that port; it has {known}")


class Load:
    """The load generator: sends ``rate`` requests a second to each Service or workload.

    It does not wait for earlier responses.

    Attributes:
        stalls: The begin and end of each period in which the machine did not let the load run.
        standbys: Tracks the writes that standby replicas refuse even without faults.
    """

    def __init__(self, dialer: Dialer, rate: float, lag_s: float, random: Random) -> None:
        self._dialer, self._rate, self._lag_s = dialer, rate, lag_s
        self._endpoints = Endpoints(dialer, lag_s, random)
        self.standbys = Standbys()
        self._targets: dict[str, _Target] = {}
        self._routes: dict[Probe, _Target] = {}
        self._probe_visits: dict[Probe, Visit] = {}
        self._disturbances = Disturbances()
        self._began_s = 0.0
        self._counted = math.inf
        self._sent, self._changed_s, self._idle = 0, 0.0, anyio.CancelScope()
        self._is_stopped = False
        self.stalls: list[tuple[float, float]] = []

    def route(self, probe: Probe, app: Application, objects: Objects) -> None:
        """Track a Service's endpoints, so that ``send`` can reach them.

        Raises ValueError if the Service's pods are simulated and run no program.
        """
        self.pods_changed(objects)
        name = probe.service_name
        target = self._routes[probe] = self._target(name, probe, app, objects)
        if any(backend.kind == SCRIPTED for backend in target.route.backends):
            raise ValueError(
                f"--requests: the pods of {name} are scripted, so they keep no data: "
                "name their program in --images"
            )

    def add_writes(self, probe: Probe, write: Callable[[], Awaitable[str]]) -> None:
        """Make ``write`` the request that the load sends to the Service of ``probe``.

        Call ``route`` for the probe first, and ``aim`` afterwards. ``write`` returns the reason for
        a failure, or "".
        """
        self._routes[probe].write = write
        self._targets[f"service/{probe} (writes)"] = self._routes[probe]

    def add_client(
        self, name: str, app: Application, objects: Objects, write: Callable[[], Awaitable[str]]
    ) -> None:
        """Make the load generator also call ``write`` at its rate, and count the calls as requests.

        They are counted for the Service or workload ``name``.

        Call this method before ``aim``.
        """
        self.pods_changed(objects)
        target = (
            self._target(name, None, app, objects) if name in app.specs else _Target(Route((name,)))
        )
        target.write = write
        self._targets[f"{name}:writes"] = target

    def replicas(self, probe: Probe) -> list[Backend]:
        """Return one endpoint for each ready pod of the probe's Service.

        The list is empty if only a real Service proxy can reach the endpoints.
        """
        target = self._routes[probe]
        target.route.catch_up(anyio.current_time())
        backends = () if self._needs_proxy(target) else target.route.backends
        return list({backend.uid: backend for backend in backends if backend.uid}.values())

    async def send(
        self, probe: Probe, talk: Talk, timeout_s: float, backend: Backend | None = None
    ) -> str:
        """Run ``talk`` on a connection to ``backend``, or to the Service's next endpoint.

        Returns the reason for a failure, or "".
        """
        target = self._routes[probe]
        if not (backend or self._needs_proxy(target)):
            target.route.catch_up(anyio.current_time())
            if not target.route.backends:
                return NO_ENDPOINT
            target.turn += 1
            backend = target.route.backends[target.turn % len(target.route.backends)]
        return await self._dialer.send(
            backend or (target.route.cluster_ip, probe.port), talk, timeout_s
        )

    def _needs_proxy(self, target: _Target) -> bool:
        """Check whether a Service's endpoints are not pods, so only a real proxy can reach them."""
        is_headless = target.route.cluster_ip == "None"
        return self._dialer.has_real_proxy and not target.route.workloads and not is_headless

    def _target(
        self, name: str, probe: Probe | None, app: Application, objects: Objects
    ) -> _Target:
        return _Target(self._endpoints.route(name, probe, app, objects), probe)

    async def try_out(
        self, name: str, probe: Probe | None, app: Application, objects: Objects, *, is_warm: bool
    ) -> Silence | None:
        """Before the faults, send a request to each endpoint of a Service; None if all answer.

        For a ``--probe``, several variants of the request may be tried, and the load generator
        later sends the variant that succeeded. With ``is_warm``, these include simpler variants,
        such as one that follows no redirects.
        """
        target, dialer = self._target(name, probe, app, objects), self._dialer
        pods: dict[Backend | None, Object | None] = {}
        reasons = []
        if probe and self._needs_proxy(target):
            pods[None] = None
        for backend in () if pods else target.route.backends:
            if not dialer.sends_packets(backend, probe):
                reasons.append(dialer.decide(backend)[0])
            elif probe:
                pods[backend] = self._endpoints.pods[backend.uid]
            else:
                reasons.append(await dialer.send(backend))
        if probe and pods:
            visitor, host = self._visitor(target), public_host(name, objects)
            visit, of_programs = await visitor.try_probe(probe, pods, host, is_warm=is_warm)
            self._probe_visits[probe] = visit
            reasons += of_programs
        if reasons and not any(reasons):
            return None
        is_scripted = {backend.kind for backend in target.route.backends} == {SCRIPTED}
        reason = next(filter(None, reasons), NO_ENDPOINT)
        return Silence(reason, reasons.count(""), len(reasons), is_scripted)

    async def explore(
        self, name: str, app: Application, objects: Objects, patience_s: float
    ) -> Visit | None:
        """Find the pages that a Service's pods serve. Returns None if the pods run no program."""
        backends = self._target(name, None, app, objects).route.backends
        pods = {each: self._endpoints.pods[each.uid] for each in backends if each.kind != SCRIPTED}
        if not pods:
            return None
        visitor = Visitor(self._dialer, name)
        host, paths = public_host(name, objects), public_paths(name, objects)
        return await visitor.explore(pods, host, paths, patience_s)

    def _visitor(self, target: _Target) -> Visitor:
        address = (target.route.cluster_ip, target.probe.port) if target.probe else None
        return Visitor(self._dialer, target.route.service, address)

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
        """Choose the Services, probes and workloads to which the load sends requests.

        ``partial`` names the Services of which some endpoints never answered before the faults.
        """
        probed = [(probe.service_name, probe) for probe in probes]
        loaded = {
            *dict(probed),
            *(each.route.service for each in self._targets.values() if each.probe),
        }
        plain = [(name, None) for name in app.services if name not in {*loaded, *left_out}]
        self.pods_changed(objects)
        for name, probe in (*probed, *plain):
            target = self._target(name, probe, app, objects)
            target.responses.is_partial = name in partial
            if probe:
                default = Visit((Page(probe.path, must_succeed=True),))
                target.visit = self._probe_visits.get(probe, default)
            else:
                target.visit = visits.get(name, target.visit)
            self._targets[f"service/{probe}" if probe else name] = target
        served = {name for target in self._targets.values() for name in target.route.workloads}
        for name, workload in app.workloads.items():
            is_server = workload.template["spec"]["restartPolicy"] == "Always"
            if is_server and name not in served and name not in left_out:
                self._targets[name] = _Target(Route((name,)))
        self.pods_changed(objects)

    @property
    def has_targets(self) -> bool:
        """True once the load generator has a Service or workload to send requests to."""
        return bool(self._targets)

    def pods_changed(self, objects: Objects) -> None:
        """Update the pods to which the load generator sends requests, after a pod has changed."""
        self.wake()
        self._endpoints.remember(objects)
        grouped = pods_by_workload(objects)
        self._disturbances.pods_changed(grouped)
        self._endpoints.pods_changed((each.route for each in self._targets.values()), grouped)

    def endpoints_changed(self, objects: Objects) -> None:
        """Queue each Service's new endpoints, to take effect after kube-proxy's delay."""
        self.wake()
        reads = (target for target in self._routes.values() if not target.write)
        routes = (target.route for target in (*self._targets.values(), *reads))
        self._endpoints.slices_changed(routes, objects)

    def fault_changed(self, handle: FaultHandle) -> None:
        """Tell the load generator that a fault has begun or ended."""
        self._disturbances.fault_changed(handle)
        self.standbys.doubt()
        self.wake()

    def wake(self) -> None:
        """Wake the load generator after a change of faults, pods or endpoints.

        Such a change may alter the outcome of requests.
        """
        self._changed_s = anyio.current_time()
        self._idle.cancel()

    async def run(self, tasks: TaskGroup) -> None:
        """Send requests to every target at the set rate, until ``stop`` is called."""
        began_s = self._began_s = anyio.current_time()
        while True:
            await anyio.sleep_until(now_s := began_s + self._sent / self._rate)
            if self._is_stopped:
                return
            late = now_s - began_s, anyio.current_time() - began_s
            if late[1] - max(late[0], self.stalls[-1][1] if self.stalls else 0) > REQUEST_S:
                self.stalls.append(late)
            for target in self._targets.values():
                target.route.catch_up(now_s)
                self._request(target, self._sent, tasks)
            self._sent += 1
            if (
                now_s > self._changed_s + self._lag_s
                and (outcomes := self._steady_outcomes()) is not None
            ):
                await self._fast_forward(began_s, outcomes)

    def stop(self) -> None:
        """Stop sending new requests."""
        self._is_stopped = True

    def close_count(self) -> None:
        """Freeze the count of sent requests, from which the error rate is computed.

        Otherwise the successful requests during a long wait for recovery would lower that rate.

        If a later request fails, the count extends up to that request.
        """
        # A steady load adds to ``_sent`` only when it wakes up, so the clock gives the number.
        self._counted = math.ceil((anyio.current_time() - self._began_s) * self._rate) + 1

    def reset(self) -> None:
        """Forget the requests sent so far, so that the load generator can serve another run."""
        self._sent, self._is_stopped, self.stalls = 0, False, []
        self._disturbances, self._counted = Disturbances(), math.inf
        for target in self._targets.values():
            target.responses = target.responses.for_next_run()

    def expect_silence(self, workload: str) -> None:
        """Stop requiring every endpoint of this workload's Services to answer for a recovery."""
        for target in self._targets.values():
            target.responses.is_partial |= workload in target.route.workloads

    def has_outage(self) -> bool:
        """Check whether some Service or workload failed the latest request at every endpoint."""
        begun = self._sent - math.ceil(REQUEST_S * self._rate) - 1
        return any(
            all(
                begun - age in target.responses.failed
                for age in range(max(len(target.route.backends), 1))
            )
            for target in self._targets.values()
        )

    def _steady_outcomes(self) -> list[tuple[_Target, list[str]]] | None:
        """Predict for each endpoint why requests will fail, or "" if they will succeed.

        Returns None if the outcome depends on chance or on a running program.
        """
        targets, dialer = self._targets.values(), self._dialer
        kinds = {backend.kind for target in targets for backend in target.route.backends}
        if self._routes or dialer.has_real_proxy or dialer.has_link_faults or kinds - {SCRIPTED}:
            return None
        if any(
            target.route.balancer and not target.route.balancer.is_settled for target in targets
        ):
            return None
        outcomes = [(target, self._outcomes(target)) for target in targets]
        return None if any(NOT_LISTENING in reasons for _, reasons in outcomes) else outcomes

    def _outcomes(self, target: _Target) -> list[str]:
        reasons = [self._dialer.decide(backend)[0] for backend in target.route.backends]
        return (
            reasons if reasons and target.route.service else [NO_ENDPOINT if all(reasons) else ""]
        )

    async def _fast_forward(
        self, began_s: float, outcomes: list[tuple[_Target, list[str]]]
    ) -> None:
        """Skip sending requests whose ``outcomes`` are predictable, and only count them.

        This sleeps until a fault, pod or endpoint changes, or for at most ``_RECHECK_S``.
        """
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
                    latency_s = REQUEST_S if reason in (NODE_DOWN, TIMED_OUT) else 0.0
                    self._record(target, number, Failure(reason, endpoints), latency_s)

    def _request(self, target: _Target, number: int, tasks: TaskGroup) -> None:
        backends, dialer = target.route.backends, self._dialer
        if target.write or (target.probe and self._needs_proxy(target)):
            tasks.start_soon(self._send, target, number, None)
        elif not (backends and target.route.service):
            self._record(target, number, Failure(self._outcomes(target)[0], 0), 0.0)
        elif dialer.sends_packets(backend := backends[number % len(backends)], target.probe):
            tasks.start_soon(self._send, target, number, backend)
        else:
            reason, latency_s = dialer.decide(backend)
            failure = Failure(reason, self._to_try(target) if reason else 0)
            self._record(target, number, failure, latency_s)

    def _to_try(self, target: _Target) -> int:
        """Return how many requests in a row must fail to prove that a target is fully down."""
        return (
            1
            if all(map(self._dialer.is_down, target.route.backends))
            else len(target.route.backends)
        )

    async def _send(self, target: _Target, number: int, backend: Backend | None) -> None:
        if self._is_stopped:  # The final reads may have begun.
            return
        began_s, endpoints = anyio.current_time(), self._to_try(target)
        suspects = [backend] if backend else target.route.backends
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
            changes.append(target.responses.compare(page, answer))

        declined: list[Page] = []
        changes: list[str] = []
        reason = await self._visitor(target).visit(backend, target.visit, is_harmless, compare)
        if change := next(filter(None, changes), ""):
            target.responses.changes[change] += 1
        if declined and not reason:
            target.responses.declined += 1
        return reason

    async def _is_declined(
        self, target: _Target, backend: Backend, page: Page, answer: Answer
    ) -> bool:
        """Check whether a pod fails its probe's path only to signal that it wants no more traffic.

        That is harmless: if no other pod is left, the load fails anyway. But if the readiness path
        fails on every pod after a fault elsewhere, the site is down, even if ``/`` is static and
        still works.
        """
        disturbances = self._disturbances
        is_deleted = "deletionTimestamp" in self._endpoints.pods.get(backend.uid, {}).get(
            "metadata", ()
        )
        if is_deleted or disturbances.is_shutting_down(backend.node):
            return True
        if not page.is_readiness or answer.status != _UNAVAILABLE:
            return False
        if not disturbances.may_lack_dependency(target.route.workloads):
            return True
        visitor = self._visitor(target)
        for other in target.route.backends:
            if other == backend or self._dialer.is_down(other):
                continue
            if not (await visitor.get(other, page, target.visit.uses_tls)).reason:
                return True
        return False

    def _record(self, target: _Target, number: int, outcome: Failure, latency_s: float) -> None:
        """Record the outcome of a request; an empty reason in ``outcome`` means success."""
        if outcome.reason:
            usual_streak = self.standbys.usual_streak(outcome.reason) if target.write else 0
            target.responses.add_failure(number, outcome, usual_streak)
        if target.probe or target.write:
            has_succeeded = outcome.reason in ("", WAITED)
            target.responses.timings.append((number / self._rate, latency_s, has_succeeded))

    def _recent_failure(self, target: _Target) -> str:
        """Return why a recent request to a target failed, or "".

        Recent means within the last second, or within the last round of requests to all endpoints.
        """
        round_s = max(_RECHECK_S, len(target.route.backends) / self._rate) + 1 / self._rate
        return target.responses.recent_failure(round_s, self._changed_s)

    def failing(self, lost: Collection[str]) -> tuple[str, str] | None:
        """Return (reason, name) for a Service or workload whose requests still fail, if any.

        A target that needs one of the ``lost`` workloads is skipped, unless it is a ``--probe``.
        """
        for name, target in self._targets.items():
            is_excused = not target.probe and any(each in lost for each in target.route.workloads)
            lost_page = next(iter(target.responses.lost_pages.values()), "")
            reason = self._recent_failure(target) or lost_page
            if reason and not is_excused:
                return reason, name.removeprefix("service/") if target.probe else name
        return None

    async def refusing(self) -> tuple[str, str] | None:
        """Return (reason, name) for a Service that rejects more writes than before the faults.

        To measure the current share of rejected writes, this may send extra writes.
        """
        for name, target in self._targets.items():
            if target.write and not self._is_stopped and (text := await self.standbys.shortfall()):
                return text, name.removeprefix("service/") if target.probe else name
        return None

    def traffic(self) -> dict[str, Traffic]:
        """Return the request statistics of each Service or workload; empty before any request."""
        return {
            name: evolve(
                Traffic.of(
                    target.route.workloads, self._count(target), self._rate, target.responses.failed
                ),
                endpoints=target.route.first_count,
                is_cut_short=bool(self._recent_failure(target)),
                declined=target.responses.declined,
                changes=Counter(target.responses.changes),
                stays_changed=any(target.responses.has_changed.values()),
            )
            for name, target in self._targets.items()
            if self._sent
        }

    def _count(self, target: _Target) -> int:
        return int(min(self._sent, max(self._counted, max(target.responses.failed, default=0) + 1)))

    def probe_requests(self) -> dict[str, list[tuple[float, float, bool]]]:
        """Return each probe's requests, as (time, latency, succeeded)."""
        return {
            name.removeprefix("service/"): sorted(target.responses.timings)
            for name, target in self._targets.items()
            if target.probe or target.write
        }
