"""APIService auto-registration and availability controller.

Local APIServices are created at startup; those of custom kinds follow their CRDs. Every apiserver
periodically requests discovery from each APIService that has a Service, and sets the condition
``Available`` with Kubernetes' reasons. Simulated pods are not called: they count as available, with
the condition ``Simulated``.

As in kube-apiserver, the built-in ``metrics.k8s.io`` has no APIService, which leaves the name free
for metrics-server's.
"""

import logging
import math
from contextlib import suppress
from typing import Any

import anyio
import orjson

from kube_actors._base.frozen import frozen
from kube_actors.actor import ActorError, Blob
from kube_actors.api import BUILTIN, Kinds, Object, errors
from kube_actors.api.strategy import LOCALLY_AVAILABLE
from kube_actors.apiserver.aggregation.registered import SIMULATED, Remote
from kube_actors.apiserver.bootstrap.change_notification import ChangeNotifier
from kube_actors.apiserver.cache import Change
from kube_actors.apiserver.custom.served import DEFINITIONS
from kube_actors.apiserver.objects import created, encode_value, object_key
from kube_actors.apiserver.request import Credentials, Query, Request, User
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.transaction import PlannedWrite, Stored, absent, change, unchanged
from kube_actors.apiserver.webhooks import (
    SimulatedBackend,
    WebhookFailed,
    endpoint_of,
    endpoints,
    is_simulated,
    slices_of,
)
from kube_actors.store.messages import DeleteRange, Put, Txn

GROUP, PLURAL = "apiregistration.k8s.io", "apiservices"
CHECK_S = 5.0
"""The probe interval for extension API servers; APIService or endpoint changes probe at once."""
_REST_S = 0.2
_MANAGED = "kube-aggregator.kubernetes.io/automanaged"
_HERE, _DEFINED = "onstart", "true"
_TOP, _STEP, _CUSTOM = 18000, 100, 1000
_log = logging.getLogger(__name__)
_FAILED = "FailedDiscoveryCheck"
_METRICS = "metrics.k8s.io"
Found = tuple[str, str, str]
_US = User("system:kube-aggregator", ("system:masters",))


def local_services(kinds: Kinds) -> list[Object]:
    """Return the APIServices of built-in kinds, with priorities in discovery order. Pure."""
    return [
        local_service(group.name, version, _TOP - _STEP * place, 100 - rank, _HERE)
        for place, group in enumerate(kinds.groups())
        for rank, version in enumerate(group.versions)
        if group.name not in (GROUP, _METRICS)
    ]


def local_service(
    group: str, version: str, group_priority: int, priority: int, managed: str
) -> Object:
    """Return the APIService of a group version that is served here. Pure."""
    spec = {"version": version, "groupPriorityMinimum": group_priority, "versionPriority": priority}
    if group:
        spec["group"] = group
    return {
        "apiVersion": f"{GROUP}/v1",
        "kind": "APIService",
        "metadata": {"name": f"{version}.{group}", "labels": {_MANAGED: managed}},
        "spec": spec,
    }


def _condition(kind: str, status: str, reason: str, message: str, timestamp: str) -> Object:
    return {
        "type": kind,
        "status": status,
        "reason": reason,
        "message": message,
        "lastTransitionTime": timestamp,
    }


@frozen
class _Backends:
    """Notifies only about changes to EndpointSlices that back an APIService."""

    server: Server
    news: ChangeNotifier

    def changed(self, change: Change) -> None:
        for remote in self.server.api_services.registered:
            name = change.subject.labels.get("kubernetes.io/service-name")
            if (change.subject.namespace, name) == (remote.service.namespace, remote.service.name):
                self.news.changed(change)

    def reset(self) -> None:
        self.news.reset()


async def run_api_services(server: Server) -> None:
    """Reconcile the APIServices until cancelled."""
    news = ChangeNotifier(server.cache.resource(GROUP, PLURAL), server.cache.resource(*DEFINITIONS))
    server.cache.resource("discovery.k8s.io", "endpointslices").follow(_Backends(server, news))
    # A store that another version has written can have the APIServices of other built-in APIs.
    own = {each["metadata"]["name"] for each in local_services(server.config.kinds)}
    own.add(f"v1.{GROUP}")
    while True:
        news.event, failed = anyio.Event(), False
        try:
            await _follow_definitions(server)
            for entry in list(server.cache.resource(GROUP, PLURAL).entries()):
                remote = Remote.of(entry)
                if remote is None and entry.labels.get(_MANAGED) == _HERE and entry.name not in own:
                    guard = unchanged(entry.key, entry.revision)
                    await server.store.txn(Txn((guard,), (DeleteRange(entry.key),)))
                else:
                    await _update_conditions(server, entry.name, await _conditions(server, remote))
        except (ActorError, errors.StatusError) as error:
            # No quorum, or repeated conflicts: the next round retries.
            _log.debug("APIService reconciliation will be retried: %r", error)
            failed = True
        await anyio.sleep(_REST_S)
        with anyio.move_on_after(CHECK_S if failed or server.api_services.registered else math.inf):
            await news.event.wait()


async def _follow_definitions(server: Server) -> None:
    """Create an APIService for each custom group version, and delete those whose CRDs are gone."""
    cached = server.cache.resource(GROUP, PLURAL)
    kind = BUILTIN.find(f"{PLURAL}.{GROUP}")
    timestamp = server.clock.timestamp()
    wanted = {f"{each.version}.{each.group}": each for each in server.kinds.all() if each.custom}
    for name, each in wanted.items():
        if cached.get("", name) is None:
            obj = local_service(each.group, each.version, _CUSTOM, 100, _DEFINED)
            value = encode_value(created(kind, obj, uid=server.uid(), timestamp=timestamp))
            key = object_key(GROUP, PLURAL, "", name)
            await server.store.txn(Txn((absent(key),), (Put(key, Blob(value)),)))
    for entry in list(cached.entries()):
        if entry.labels.get(_MANAGED) == _DEFINED and entry.name not in wanted:
            await server.store.txn(Txn((), (DeleteRange(entry.key),)))


async def _update_conditions(server: Server, name: str, found: dict[str, Found | None]) -> None:
    """Write the conditions, by type, if they have changed; None removes one."""

    async def decide(stored: Stored) -> PlannedWrite | None:
        old = stored.decode()
        conditions = (old.get("status") or {}).get("conditions") or []
        before = {each["type"]: each for each in conditions}
        after = dict(before)
        for kind, state in found.items():
            if state is None:
                after.pop(kind, None)
                continue
            last = before.get(kind, {})
            since = last.get("lastTransitionTime") if last.get("status") == state[0] else None
            after[kind] = _condition(kind, *state, since or server.clock.timestamp())
        if after == before:
            return None
        return PlannedWrite(
            value=encode_value({**old, "status": {"conditions": [*after.values()]}})
        )

    entry = server.cache.resource(GROUP, PLURAL).get("", name)
    if entry is not None and await decide(Stored(entry.value, entry.revision)) is not None:
        if (available := found["Available"]) and available[0] == "False":
            labels = (("name", name), ("reason", available[1]))
            server.metrics.count("aggregator_unavailable_apiservice_total", labels)
        await change(server, BUILTIN.find(f"{PLURAL}.{GROUP}"), "", name, decide)


async def _conditions(server: Server, remote: Remote | None) -> dict[str, Found | None]:
    """Return an APIService's status conditions by type; None means that one is to be removed.

    If its Service has no endpoints, the condition ``Simulated`` is left unchanged, so that the
    namespace of its simulated pods can be deleted.
    """
    if remote is None:
        return {"Available": LOCALLY_AVAILABLE, SIMULATED: None}
    service = remote.service
    simulated = "True", SIMULATED, f"the pods of {service.host} are simulated and not called"
    missing = _without_place(server, remote)
    if missing is None:
        with suppress(WebhookFailed):
            try:
                endpoint_of(server.cache, service, server.random)
            except SimulatedBackend:
                return {"Available": simulated, SIMULATED: simulated}
            return {"Available": await _check(server, remote), SIMULATED: None}
    available = await _check(server, remote) if missing is None else ("False", *missing)
    unready = (e for each in slices_of(server.cache, service) for e in each.get("endpoints") or ())
    verdicts = {is_simulated(server.cache, service.namespace, each) for each in unready} - {None}
    if not verdicts:
        return {"Available": available}
    return {"Available": available, SIMULATED: simulated if all(verdicts) else None}


async def _check(server: Server, remote: Remote) -> Found:
    """Probe a backend's discovery and record its resources; return status, reason and message."""
    request = Request(method="GET", path=remote.path, query=Query(), credentials=Credentials())
    url = f"https://{remote.service.host}:{remote.service.port}{remote.path}"
    text = f"failing or missing response from {url}"
    try:
        answer = None
        with anyio.move_on_after(CHECK_S):
            answer = await server.forwarder.fetch(remote, request, _US)
    except errors.StatusError as error:
        return "False", _FAILED, f"{text}: {error}"
    if answer is None:
        return "False", _FAILED, f"timed out waiting for {url}"
    if not 200 <= answer.status < 300:
        return "False", _FAILED, f"{text}: bad status from {url}: {answer.status}"
    try:
        listed: Any = orjson.loads(answer.body)
        server.api_services.learn(remote, listed["resources"])
    except ValueError, KeyError, TypeError, AttributeError:
        return "False", _FAILED, f"{text}: the response is not an APIResourceList"
    return "True", "Passed", "all checks passed"


def _without_place(server: Server, remote: Remote) -> tuple[str, str] | None:
    """Return reason and message if the Service, its port or its endpoints are missing."""
    wanted = remote.service
    where = f'service/{wanted.name} in "{wanted.namespace}"'
    service = server.cache.resource("", "services").get(wanted.namespace, wanted.name)
    if service is None:
        return "ServiceNotFound", f"{where} is not present"
    spec = service.decode().get("spec") or {}
    if spec.get("type") != "ClusterIP":
        return None
    names = [
        port.get("name", "") for port in spec.get("ports") or () if port["port"] == wanted.port
    ]
    if not names:
        return "ServicePortError", f"{where} is not listening on port {wanted.port}"
    slices = slices_of(server.cache, wanted)
    if not slices:
        return "EndpointsNotFound", f"cannot find endpointslices for {where}"
    if not endpoints(slices, names[0]):
        text = f'endpointslices for {where} have no addresses with port name "{names[0]}"'
        return "MissingEndpoints", text
    return None
