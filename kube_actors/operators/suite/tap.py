"""Records the API calls of one run of a test, and injects the run's fault and its delay."""

import re
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

import anyio
from anyio.abc import TaskGroup
from attrs import evolve, frozen

from kube_actors.actor import ActorError
from kube_actors.api import Object, StatusError
from kube_actors.apiserver import Request, decode_body
from kube_actors.apiserver.cache import Change, Entry, ResourceCache
from kube_actors.apiserver.faults import INJECTED, Intercepted
from kube_actors.campaign.redaction import Redactor
from kube_actors.campaign.suite import Outcome, TestProcess
from kube_actors.cluster import Cluster
from kube_actors.faults import EVENTS, ContainerExit, FaultRule, Traced
from kube_actors.host import is_skipping
from kube_actors.operators.suite import kinds, lifecycle
from kube_actors.operators.suite.kinds import EVENT, Kind
from kube_actors.operators.suite.owners import OwnerLog, stored
from kube_actors.operators.suite.processes import Crash, lineage_of_client, paused
from kube_actors.operators.suite.record import (
    BEGINS_WITHIN_S,
    CONFLICT,
    CRASHES,
    DELAYS_S,
    ERROR,
    ERROR_LASTS_S,
    LEFTOVERS,
    LIFECYCLE_FAULTS,
    LOST_DEPENDENT,
    LOST_RESPONSE,
    SLOW_COLLECTOR,
    SLOW_TERMINATION,
    STALE_WATCH,
    THROTTLED,
    WATCH_LAG_S,
    Call,
    Hold,
    Lag,
    Run,
    SuiteRunPlan,
    Terminating,
    clients_of,
)

_RULES: Final = {
    ERROR: FaultRule("status", code=500),
    THROTTLED: FaultRule("status", code=429, retry_after_s=1),
    LOST_RESPONSE: FaultRule("lose-answer"),
    "crash-after": FaultRule("lose-answer"),
    "crash-before": FaultRule("lose-request"),
    STALE_WATCH: FaultRule("hold-event", delay_s=WATCH_LAG_S),
    "api-expire-watch": FaultRule("expire-watch"),
    "api-cut-watch": FaultRule("cut-watch"),
    **{name: FaultRule("hold-event", delay_s=seconds) for name, seconds in DELAYS_S.items()},
}
_TOOL: Final = re.compile(r"(kubectl|helm)([-_]?v?[0-9.]+)?(\.exe)?")
"""The name of kubectl or Helm in a user agent. Their binaries often have a version in the name."""
_POD_NAME: Final = "authentication.kubernetes.io/pod-name"
_BUILT_IN_FINALIZERS: Final = (
    "foregroundDeletion",
    "orphan",
    "kubernetes.io/",
    "batch.kubernetes.",
    lifecycle.FINALIZER,
)
_REPEATS_MAX: Final = 7
"""Each failed write doubles a controller's back-off, which must stay at about a second."""
_CALLS_MAX: Final = 100_000
_CHECK_PERIOD_S: Final = 4.0


@frozen
class _Versions:
    """Adds each version of the objects in a watch cache to ``seen``."""

    objects: ResourceCache
    seen: list[Object]

    def changed(self, change: Change) -> None:
        self.seen.append(change.subject.decode())

    def reset(self) -> None:
        self.seen.extend(entry.decode() for entry in self.objects.entries())


class Tap:
    """Stands between a test's clients and every cluster that the test uses."""

    def __init__(self, plan: SuiteRunPlan, process: TestProcess, tasks: TaskGroup) -> None:
        self._plan, self._process, self._tasks = plan, process, tasks
        self._calls: list[Call] = []
        self._counts: Counter[Kind] = Counter()
        self._unanswered: dict[int, int] = {}
        """The index of each call that awaits its response, by the identity of its request."""
        self._hit: int | None = None
        self._held: int | None = None
        self._repeats = 0
        self._has_stored_error = self._is_cut = False
        self._is_watched: list[bool] = []
        """Whether any watch was open, at each check during the delay and after the fault."""
        self._lineages: dict[int, tuple[int, ...]] = {}
        """For each client's TCP port, the PIDs from the test's root process down to the client."""
        self._objects: dict[str, ResourceCache] = {}
        self._owners = OwnerLog(self._objects)
        self._is_lag_spent = False
        self._secrets: list[Object] = []
        self._followed: list[ResourceCache] = []
        self.used: list[Cluster] = []
        """The clusters that have got a request."""

    def attach(self, cluster: Cluster) -> None:
        """Record the requests to a cluster from now on."""
        rules = cluster.app.faults
        rules.interceptor = partial(self._intercept, cluster)
        rules.listeners.append(self._on_watch_event)
        rules.request_listeners.append(partial(self._on_response, cluster))
        if (point := self._plan.point) and point.kind.verb == EVENT:
            _, resource, types = point.kind
            where: dict[str, Any] = {"resources": (resource,), "events": types}
            rules.add(evolve(_RULES[point.fault], after=point.nth - 1, times=1, **where))
        if (lag := self._plan.lag) and lag.of_events:
            rules.add(_lag_rule(lag))
            rules.listeners.append(partial(self._renew_lag, cluster, lag))

    def _renew_lag(self, cluster: Cluster, lag: Lag, line: Traced) -> None:
        """Hold the next new event once a held one is sent, so that the delays do not add up."""
        if line.fault:
            self._is_lag_spent = True
        elif self._is_lag_spent and line.event and line.resource == lag.resource:
            self._is_lag_spent = False
            newest = max(
                line.version, *(entry.revision for entry in self._entries(lag.resource)), 0
            )
            cluster.app.faults.add(evolve(_lag_rule(lag), begin_revision=newest + 1))

    def _entries(self, resource: str) -> Iterator[Entry]:
        return self._objects[resource].entries() if resource in self._objects else iter(())

    def record(self, outcome: Outcome) -> Run:
        """Return the record of the run, which has ended with ``outcome``."""
        for index, dependents in self._owners.finish().items():
            self._calls[index] = evolve(self._calls[index], dependents=dependents)
        lineages = set(filter(None, self._lineages.values()))
        parents = {pid for lineage in lineages for pid in lineage[:-1]}
        separate = {call.client for call in self._calls if call.is_from_pod}
        if len(lineages) > 1:
            separate |= {f"process/{each[-1]}" for each in lineages if each[-1] not in parents}
        return Run(
            self._plan,
            outcome,
            tuple(self._calls),
            hit=None if self._hit is None else self._calls[self._hit],
            held=None if self._held is None else self._calls[self._held],
            terminating=tuple(self._terminating()),
            separate_clients=frozenset(separate),
            has_stored_error=self._has_stored_error,
            is_cut=self._is_cut,
            has_operator_stopped=any(self._is_watched) and not self._is_watched[-1],
        )

    def redactor(self, setup: Sequence[Object]) -> Redactor:
        """Return the redactor of the Secrets in ``setup``, and of all that a request could see."""
        names = {part for call in self._calls for part in call.name.split("/")}
        return Redactor.of([*self._secrets, *setup], ({"name": name} for name in names))

    def _remember_secrets(self, intercepted: Intercepted) -> None:
        """Keep the cluster's Secrets from now on, and the one in the request, which may fail."""
        if not any(intercepted.objects is each for each in self._followed):
            self._followed.append(intercepted.objects)
            intercepted.objects.follow(versions := _Versions(intercepted.objects, self._secrets))
            versions.reset()
        if intercepted.request.body and isinstance(body := _body(intercepted.request), dict):
            subject = intercepted.subject
            metadata = {"namespace": subject.namespace, "name": subject.name or "unnamed"}
            self._secrets.append({**body, "kind": "Secret", "metadata": metadata})

    def _add(self, kind: Kind, namespace: str, name: str, **details: Any) -> int:
        self._counts[kind] += 1
        name = "/".join(filter(None, (namespace, name)))
        call = Call(self._process.elapsed_s(), kind, self._counts[kind], name, **details)
        self._calls.append(call)
        return len(self._calls) - 1

    def _on_watch_event(self, line: Traced) -> None:
        if line.fault and self._plan.point and self._hit is None:
            self._hit = self._add(self._plan.point.kind, line.namespace, line.name)
        elif line.event in EVENTS and not line.fault and len(self._calls) < _CALLS_MAX:
            self._add(Kind(EVENT, line.resource, (line.event,)), line.namespace, line.name)

    async def _intercept(self, cluster: Cluster, intercepted: Intercepted) -> FaultRule | None:
        subject, request = intercepted.subject, intercepted.request
        if (subject.group, subject.resource) == ("", "secrets"):
            self._remember_secrets(intercepted)
        if len(self._calls) >= _CALLS_MAX or request.query.has("dryRun"):
            return None
        if cluster not in self.used:
            self.used.append(cluster)
        self._objects[subject.resource.partition("/")[0]] = intercepted.objects
        self._has_stored_error |= INJECTED.encode() in request.body
        fields, details = _effect(intercepted)
        client = self._client(intercepted)
        is_from_tool = is_tool(subject.user_agent) and not client.startswith("pod/")
        kind = Kind(subject.verb, subject.resource, fields)
        details |= {"client": client, "is_from_tool": is_from_tool, "group": subject.group}
        details |= await self._ownership(cluster, intercepted, kind)
        index = self._add(kind, subject.namespace, subject.name, **details)
        if self._plan == SuiteRunPlan():
            self._owners.before(index, intercepted, kind)
        self._unanswered[id(request)] = index
        call, point, hold = self._calls[index], self._plan.point, self._plan.hold
        if point and (point.kind, point.nth) == (kind, call.nth):
            if point.fault in LIFECYCLE_FAULTS:
                await self._disturb_lifecycle(cluster, intercepted, point.fault, index)
            elif not is_from_tool:  # Its request may have taken the number of the operator's.
                return await self._inject(cluster, intercepted, point.fault, index)
        if (lag := self._plan.lag) and lag.delays(kind):
            await anyio.sleep(lag.seconds)
        if self._repeats_failed_write(call) and self._repeats < _REPEATS_MAX:
            self._repeats += 1
            return _RULES[ERROR]
        if hold and self._is_due(call):
            self._held = index
            self._tasks.start_soon(self._supervise_delay, hold)
            if hold.is_of_response:
                intercepted.delay_response(hold.seconds)
                return None
            with self._sender_paused(call):
                await anyio.sleep(hold.seconds)
        return None

    async def _ownership(
        self, cluster: Cluster, intercepted: Intercepted, kind: Kind
    ) -> dict[str, Any]:
        """Return the attributes of a ``Call`` that concern owners and their dependents."""
        if kinds.OWNED in kind.fields:
            return {"blocked_owners": await _blocked_owners(cluster, _body(intercepted.request))}
        if kind.verb != "delete" or not (entry := stored(intercepted)):
            return {}
        is_collected = lifecycle.has_collector(cluster) and self._owners.dependents_of(entry)
        return {
            "deletes_dependent": bool(entry.decode()["metadata"].get("ownerReferences")),
            "deletes_owner": bool(is_collected),
        }

    async def _disturb_lifecycle(
        self, cluster: Cluster, intercepted: Intercepted, fault: str, index: int
    ) -> None:
        """Inject a lifecycle fault, but only while the test is blocked and so cannot see it."""
        call, hold, entry = self._calls[index], self._plan.hold, stored(intercepted)
        began_s = call.at_s if self._held is None else self._calls[self._held].at_s
        is_blocked = self._held is not None or self._is_due(call)
        if not (hold and is_blocked and call.at_s - began_s < BEGINS_WITHIN_S):
            return
        if fault == LEFTOVERS and self._plan.leftovers:
            has_begun = await lifecycle.plant(cluster, self._tasks, self._plan.leftovers, call.name)
        elif fault == SLOW_TERMINATION and entry:
            has_begun = await lifecycle.prolong_termination(cluster, self._tasks, entry)
        elif fault == SLOW_COLLECTOR and entry and call.deletes_owner:
            dependents = self._owners.dependents_of(entry)
            self._tasks.start_soon(lifecycle.collect_slowly, cluster, entry, dependents)
            has_begun = True
        else:
            has_begun = fault == LOST_DEPENDENT  # ``_on_response`` deletes the new object.
        self._hit = index if has_begun else None

    async def _supervise_delay(self, hold: Hold) -> None:
        """Note whether the operator still runs, and end a delay that takes too much real time."""
        deadline_s = _real_s() + hold.real_max_s
        with anyio.move_on_after(hold.seconds):
            await anyio.sleep(hold.min_s)
            while _real_s() < deadline_s:
                await anyio.sleep(_CHECK_PERIOD_S)
                if self._hit is not None:
                    caches = self._objects.values()
                    self._is_watched.append(any(cache.watcher_count for cache in caches))
            self._is_cut = True
            self._process.end()

    def _sender_paused(self, call: Call) -> AbstractContextManager[None]:
        """Pause the sender of a held call, lest the call time out, unless it has the fault."""
        hit_clients = (
            set() if self._hit is None else clients_of(self._calls[self._hit], self._calls)
        )
        is_other = bool(hit_clients) and hit_clients.isdisjoint(("", call.client))
        if is_other and call.client.startswith("process/"):
            return paused(int(call.client.removeprefix("process/")))
        return nullcontext()

    def _repeats_failed_write(self, call: Call) -> bool:
        if self._hit is None or not (self._plan.point and self._plan.point.fault == ERROR):
            return False
        hit = self._calls[self._hit]
        is_same = (call.kind, call.name, call.client) == (hit.kind, hit.name, hit.client)
        return is_same and hit.kind.is_change and call.at_s < hit.at_s + ERROR_LASTS_S

    def _is_due(self, call: Call) -> bool:
        hold = self._plan.hold
        if not hold or self._held is not None or call.kind != hold.kind:
            return False
        if hold.nth or self._hit is None:
            return call.nth == hold.nth
        return call.at_s >= self._calls[self._hit].at_s + hold.after_fault_s

    def _client(self, intercepted: Intercepted) -> str:
        user, port = intercepted.user, intercepted.request.peer_port
        if pod := dict(user.extra).get(_POD_NAME):
            return f"pod/{user.name.split(':')[2]}/{pod[0]}"
        if port not in self._lineages:
            self._lineages[port] = lineage_of_client(self._process.pid, port)
        return f"process/{self._lineages[port][-1]}" if self._lineages[port] else ""

    async def _inject(
        self, cluster: Cluster, intercepted: Intercepted, fault: str, index: int
    ) -> FaultRule | None:
        client = self._calls[index].client
        if fault in CRASHES and not client:
            return None
        if fault == CONFLICT and not await _touch(cluster, intercepted):
            return None
        self._hit = index
        if fault in DELAYS_S:
            await anyio.sleep(DELAYS_S[fault])
            return None
        if fault == "crash-before":
            self._crash(cluster, client)
        return _RULES.get(fault)

    def _on_response(self, cluster: Cluster, line: Traced, request: Request, _: int) -> None:
        if (index := self._unanswered.pop(id(request), None)) is None:
            return
        name = "/".join(filter(None, (line.namespace, line.name)))
        self._calls[index] = evolve(self._calls[index], code=line.code, name=name)
        fault = self._plan.point.fault if self._plan.point and index == self._hit else ""
        if fault == "crash-after":
            self._crash(cluster, self._calls[index].client)
        elif fault == LOST_DEPENDENT and line.code >= 300:
            self._hit = None
        elif fault == LOST_DEPENDENT:
            kind = f"{line.resource}.{line.group}".rstrip(".")
            self._tasks.start_soon(lifecycle.evict, cluster, kind, line.name, line.namespace)

    def _crash(self, cluster: Cluster, client: str) -> None:
        try:
            if client.startswith("pod/"):
                cluster.faults.inject(ContainerExit(client))
            else:
                crash = Crash(int(client.removeprefix("process/")), self._process.prefix)
                self._tasks.start_soon(crash.restart, self._process.pid)
        except OSError, ValueError:  # The client has just ended.
            self._hit = None

    def _terminating(self) -> Iterator[Terminating]:
        for resource, objects in self._objects.items():
            for entry in objects.entries():
                metadata = entry.decode()["metadata"] if b"deletionTime" in entry.value else {}
                finalizers = tuple(
                    name
                    for name in metadata.get("finalizers") or ()
                    if not name.startswith(_BUILT_IN_FINALIZERS)
                )
                if finalizers and (deleted := metadata.get("deletionTimestamp")):
                    since_s = time.time() - datetime.fromisoformat(deleted).timestamp()
                    name = "/".join(filter(None, (entry.namespace, entry.name)))
                    yield Terminating(resource, name, finalizers, since_s)


def is_tool(user_agent: str) -> bool:
    """Check whether a user agent is that of kubectl or Helm, and not of an operator like them."""
    return _TOOL.fullmatch(user_agent.partition("/")[0].lower()) is not None


def _lag_rule(lag: Lag) -> FaultRule:
    if not lag.resource:
        return FaultRule("hold-event", delay_s=lag.seconds)
    return FaultRule("hold-event", delay_s=lag.seconds, resources=(lag.resource,), times=1)


async def _blocked_owners(cluster: Cluster, body: Any) -> tuple[tuple[str, str], ...]:
    """Return the group and resource of the owners that a write names with blockOwnerDeletion."""
    owners = []
    with suppress(ActorError, StatusError, LookupError, TypeError, ValueError, AttributeError):
        for reference in body["metadata"]["ownerReferences"]:
            if reference.get("blockOwnerDeletion"):
                kind = await cluster.client.kind_of(reference)
                owners.append((kind.group, kind.plural))
    return tuple(owners)


def _real_s() -> float:
    """Read a clock that does not jump."""
    if is_skipping():
        return float(Path("/proc/uptime").read_text("ascii").split()[0])
    return time.monotonic()


def _effect(intercepted: Intercepted) -> tuple[tuple[str, ...], dict[str, Any]]:
    """Return the fields of a request's kind, and the other attributes of its ``Call``."""
    subject, request = intercepted.subject, intercepted.request
    resource, _, subresource = subject.resource.partition("/")
    if subject.verb not in kinds.WRITES or resource == "customresourcedefinitions":
        return (), {}
    entry = stored(intercepted)
    if subject.verb.startswith("delete"):
        return (kinds.NO_EFFECT if subject.name and not entry else ()), {}
    body = _body(request)
    metadata = body.get("metadata") if isinstance(body, dict) else None
    metadata = metadata if isinstance(metadata, dict) else {}
    if subject.verb == "create" and entry and not subresource:
        return kinds.NO_EFFECT, {}
    if subject.verb == "create" or not entry:
        return kinds.creation_fields(metadata), {"generates_name": not subject.name}
    version = metadata.get("resourceVersion")
    if version and version != str(entry.revision):
        return kinds.NO_EFFECT, {}
    is_patch = subject.verb == "patch"
    changed = kinds.changes(body, entry.decode(), is_patch=is_patch, subresource=subresource)
    details = {"has_version": bool(version), "values": kinds.plain_values(changed)}
    return kinds.field_names(changed), details


def _body(request: Request) -> Any:
    if "patch" in request.content_type:
        as_yaml = "apply-patch" in request.content_type
        request = evolve(request, content_type=f"application/{'yaml' if as_yaml else 'json'}")
    with suppress(StatusError):  # The verb's handler reports the error.
        return decode_body(request).value
    return None


async def _touch(cluster: Cluster, intercepted: Intercepted) -> bool:
    """Change a request's object and change it back, as a competing writer; True if that worked."""
    subject = intercepted.subject
    kind = f"{subject.resource.partition('/')[0]}.{subject.group}".rstrip(".")
    with suppress(ActorError, StatusError):
        for value in ("touched", None):
            patch = {"metadata": {"annotations": {"kube-actors.dev/conflict": value}}}
            await cluster.client.patch(kind, subject.name, patch, subject.namespace or None)
        return True
    return False
