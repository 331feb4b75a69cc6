"""Create the cluster's default objects and reconcile the default RBAC policy."""

import logging
from collections.abc import Iterable, Iterator
from itertools import islice

import anyio

from kube_actors.actor import ActorError, Blob
from kube_actors.api import Object, errors
from kube_actors.apiserver.auth import RBAC_GROUP
from kube_actors.apiserver.bootstrap.api_services import local_services
from kube_actors.apiserver.bootstrap.change_notification import ChangeNotifier
from kube_actors.apiserver.bootstrap.flow_control import missing_flow_control
from kube_actors.apiserver.bootstrap.objects import (
    AUTHENTICATION,
    NAMESPACES,
    initial_objects,
    kubernetes_service,
    trust_objects,
)
from kube_actors.apiserver.bootstrap.policy.reconciled import (
    binds_another,
    is_protected,
    reconciled,
)
from kube_actors.apiserver.bootstrap.policy.template import policy_templates
from kube_actors.apiserver.bootstrap.trust import publish_trust
from kube_actors.apiserver.cache import Entry
from kube_actors.apiserver.objects import created, encode_value, object_key
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.transaction import (
    TOO_MANY_OPERATIONS,
    PlannedWrite,
    Stored,
    absent,
    change,
    is_too_large,
)
from kube_actors.store.messages import InvalidRequest, Put, Txn

_PER_TXN = 100
_RETRY_S = 0.5
_FOUNDER_S = 1.0
_ACCESS = ("clusterroles", "roles", "clusterrolebindings", "rolebindings")
_ADDRESSED = ("endpoints", "ports", "subsets")
_log = logging.getLogger(__name__)


async def run_bootstrap(server: Server) -> None:
    """Create the cluster's missing default objects, and wait until they are in the watch cache.

    This retries while the store has no quorum. Existing default roles and bindings are reconciled
    unless their ``autoupdate`` annotation is "false".
    """
    while True:
        try:
            if await _create_missing(server) or await _complete_policy(server):
                continue
            await publish_trust(server, replace=True)
            await _point_to_here(server)
            return
        except ActorError as error:
            _log.debug("bootstrap will be retried: %r", error)
            await anyio.sleep(_RETRY_S)


async def run_bootstrap_after_relists(server: Server) -> None:
    """Run bootstrap again after every relist, since the store may have been wiped."""
    while True:
        await server.cache.wait_refilled()
        await run_bootstrap(server)


async def run_trust(server: Server) -> None:
    """Publish the cluster's CAs again whenever their ConfigMap is changed or deleted."""
    changes = ChangeNotifier(server.cache.resource("", "configmaps"), name=AUTHENTICATION)
    while True:
        await changes.event.wait()
        await anyio.sleep(_RETRY_S)
        changes.event = anyio.Event()
        try:
            objects = trust_objects(server.config)
            await _write(server, list(_absent(server, objects, server.clock.timestamp())))
            await publish_trust(server, replace=False)
        except ActorError as error:
            _log.debug("publishing the CAs will be retried: %r", error)
            changes.event.set()


def is_bootstrapped(server: Server) -> bool:
    """Check whether the default namespaces already exist, so that startup need not wait."""
    return server.cache.resource("", "namespaces").get("", NAMESPACES[0]) is not None


async def _point_to_here(server: Server) -> None:
    """Point the ``kubernetes`` Service at the API's current address."""
    if not server.config.advertise_address:
        return
    for wanted in kubernetes_service(server.config):
        kind = server.kinds.by_kind(wanted["apiVersion"], wanted["kind"])
        assert kind is not None
        metadata = wanted["metadata"]

        async def decide(stored: Stored, wanted: Object = wanted) -> PlannedWrite | None:
            old = stored.decode()
            new = {**old, **{key: wanted[key] for key in _ADDRESSED if key in wanted}}
            if wanted["kind"] == "Service":
                new = {**old, "spec": {**old["spec"], "ports": wanted["spec"]["ports"]}}
            return None if new == old else PlannedWrite(value=encode_value(new))

        await change(server, kind, metadata.get("namespace", ""), metadata["name"], decide)


async def _create_missing(server: Server) -> bool:
    """Create the missing default objects; return whether any were missing.

    Namespaces are written last: an apiserver that sees them starts serving, and by then all
    components' roles must exist.
    """
    missing = _missing(server)
    first = list(islice(missing, 1))
    # The apiserver that writes the first object writes the rest, so that the large batch is not
    # built and sent by every master.
    if first and not await _write(server, first):
        with anyio.move_on_after(_FOUNDER_S):
            while not is_bootstrapped(server):
                await server.cache.wait_revision(server.cache.revision + 1)
    elif rest := list(missing):
        await _write(server, rest)
    return bool(first)


def _missing(server: Server) -> Iterator[tuple[bytes, bytes]]:
    """Yield the key and value of every missing default object."""
    timestamp = server.clock.timestamp()
    there = _access_entries(server)
    for template in policy_templates(aggregated=not server.config.standalone):
        if template.key not in there:
            yield template.key, template.value(server.uid(), timestamp)
    yield from missing_flow_control(server)
    services = local_services(server.config.kinds)
    yield from _absent(server, (*initial_objects(server.config), *services), timestamp)


def _absent(
    server: Server, objects: Iterable[Object], timestamp: str
) -> Iterator[tuple[bytes, bytes]]:
    for obj in objects:
        stored_as = (obj["apiVersion"], obj["kind"])
        # The objects are in their storage version, which need not be served.
        served = (
            k for k in server.config.kinds.all() if (k.storage_api_version, k.kind) == stored_as
        )
        if (found := next(served, None)) is None:
            continue
        kind = server.storage_kind(found)
        namespace, name = obj["metadata"].get("namespace", ""), obj["metadata"]["name"]
        if server.cached(kind).get(namespace, name) is None:
            stored = created(kind, obj, uid=server.uid(), timestamp=timestamp)
            key = object_key(kind.group, kind.plural, namespace, name)
            yield key, encode_value(stored)


def _access_entries(server: Server) -> dict[bytes, Entry]:
    resources = (server.cache.resource(RBAC_GROUP, plural) for plural in _ACCESS)
    return {entry.key: entry for resource in resources for entry in resource.entries()}


async def _write(server: Server, missing: list[tuple[bytes, bytes]]) -> bool:
    """Create those of ``missing`` that do not exist; return whether we were the first writer."""
    first, revision = False, 0
    start, size = 0, _PER_TXN
    while start < len(missing):
        try:
            untouched, revision = await _write_chunk(server, missing[start : start + size])
        except InvalidRequest as error:
            # An etcd may have lower limits than its defaults.
            if size == 1 or not (error.text == TOO_MANY_OPERATIONS or is_too_large(error)):
                raise
            size //= 2
            continue
        first = first or (untouched and start == 0)
        start += size
    await server.cache.wait_revision(revision)
    return first


async def _write_chunk(server: Server, chunk: list[tuple[bytes, bytes]]) -> tuple[bool, int]:
    """Return whether none of the objects existed, and the revision at which all do."""
    guards = tuple(absent(key) for key, _ in chunk)
    puts = tuple(Put(key, Blob(value)) for key, value in chunk)
    done = await server.store.txn(Txn(guards, puts))
    if done.succeeded:
        return True, done.revision
    # One nested transaction per object, so that existing ones are left unchanged.
    each = (Txn((guard,), (put,)) for guard, put in zip(guards, puts, strict=True))
    return False, (await server.store.txn(Txn((), tuple(each)))).revision


def _completion(stored: Stored, wanted: Object) -> PlannedWrite | None:
    """Return the write that reconciles a default role or binding, or None."""
    existing = stored.decode()
    if is_protected(existing):
        return None
    if binds_another(existing, wanted):
        return PlannedWrite(delete=True)
    new = reconciled(existing, wanted)
    return None if new == existing else PlannedWrite(value=encode_value(new))


async def _complete_policy(server: Server) -> bool:
    """Reconcile the default roles and bindings; return whether another pass is needed."""
    gone = False
    there = _access_entries(server)
    for template in policy_templates(aggregated=not server.config.standalone):
        entry = there.get(template.key)
        if entry is None or template.is_untouched(entry.value):
            continue

        async def decide(stored: Stored, wanted: Object = template.object) -> PlannedWrite | None:
            return _completion(stored, wanted)

        plan = _completion(Stored(entry.value, entry.revision), template.object)
        if plan is None:
            continue
        try:
            done = await change(server, template.kind, template.namespace, template.name, decide)
        except errors.StatusError as error:
            # It was deleted or keeps changing: start another pass.
            _log.debug("bootstrap rechecks the default objects: %s", error)
            return True
        await server.cache.wait_revision(done.revision)
        gone = gone or plan.delete
    return gone
