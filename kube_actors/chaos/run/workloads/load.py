"""The load generator: sends steady requests to every Service, round-robin over its endpoints."""

import math
from collections import Counter, defaultdict
from collections.abc import Collection
from functools import partial
from typing import Final

import anyio
from attrs import evolve

from kube_actors.chaos.plan import REQUEST_S, Page, has_upgrade, pods_by_workload
from kube_actors.chaos.record import (
    NO_ENDPOINT,
    NODE_DOWN,
    NOT_LISTENING,
    TIMED_OUT,
    WAITED,
    Failure,
    Record,
    RequestsFail,
    Traffic,
)
from kube_actors.chaos.run.dialer import SCRIPTED, Backend
from kube_actors.chaos.run.health import Unhealthy
from kube_actors.chaos.run.run_state import RunState
from kube_actors.chaos.run.targets import Target
from kube_actors.chaos.run.visits import Answer
from kube_actors.chaos.run.workloads.disturbances import Disturbances
from kube_actors.chaos.run.workloads.responses import Responses
from kube_actors.chaos.run.workloads.slow_visits import SlowVisits
from kube_actors.chaos.run.workloads.workload import Workload
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import Schedule

_RECHECK_S: Final = 1.0
"""How often a steady load looks for changes that the API has not reported."""
_PROMPT_S: Final = 0.2
_UNAVAILABLE: Final = 503
_SILENCE_S: Final = 5.0
"""How long after a change of faults or pods a site with a long timeout must have served again.

Otherwise a site that hangs could count as recovered before its first request has timed out.
"""


class Load(Workload):
    """The load generator of one run: sends requests to each target at the plan's rate.

    It does not wait for earlier responses, unless a page is slow even without faults.
    """

    def __init__(self, run: RunState) -> None:
        self._run, self._rate = run, run.plan.load_rate
        self._dialer, self._targets = run.installation.dialer, run.installation.targets
        self._responses = defaultdict[Target, Responses](Responses)
        self._slow_visits = SlowVisits()
        self._disturbances = Disturbances()
        self._began_s = 0.0
        self._counted = math.inf
        self._sent, self._changed_s, self._idle = 0, 0.0, anyio.CancelScope()
        self._is_stopped = self._has_had_fault = self._has_upgrade = False
        self._stalls: list[tuple[float, float]] = []
        """The begin and end of each period in which the machine did not let the load run."""
        run.on_change.append(self._objects_changed)
        run.on_fault.append(self._fault_changed)

    async def begin(self, schedule: Schedule) -> None:
        """Start sending requests, until ``stop`` is called or the run ends."""
        self._has_upgrade = has_upgrade(schedule)
        self._run.start_task(self._generate)

    def _objects_changed(self, plurals: set[str]) -> None:
        if "pods" in plurals:
            self._disturbances.pods_changed(pods_by_workload(self._run.installation.objects()))
        if plurals & {"pods", "endpointslices"}:
            self._wake()

    def _fault_changed(self, handle: FaultHandle) -> None:
        self._has_had_fault = True
        self._disturbances.fault_changed(handle)
        self._targets.standbys.doubt()
        self._wake()

    def _wake(self) -> None:
        """Wake the load generator after a change of faults, pods or endpoints.

        Such a change may alter the outcome of requests.
        """
        self._changed_s = anyio.current_time()
        self._idle.cancel()

    async def _generate(self) -> None:
        began_s = self._began_s = anyio.current_time()
        while True:
            await anyio.sleep_until(now_s := began_s + self._sent / self._rate)
            if self._is_stopped:
                return
            late = now_s - began_s, anyio.current_time() - began_s
            if late[1] - max(late[0], self._stalls[-1][1] if self._stalls else 0) > REQUEST_S:
                self._stalls.append(late)
            for target in self._targets.by_name.values():
                target.route.catch_up(now_s)
                self._request(target, self._sent)
            self._sent += 1
            if (
                now_s > self._changed_s + self._targets.lag_s
                and (outcomes := self._steady_outcomes()) is not None
            ):
                await self._fast_forward(began_s, outcomes)

    def stop(self) -> None:
        """Stop sending new requests."""
        self._is_stopped = True

    async def finish(self) -> None:
        """Freeze the count of sent requests, from which the error rate is computed.

        Otherwise the successful requests during a long wait for recovery would lower that rate.

        If a later request fails, the count extends up to that request.
        """
        # A steady load adds to ``_sent`` only when it wakes up, so the clock gives the number.
        self._counted = math.ceil((anyio.current_time() - self._began_s) * self._rate) + 1

    def has_outage(self) -> bool:
        """Check whether some Service or workload failed the latest request at every endpoint."""
        begun = self._sent - math.ceil(REQUEST_S * self._rate) - 1
        return any(
            all(
                begun - age in self._responses[target].failed
                for age in range(max(len(target.route.backends), 1))
            )
            for target in self._targets.by_name.values()
        )

    def _steady_outcomes(self) -> list[tuple[Target, list[str]]] | None:
        """Predict for each endpoint why requests will fail, or "" if they will succeed.

        Returns None if the outcome depends on chance or on a running program.
        """
        targets, dialer = self._targets.by_name.values(), self._dialer
        kinds = {backend.kind for target in targets for backend in target.route.backends}
        has_programs = self._targets.routed or dialer.has_real_proxy or kinds - {SCRIPTED}
        if has_programs or dialer.has_link_faults:
            return None
        if any(
            target.route.balancer and not target.route.balancer.is_settled for target in targets
        ):
            return None
        outcomes = [(target, self._outcomes(target)) for target in targets]
        return None if any(NOT_LISTENING in reasons for _, reasons in outcomes) else outcomes

    def _outcomes(self, target: Target) -> list[str]:
        reasons = [self._dialer.decide(backend)[0] for backend in target.route.backends]
        return (
            reasons if reasons and target.route.service else [NO_ENDPOINT if all(reasons) else ""]
        )

    async def _fast_forward(self, began_s: float, outcomes: list[tuple[Target, list[str]]]) -> None:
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

    def _request(self, target: Target, number: int) -> None:
        backends, dialer = target.route.backends, self._dialer
        tasks = self._run.installation.host.tasks  # A request may outlast its run.
        if target.takes_writes or (target.probe and self._targets.needs_proxy(target)):
            tasks.start_soon(self._send, target, number, None)
        elif not (backends and target.route.service):
            self._record(target, number, Failure(self._outcomes(target)[0], 0), 0.0)
        elif dialer.sends_packets(backend := backends[number % len(backends)], target.probe):
            tasks.start_soon(self._send, target, number, backend)
        else:
            reason, latency_s = dialer.decide(backend)
            failure = Failure(reason, self._to_try(target) if reason else 0)
            self._record(target, number, failure, latency_s)

    def _to_try(self, target: Target) -> int:
        """Return how many requests in a row must fail to prove that a target is fully down."""
        return (
            1
            if all(map(self._dialer.is_down, target.route.backends))
            else len(target.route.backends)
        )

    async def _send(self, target: Target, number: int, backend: Backend | None) -> None:
        if self._is_stopped:  # The final reads may have begun.
            return
        began_s, endpoints = anyio.current_time(), self._to_try(target)
        suspects = [backend] if backend else target.route.backends
        is_foreseen = any(map(self._dialer.is_down, suspects))
        if target.takes_writes:
            reason = await self._write()
        elif backend and not target.visit.pages:
            reason = await self._dialer.send(backend)
        elif any(page.is_slow for page in target.visit.pages):
            visit = partial(self._visit, target, backend)
            reason = await self._slow_visits.share((target, backend), visit)
        else:
            reason = await self._visit(target, backend)
        latency_s = anyio.current_time() - began_s
        if target.takes_writes and latency_s > REQUEST_S:
            reason = TIMED_OUT
        if not reason and is_foreseen and endpoints == 1 and latency_s > _PROMPT_S:
            reason = WAITED
        self._record(target, number, Failure(reason, endpoints, is_foreseen), latency_s)

    async def _visit(self, target: Target, backend: Backend | None) -> str:
        async def is_harmless(page: Page, answer: Answer) -> bool:
            assert backend is not None
            is_declined = await self._is_declined(target, backend, page, answer)
            if is_declined:
                declined.append(page)
            return is_declined

        def compare(page: Page, answer: Answer) -> None:
            disturbed_s = self._changed_s if self._has_had_fault else None
            uid = backend.uid if backend else ""
            changes.append(target.compare(page, answer, uid, disturbed_s))
            if (uid, page.path) in target.lost_pages:
                lost.append(page)

        declined: list[Page] = []
        lost: list[Page] = []
        changes: list[str] = []
        began_s = anyio.current_time()
        reason = await self._targets.visitor(target).visit(
            backend, target.visit, is_harmless, compare
        )
        if change := next(filter(None, changes), ""):
            self._responses[target].changes[change] += 1
        if not reason:
            self._responses[target].answered_s = began_s
            self._responses[target].declined += bool(declined)
            self._responses[target].lost_pages += bool(lost) and not declined
        return reason

    async def _is_declined(
        self, target: Target, backend: Backend, page: Page, answer: Answer
    ) -> bool:
        """Check whether a pod fails its probe's path only to signal that it wants no more traffic.

        That is harmless: if no other pod is left, the load fails anyway. But if the readiness path
        fails on every pod after a fault elsewhere, the site is down, even if ``/`` is static and
        still works.
        """
        disturbances = self._disturbances
        if self._targets.is_deleted(backend) or disturbances.is_shutting_down(backend.node):
            return True
        if not page.is_readiness or answer.status != _UNAVAILABLE:
            return False
        if not disturbances.may_lack_dependency(target.route.workloads):
            return True
        visitor = self._targets.visitor(target)
        for other in target.route.backends:
            if other == backend or self._dialer.is_down(other):
                continue
            if not (await visitor.get(other, page, target.visit.uses_tls)).reason:
                return True
        return False

    def _record(self, target: Target, number: int, outcome: Failure, latency_s: float) -> None:
        """Record the outcome of a request; an empty reason in ``outcome`` means success."""
        if outcome.reason:
            usual_streak = (
                self._targets.standbys.usual_streak(outcome.reason) if target.takes_writes else 0
            )
            self._responses[target].add_failure(
                number, outcome, usual_streak, is_partial=target.is_partial
            )
            if self._has_upgrade and number - 1 not in self._responses[target].failed:
                self._run.start_task(partial(self._catch_up, target, number))
        if target.probe or target.takes_writes:
            has_succeeded = outcome.reason in ("", WAITED)
            self._responses[target].timings.append((number / self._rate, latency_s, has_succeeded))

    async def _catch_up(self, target: Target, number: int) -> None:
        """Note when the run has seen every change that can have caused a request to fail."""
        await self._run.installation.mirror.catch_up()
        self._responses[target].seen_s[number] = anyio.current_time() - self._began_s

    def _recent_failure(self, target: Target) -> str:
        """Return why a recent request to a target failed, or "".

        Recent means within the last second, or within the last round of requests to all endpoints.
        """
        round_s = max(_RECHECK_S, len(target.route.backends) / self._rate) + 1 / self._rate
        responses = self._responses[target]
        is_patient = any(page.timeout_s > REQUEST_S for page in target.visit.pages)
        is_silent = responses.answered_s < self._changed_s < anyio.current_time() - _SILENCE_S
        hangs = is_patient and is_silent and not self._is_stopped
        return responses.recent_failure(round_s, self._changed_s) or (TIMED_OUT if hangs else "")

    def failure(self, lost: Collection[str]) -> Unhealthy | None:
        """Return a Service or workload whose requests still fail, if any.

        A target that needs one of the ``lost`` workloads is skipped, unless it is a ``--probe``.
        """
        for name, target in self._targets.by_name.items():
            is_excused = not target.probe and any(each in lost for each in target.route.workloads)
            reason = self._recent_failure(target) or target.lost_page
            if reason and not is_excused:
                return self._failing(name, target, reason)
        return None

    async def verify(self) -> Unhealthy | None:
        """Return a Service that rejects more writes than before the faults, if any.

        To measure the current share of rejected writes, this may send extra writes.
        """
        # A member that cannot start on its damaged disk changes that share for good.
        if self._is_stopped or self._run.refused_starts:
            return None
        for name, target in self._targets.by_name.items():
            if target.takes_writes and (
                text := await self._targets.standbys.shortfall(self._write)
            ):
                return self._failing(name, target, text)
        return None

    def _failing(self, name: str, target: Target, reason: str) -> Unhealthy:
        client = self._run.installation.client
        last = client.last_rejection if client and target.takes_writes else None
        problem = RequestsFail(reason, last.excerpt if last and last.reason == reason else "")
        return Unhealthy(problem, name.removeprefix("service/") if target.probe else name)

    async def _write(self) -> str:
        client = self._run.installation.client
        assert client is not None, "Only a plan with a client has targets that take writes."
        return await client.write()

    def add_to(self, record: Record) -> Record:
        """Add each target's traffic, and the timings of the probes and the writes."""
        targets = self._targets.by_name.items()
        timings = {
            name.removeprefix("service/"): sorted(self._responses[target].timings)
            for name, target in targets
            if target.probe or target.takes_writes
        }
        traffic = {name: self._traffic(target) for name, target in targets} if self._sent else {}
        requests = {**record.requests, **timings}
        return evolve(record, traffic=traffic, requests=requests, stalls=tuple(self._stalls))

    def _traffic(self, target: Target) -> Traffic:
        responses = self._responses[target]
        count = int(min(self._sent, max(self._counted, max(responses.failed, default=0) + 1)))
        traffic = Traffic.of(target.route.workloads, count, self._rate, responses.failed)
        begin_s = traffic.worst[0]
        return evolve(
            traffic,
            lag_s=responses.seen_s.get(round(begin_s * self._rate), begin_s) - begin_s,
            lost_pages=responses.lost_pages,
            endpoints=target.route.first_count,
            is_cut_short=bool(self._recent_failure(target)),
            declined=responses.declined,
            changes=Counter(responses.changes),
            stays_changed=any(target.has_changed.values()),
        )
