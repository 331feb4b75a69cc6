"""Server-side apply of an instance, which also removes the fields that the instance has cleared.

The server removes only what the same manager applied before, and merges a null into an object. An
instance must also lose a field that ``create`` or ``update`` wrote for an instance, or that the
instance had when it was read. A JSON patch before the apply makes those changes in one step.
"""

from functools import partial
from typing import Any

from kube_actors.api import Kind, Object, StatusError
from kube_actors.api.resource_classes import from_invalid_object, to_object
from kube_actors.client.verbs import INSTANCE_MANAGER, Verbs

_ATTEMPTS = 5


async def apply_instance(
    client: Verbs, kind: Kind, cls: type, wanted: Object, manager: str, force: bool
) -> Object:
    """Apply the data of an instance of ``cls``, and return the stored object."""
    meta = wanted["metadata"]
    send = partial(client.patch, kind, meta["name"], namespace=meta.get("namespace"))
    apply = partial(send, wanted, type="apply", manager=manager)
    for left in reversed(range(_ATTEMPTS)):
        try:
            live = await client.get(kind, meta["name"], meta.get("namespace"))
        except StatusError as error:
            if error.code in (403, 404):  # A user may be allowed to apply, but not to read.
                break
            raise
        if not (patch := _clearing_patch(live, cls, wanted, manager)):
            break
        try:
            if not force:
                await apply(dry_run=True)
        except StatusError as error:
            if error.code == 409 and not _is_own_conflict(error):
                raise
        try:
            await send(patch, type="json", manager=INSTANCE_MANAGER, validation="Strict")
        except StatusError as error:
            if error.code == 409 and left:
                continue
            raise
        meta.pop("resourceVersion", None)  # The patch has checked it.
        break
    try:
        return await apply(force=force)
    except StatusError as error:
        if not _is_own_conflict(error):
            raise
    return await apply(force=True)


def _is_own_conflict(error: StatusError) -> bool:
    causes = (error.details or {}).get("causes") or [{}]
    return all(f'with "{INSTANCE_MANAGER}"' in cause.get("message", "") for cause in causes)


def _empties(live: Any, wanted: Any) -> bool:
    """Check for None in place of a collection, or for ``{}``, which Kubernetes turns into None."""
    if wanted and isinstance(live, dict) and isinstance(wanted, dict):
        return any(_empties(live.get(key), value) for key, value in wanted.items())
    return wanted in (None, {}) and wanted != live and isinstance(live, dict | list)


def _clearing_patch(live: Object, cls: type, wanted: Object, manager: str) -> list[Object]:
    meta, version = wanted["metadata"], live["metadata"]["resourceVersion"]
    if meta.get("resourceVersion", version) != version:
        return []  # The apply reports the conflict.
    entries = [each for each in live["metadata"].get("managedFields", ()) if "fieldsV1" in each]
    theirs: list[Object]
    live, wanted = ({k: v for k, v in obj.items() if k != "status"} for obj in (live, wanted))
    empties = _empties(live, wanted)
    if "uid" in meta and "resourceVersion" in meta:
        ours, theirs = [_field_set(to_object(from_invalid_object(cls, live)))], []
    elif empties or any(each["manager"] == INSTANCE_MANAGER for each in entries):
        ours = [
            each["fieldsV1"]
            for each in entries
            if each["manager"] == INSTANCE_MANAGER
            or (each["manager"], each["operation"]) == (manager, "Apply")
        ]
        theirs = [each["fieldsV1"] for each in entries if each["fieldsV1"] not in ours]
        # The apply merges the lists of metadata with the items of other managers.
        kept = {key: live["metadata"][key] for key in meta.keys() & live["metadata"].keys()}
        lists = {key: value for key, value in kept.items() if isinstance(value, list)}
        wanted = wanted | {"metadata": meta | lists}
    else:
        return []
    result = _overlaid(live, wanted, ours, theirs)
    if not empties and result == _overlaid(live, wanted, [], []):
        return []
    return [
        *({"op": "remove", "path": _pointer(key)} for key in live if key not in result),
        *({"op": "add", "path": _pointer(key), "value": value} for key, value in result.items()),
    ]


def _pointer(key: str) -> str:
    return "/" + key.replace("~", "~0").replace("/", "~1")


def _field_set(data: Any) -> Object:
    """Return the fields of a value in the notation of managedFields."""
    items = data.items() if isinstance(data, dict) else ()
    return {f"f:{key}": _field_set(value) for key, value in items}


def _overlaid(live: Any, wanted: Any, ours: list[Object], theirs: list[Object]) -> Any:
    """Lay ``wanted`` over ``live``, and drop the other fields that only ``ours`` have."""
    if not (isinstance(live, dict) and isinstance(wanted, dict)):
        return wanted
    if ours and not any(ours) and not theirs:  # An atomic value.
        return wanted
    result = dict(wanted)
    for key, value in live.items():
        own, other = (
            [each[f"f:{key}"] for each in s if f"f:{key}" in each] for s in (ours, theirs)
        )
        if key in wanted:
            result[key] = _overlaid(value, wanted[key], own, other)
        elif not own or other:
            result[key] = _overlaid(value, {}, own, other) if isinstance(value, dict) else value
    return result
