"""Server-side apply of manifests, with the field manager ``kube-actors``.

The server merges each object into the live one and removes the fields that this manager no longer
sets. Unknown fields are rejected, not dropped.
"""

from contextlib import suppress
from typing import Any

import anyio
import attrs

from kube_actors.api import Kind, Object, StatusError, UnknownKind
from kube_actors.api.manifest import ManifestObject
from kube_actors.api.resource_classes import from_invalid_object, has_other_status, is_resource
from kube_actors.client.errors import NoResponse
from kube_actors.client.instances import adopt_fields, kept_fields
from kube_actors.client.manifests import Manifests, load
from kube_actors.client.verbs import Verbs

_ESTABLISH_ATTEMPTS, _ESTABLISH_POLL_S = 300, 0.1
"""Long enough for another master to take over the controller that establishes CRDs."""
APPLY_MANAGER = "kube-actors"


async def apply_all(
    client: Verbs,
    manifest: Manifests,
    namespace: str | None,
    *,
    force: bool = True,
    rejects_others: bool = False,
) -> list[Any]:
    """Apply the objects in order, stopping at the first failure without rolling back.

    Errors for objects from a file start with the file and line. With ``rejects_others``, nothing is
    applied if an object names another namespace than ``namespace``.
    """
    objects = await load(manifest)
    if namespace and rejects_others:
        for each in objects:
            await _check_namespace(client, each, namespace)
    applied = []
    for each in objects:
        try:
            stored = await _apply(client, each, namespace, force)
        except NoResponse:
            raise
        except StatusError as error:
            if location := each.location():
                raise attrs.evolve(error, message=f"{location}: {error.message}") from None
            raise
        except UnknownKind as error:
            if location := each.location():
                error.args = (f"{location}: {error}",)
            raise
        # The write has happened, so another manager's invalid value must not make the call fail.
        cls = None if each.instance is None else type(each.instance)
        applied.append(from_invalid_object(cls, stored))
    return applied


async def _check_namespace(client: Verbs, source: ManifestObject, namespace: str) -> None:
    """Raise ValueError if an object would be written to another namespace."""
    metadata = source.value.get("metadata") or {}
    own = metadata.get("namespace") or namespace
    if own == namespace:
        return
    with suppress(UnknownKind):  # An earlier object of the manifest may define the kind.
        if not (await client.kind_of(source.value)).namespaced:
            return
    problem = (
        f"{source.value.get('kind')} {metadata.get('name', '')!r} is in the namespace {own!r}, not "
        f"in namespace={namespace!r}: leave out the argument, or change the object"
    )
    raise ValueError(": ".join(filter(None, (source.location(), problem))))


async def _apply(
    client: Verbs, source: ManifestObject, namespace: str | None, force: bool
) -> Object:
    obj, instance = source.value, source.instance if is_resource(source.instance) else None
    kind = await _served_kind(client, obj)
    metadata = dict(obj.get("metadata") or {})
    metadata.pop("managedFields", None)  # An object that was read has them; an apply must not.
    place = None
    if kind.namespaced:
        place = metadata["namespace"] = metadata.get("namespace") or namespace or client.namespace
    wanted = {**obj, "metadata": metadata}
    name = metadata.get("name", "")
    if not name:
        stored = await client.create(wanted, validation="Strict")
    else:
        if instance is not None:
            await adopt_fields(client, kind, wanted, APPLY_MANAGER)
        stored = await client.patch(
            kind, name, wanted, place, type="apply", manager=APPLY_MANAGER, force=force
        )
    if instance is None:
        if kind.has_status and _ignores_status(obj, stored):
            client._warn_of_status("apply", stored)
        return stored
    if paths := ", ".join(kept_fields(type(instance), wanted, stored)):
        client._warn(stored, f"apply did not clear {paths}: use update to replace the object")
    else:
        client._warn_of_lost_nulls(wanted, stored)
    if has_other_status(instance, stored):
        client._warn_of_status("apply", stored)
    return stored


def _ignores_status(obj: Object, stored: Object) -> bool:
    """Check for a status that the user set, unlike the empty status that generators write."""
    status, was_read = obj.get("status"), "uid" in (obj.get("metadata") or ())
    return (was_read or _differs(status, None)) and _differs(status, stored.get("status"))


def _differs(wanted: Any, stored: Any) -> bool:
    """Compare the fields that ``wanted`` has. An absent field equals an empty value."""
    if isinstance(wanted, dict) and isinstance(stored, dict | None):
        return any(_differs(value, (stored or {}).get(key)) for key, value in wanted.items())
    return wanted is not None and bool(wanted or stored) and wanted != stored


async def _served_kind(client: Verbs, obj: Object) -> Kind:
    """Find an object's kind, waiting for it if its CRD exists but is not established yet."""
    for _ in range(_ESTABLISH_ATTEMPTS):
        try:
            return await client.kind_of(obj)
        except UnknownKind:
            if not await _is_defined(client, obj):
                raise
        await anyio.sleep(_ESTABLISH_POLL_S)
    return await client.kind_of(obj)


async def _is_defined(client: Verbs, obj: Object) -> bool:
    group, _, version = str(obj.get("apiVersion")).partition("/")
    try:
        definitions = (await client.list("customresourcedefinitions"))["items"]
    except NoResponse:
        raise
    except StatusError:
        return False
    return any(
        (spec["group"], spec["names"]["kind"]) == (group, obj.get("kind"))
        and any(each["name"] == version and each["served"] for each in spec["versions"])
        for spec in (each["spec"] for each in definitions if not _has_taken_names(each))
    )


def _has_taken_names(definition: Object) -> bool:
    conditions = definition.get("status", {}).get("conditions") or ()
    return any((each["type"], each["status"]) == ("NamesAccepted", "False") for each in conditions)
