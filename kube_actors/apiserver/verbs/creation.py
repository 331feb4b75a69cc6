"""The create verb: default, admit, validate, then write if the key is absent.

The transaction also requires the namespace to be unchanged since admission saw it. So an object
never lands in one that was deleted or began terminating meanwhile; the request is processed again
instead.
"""

from functools import partial

from kube_actors.actor import Blob
from kube_actors.api import Object, errors
from kube_actors.api.apply import Writer, created
from kube_actors.api.strategy import apply_feature_gates
from kube_actors.api.validation import warnings_on_write
from kube_actors.apiserver.admission import changeable, lacks_default
from kube_actors.apiserver.auth import Attributes
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.decoding import decode_object
from kube_actors.apiserver.objects import generate_name, object_key, rules
from kube_actors.apiserver.request import ApiServerResponse
from kube_actors.apiserver.transaction import (
    Stored,
    absent,
    check_crd_unchanged,
    crd_revision_reads,
    read,
    transact,
    unchanged,
    without_managed_fields,
)
from kube_actors.apiserver.verbs import admission as admitting
from kube_actors.apiserver.verbs import allocation, escalation, field_manager
from kube_actors.apiserver.verbs.admission import resource_quota
from kube_actors.apiserver.verbs.allocation import TxnAdditions
from kube_actors.store.messages import Compare, InvalidRequest, Put, Range, Ranged, Txn, TxnDone

_ATTEMPTS = 8
_ATTEMPTS_CONTENDED = 64
"""Retry limit for races over an IP, port or quota; each failure means another writer won."""


async def create(call: Call) -> ApiServerResponse:
    """Handle a create request and respond 201 with the object; raises ``StatusError``."""
    obj = await call.aside(partial(decode_object, call.request, call.kind, call.warnings))
    stored = await create_object(call, obj)
    return call.answer(stored, 201)


async def create_on_update(call: Call, given: Object, *, applied: bool = False) -> Stored:
    """Create the object that an update or apply names, because it does not exist yet.

    The user needs the ``create`` permission too. The object's resourceVersion is ignored. Raises
    ``StatusError``.
    """
    target, server = call.target, call.server
    attributes = Attributes("create", target.group, target.resource, "", call.namespace, call.name)
    await server.authorizer.authorize(call.user, attributes, server.read_index.wait)
    metadata = {name: each for name, each in given["metadata"].items() if name != "resourceVersion"}
    return await create_object(call, {**given, "metadata": metadata}, applied=applied)


async def create_object(call: Call, given: Object, *, applied: bool = False) -> Stored:
    """Admit, validate and store the new object ``given``, without modifying it.

    Set ``applied`` for a server-side apply, whose object already has its defaults and
    ``managedFields``. Raises ``StatusError``.
    """
    check_namespace(call, given)
    if call.kind.custom is not None and call.kind.custom.terminating:
        detail = "create not allowed while custom resource definition is terminating"
        raise errors.forbidden(call.kind, given["metadata"].get("name", ""), detail)
    await escalation.catch_up(call)
    generated = not given["metadata"].get("name") and bool(given["metadata"].get("generateName"))
    failures = 0
    for _ in range(_ATTEMPTS_CONTENDED):
        obj = changeable(given)
        namespace = _namespace_guards(call)
        if not applied:
            obj = await call.aside(
                partial(_with_managed_fields, call, obj, field_manager.writer(call))
            )
        obj = await _admit(call, obj)
        placed = await call.confirmed(partial(allocation.on_create, call, obj))
        await admitting.validate(call, "CREATE", obj)
        value = await call.value(obj)
        key = object_key(
            call.storage.group, call.storage.plural, call.namespace, obj["metadata"]["name"]
        )
        if call.dry_run:
            await resource_quota.check(call, obj)
            found = await read(call.server, call.storage, call.namespace, obj["metadata"]["name"])
            if found is None:
                return Stored(value, 0)
            exists = True
        else:
            _reject_resource_version(given)
            put = partial(_commit, call, key, namespace, placed)
            try:
                done = await resource_quota.stored_within_quotas(call, obj, partial(put, value))
            except InvalidRequest as error:
                if applied:
                    raise
                value = without_managed_fields(value, error)
                done = await resource_quota.stored_within_quotas(call, obj, partial(put, value))
            if done.succeeded:
                return Stored(value, done.revision)
            check_crd_unchanged(call.crd_guards, done)
            exists = _key_exists(done)
        if exists and not generated:
            raise errors.already_exists(call.kind, obj["metadata"]["name"])
        if not exists:
            await call.server.wait_for_cache(done.revision)
        # Only a lagging cache or a name collision counts towards the lower retry limit.
        failures += exists or call.server.cache.revision < done.revision
        if failures == _ATTEMPTS:
            break
    if generated:
        raise errors.no_name_left(call.kind, given["metadata"]["generateName"])
    raise errors.server_timeout(call.kind, "create")


def _reject_resource_version(given: Object) -> None:
    """Raise ``StatusError`` 500 if a new object has a resourceVersion, as upstream's storage does.

    This check runs last, is skipped in a dry run, and ignores anything but a positive number.
    """
    version = str(given["metadata"].get("resourceVersion") or "")
    if version.isascii() and version.isdigit() and version.strip("0"):
        text = "resourceVersion should not be set on objects to be created"
        raise errors.unexpected(text)


def check_namespace(call: Call, obj: Object) -> None:
    """Set the object's namespace from the URL; raises ``StatusError`` 400 if they conflict."""
    metadata = obj["metadata"]
    if not call.kind.namespaced:
        metadata.pop("namespace", None)
        return
    given = metadata.get("namespace") or call.namespace
    if given != call.namespace:
        raise errors.bad_request(
            "the namespace of the provided object does not match the namespace sent on the request"
        )
    metadata["namespace"] = call.namespace


def _with_managed_fields(call: Call, obj: Object, writer: Writer) -> Object:
    """Return the object with defaults applied and ``writer`` recorded in ``managedFields``."""
    return created(
        call.kind, rules.defaulted(call.kind, obj, call.server.config.feature_gates), writer
    )


async def _admit(call: Call, obj: Object) -> Object:
    server = call.server
    if call.kind.group_resource == "pods" and lacks_default(server.cache, call.namespace):
        # The default ServiceAccount may be too new for the cache, and may disable token mounting.
        await server.read_index.wait()
    obj = await admitting.changed(call, "CREATE", obj)
    check_namespace(call, obj)
    metadata = obj["metadata"]
    if metadata.get("generateName") and not metadata.get("name"):
        name = generate_name(metadata["generateName"], server.random)
        obj = {**obj, "metadata": {**metadata, "name": name}}
    escalation.check(call, obj)
    gates = server.config.feature_gates
    obj = apply_feature_gates(call.kind, obj, None, gates)
    timestamp = server.clock.timestamp()
    uid = server.uid()
    made = await call.aside(
        partial(rules.admitted, call.kind, obj, uid=uid, timestamp=timestamp, gates=gates)
    )
    call.warnings.extend(await call.aside(partial(warnings_on_write, call.kind, made)))
    if not call.kind.custom and call.kind.plural in server.config.unenforced:
        call.warnings.append(server.config.unenforced[call.kind.plural])
    return made


def _namespace_guards(call: Call) -> tuple[Compare, ...]:
    """Return a guard that the namespace is unchanged; call it before admission, which may wait."""
    if not call.namespace:
        return ()
    entry = call.server.cache.resource("", "namespaces").get("", call.namespace)
    if entry is None:
        return (absent(object_key("", "namespaces", "", call.namespace)),)
    return (unchanged(entry.key, entry.revision),)


async def _commit(
    call: Call,
    key: bytes,
    namespace: tuple[Compare, ...],
    placed: TxnAdditions,
    value: bytes,
    charge: TxnAdditions,
) -> TxnDone:
    guards = (*namespace, *placed.guards, *charge.guards)
    return await transact(
        call.server,
        Txn(
            (absent(key), *guards, *call.crd_guards),
            (Put(key, Blob(value)), *placed.writes, *charge.writes),
            (Range(key, keys_only=True), *charge.reads, *crd_revision_reads(call.crd_guards)),
        ),
    )


def _key_exists(done: TxnDone) -> bool:
    ranged = done.responses[0]
    assert isinstance(ranged, Ranged)
    return bool(ranged.kvs)
