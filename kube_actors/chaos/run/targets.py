"""Chooses where the load generator sends its requests, and keeps the endpoints up to date."""

import math
from collections.abc import Collection, Mapping, Sequence
from random import Random
from typing import Final

import anyio
from attrs import Factory, define

from kube_actors.api import Object
from kube_actors.chaos.plan import (
    Application,
    Objects,
    Page,
    Probe,
    Visit,
    pods_by_workload,
    public_host,
    public_paths,
)
from kube_actors.chaos.record import NO_ENDPOINT, Silence
from kube_actors.chaos.run.dialer import SCRIPTED, Backend, Dialer, Talk
from kube_actors.chaos.run.endpoints import Endpoints, Route
from kube_actors.chaos.run.standbys import Standbys
from kube_actors.chaos.run.visits import Answer, Visitor

_BAD_REQUEST: Final = 400
_TOO_MANY_REQUESTS: Final = 429


@define(eq=False)
class Target:
    """A target of the load generator: a Service's port, or a workload that has no Service.

    Attributes:
        takes_writes: True if each request is a write of the plan's client.
        is_partial: True if some endpoints are not expected to answer.
        has_changed: For each page that has given its usual response, whether its latest differed.
        lost_pages: What a page gives that no longer works, unless that is a server error, by pod
            UID and path.
        served_s: When each pod last gave the usual response for each page, by the same key.
        is_rate_limited: True if the load got status 429 even without a fault.
    """

    route: Route
    probe: Probe | None = None
    takes_writes: bool = False
    visit: Visit = Factory(Visit)
    is_partial: bool = False
    has_changed: dict[str, bool] = Factory(dict)
    lost_pages: dict[tuple[str, str], str] = Factory(dict)
    served_s: dict[tuple[str, str], float] = Factory(dict)
    is_rate_limited: bool = False
    turn: int = 0

    def compare(self, page: Page, answer: Answer, uid: str, disturbed_s: float | None) -> str:
        """Record a page's response; return how it differs from that before the faults, or "".

        ``uid`` identifies the pod. ``disturbed_s`` is the time of the last change of faults or
        pods, or None before the run's first fault.
        """
        change = page.change(answer.status, answer.path, is_empty=answer.is_empty)
        # A page whose redirect never repeats may have a token in its path, so ignore the change.
        if change and page.path not in self.has_changed and answer.status < _BAD_REQUEST:
            return ""
        self.has_changed[page.path] = bool(change)
        self.lost_pages.pop(key := (uid, page.path), None)
        is_lost = page.is_lost(answer.status, answer.path, is_empty=answer.is_empty)
        if not change:
            self.served_s[key] = anyio.current_time()
        elif answer.status == _TOO_MANY_REQUESTS:
            # The load itself may exceed a rate limit, but a limiter lets some requests through.
            self.is_rate_limited |= disturbed_s is None
            served_s = self.served_s.get(key, -math.inf)
            is_lost &= not self.is_rate_limited and served_s < (disturbed_s or 0)
        if is_lost:
            self.lost_pages[key] = change
        return change

    @property
    def lost_page(self) -> str:
        """What a current endpoint gives for a page that no longer works; "" if all pages work."""
        uids = {"", *(backend.uid for backend in self.route.backends)}
        return next((text for (uid, _), text in self.lost_pages.items() if uid in uids), "")


def require_port(probe: Probe, service: Object, origin: str = "probe") -> None:
    """Raise ValueError unless a probe can be sent to the Service."""
    ports = [port["port"] for port in service["spec"].get("ports", ())]
    if service["spec"].get("type") == "ExternalName":
        problem = "an ExternalName Service leads out of the cluster; name a Service with pods"
        raise ValueError(f"{origin} {probe}: {problem}")
    if probe.port not in ports:
        known = ", ".join(map(str, ports)) or "none"
        raise ValueError(f"{origin} {probe}: the Service does not have that port; it has {known}")


class Targets:
    """The targets of the load generator on one installation, and their behaviour without faults.

    Attributes:
        by_name: The targets, by the names under which the record has their traffic.
        routed: The Services that ``send`` can reach.
        lag_s: The longest time until a change of endpoints takes effect.
        standbys: The writes that standby replicas refuse even without faults.
    """

    def __init__(self, dialer: Dialer, lag_s: float, random: Random) -> None:
        self._dialer, self.lag_s = dialer, lag_s
        self._endpoints = Endpoints(dialer, lag_s, random)
        self._probe_visits: dict[Probe, Visit] = {}
        self.by_name: dict[str, Target] = {}
        self.routed: dict[Probe, Target] = {}
        self.standbys = Standbys()

    def route(self, probe: Probe, app: Application, objects: Objects) -> None:
        """Track a Service's endpoints, so that ``send`` can reach them.

        Raises ValueError if the Service's pods are simulated and run no program.
        """
        self.pods_changed(objects)
        name = probe.service_name
        target = self.routed[probe] = self._target(name, probe, app, objects)
        if any(backend.kind == SCRIPTED for backend in target.route.backends):
            raise ValueError(
                f"--requests: the pods of {name} are scripted, so they keep no data: "
                "name their program in --images"
            )

    def add_writes(self, probe: Probe) -> None:
        """Make the client's writes the load of the Service of ``probe``.

        Call ``route`` for the probe first, and ``aim`` afterwards.
        """
        self.routed[probe].takes_writes = True
        self.by_name[f"service/{probe} (writes)"] = self.routed[probe]

    def add_client(self, name: str, app: Application, objects: Objects) -> None:
        """Add a client file's writes to the load, as requests to the Service or workload ``name``.

        Call this method before ``aim``.
        """
        self.pods_changed(objects)
        is_service = name in app.specs
        target = self._target(name, None, app, objects) if is_service else Target(Route((name,)))
        target.takes_writes = True
        self.by_name[f"{name}:writes"] = target

    def replicas(self, probe: Probe) -> list[Backend]:
        """Return one endpoint for each ready pod of the probe's Service.

        The list is empty if only a real Service proxy can reach the endpoints.
        """
        target = self.routed[probe]
        target.route.catch_up(anyio.current_time())
        backends = () if self.needs_proxy(target) else target.route.backends
        return list({backend.uid: backend for backend in backends if backend.uid}.values())

    async def send(
        self, probe: Probe, talk: Talk, timeout_s: float, backend: Backend | None = None
    ) -> str:
        """Run ``talk`` on a connection to ``backend``, or to the Service's next endpoint.

        Returns the reason for a failure, or "".
        """
        target = self.routed[probe]
        if not (backend or self.needs_proxy(target)):
            target.route.catch_up(anyio.current_time())
            if not target.route.backends:
                return NO_ENDPOINT
            target.turn += 1
            backend = target.route.backends[target.turn % len(target.route.backends)]
        return await self._dialer.send(
            backend or (target.route.cluster_ip, probe.port), talk, timeout_s
        )

    def needs_proxy(self, target: Target) -> bool:
        """Check whether a Service's endpoints are not pods, so only a real proxy can reach them."""
        is_headless = target.route.cluster_ip == "None"
        return self._dialer.has_real_proxy and not target.route.workloads and not is_headless

    def _target(self, name: str, probe: Probe | None, app: Application, objects: Objects) -> Target:
        return Target(self._endpoints.route(name, probe, app, objects), probe)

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
        if probe and self.needs_proxy(target):
            pods[None] = None
        for backend in () if pods else target.route.backends:
            if not dialer.sends_packets(backend, probe):
                reasons.append(dialer.decide(backend)[0])
            elif probe:
                pods[backend] = self._endpoints.pods[backend.uid]
            else:
                reasons.append(await dialer.send(backend))
        if probe and pods:
            visitor, host = self.visitor(target), public_host(name, objects)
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

    def visitor(self, target: Target) -> Visitor:
        """Return the object that fetches a target's pages."""
        address = target.route.cluster_ip, target.probe.port if target.probe else 0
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
            *(each.route.service for each in self.by_name.values() if each.probe),
        }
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
            self.by_name[f"service/{probe}" if probe else name] = target
        served = {name for target in self.by_name.values() for name in target.route.workloads}
        for name, workload in app.workloads.items():
            is_server = workload.template["spec"]["restartPolicy"] == "Always"
            if is_server and name not in served and name not in left_out:
                self.by_name[name] = Target(Route((name,)))
        self.pods_changed(objects)

    def pods_changed(self, objects: Objects) -> None:
        """Update the pods to which the load generator sends requests, after a pod has changed."""
        self._endpoints.remember(objects)
        routes = (target.route for target in self.by_name.values())
        self._endpoints.pods_changed(routes, pods_by_workload(objects))

    def endpoints_changed(self, objects: Objects) -> None:
        """Queue each Service's new endpoints, to take effect after kube-proxy's delay."""
        reads = (target for target in self.routed.values() if not target.takes_writes)
        routes = (target.route for target in (*self.by_name.values(), *reads))
        self._endpoints.slices_changed(routes, objects)

    def is_deleted(self, backend: Backend) -> bool:
        """Check whether the deletion of an endpoint's pod has begun."""
        return "deletionTimestamp" in self._endpoints.pods.get(backend.uid, {}).get("metadata", ())

    def expect_silence(self, workload: str) -> None:
        """Stop requiring every endpoint of this workload's Services to answer for a recovery."""
        for target in self.by_name.values():
            target.is_partial |= workload in target.route.workloads
