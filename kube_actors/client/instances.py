"""Prepares the server-side apply of an instance, and finds what the apply could not remove.

The server removes only what the same manager applied before. So the fields that ``create`` or
``update`` wrote for an instance first change their owner, as ``kubectl apply --server-side`` does
with those of a client-side apply. That write changes no value: the apply alone does.
"""

from collections.abc import Iterator
from contextlib import suppress
from functools import reduce
from typing import Any

from kube_actors.api import Kind, Object, StatusError
from kube_actors.api.apply import union
from kube_actors.api.resource_classes import from_invalid_object, to_object
from kube_actors.client.verbs import INSTANCE_MANAGER, Verbs

_ATTEMPTS = 5


async def adopt_fields(client: Verbs, kind: Kind, wanted: Object, manager: str) -> None:
    """Give ``manager`` the fields of written instances; advance the version that ``wanted`` has."""
    meta = wanted["metadata"]
    name, namespace = meta["name"], meta.get("namespace")
    owners = [(INSTANCE_MANAGER, "Update", None), (manager, "Apply", None)]
    for _ in range(_ATTEMPTS):
        try:
            live = (await client.get(kind, name, namespace))["metadata"]
            same = {key: live[key] for key in ("uid", "resourceVersion")}
            entries = live.get("managedFields", ())
            ours = [
                e for e in entries if (e["manager"], e["operation"], e.get("subresource")) in owners
            ]
            is_stale = any(meta.get(key, value) != value for key, value in same.items())
            if is_stale or all(each["manager"] == manager for each in ours):
                return
            fields = reduce(union, (each["fieldsV1"] for each in ours))
            joined = ours[0] | {"manager": manager, "operation": "Apply", "fieldsV1": fields}
            managed = [joined, *(each for each in entries if each not in ours)]
            patch = {"metadata": same | {"managedFields": managed}}
            stored = await client.patch(kind, name, patch, namespace, manager=INSTANCE_MANAGER)
        except StatusError as error:
            if error.code in (403, 404, 422):  # The apply may be allowed, or else reports why not.
                return
            if error.code != 409:
                raise
        else:
            if "resourceVersion" in meta:
                meta["resourceVersion"] = stored["metadata"]["resourceVersion"]
            return


def kept_fields(cls: type, wanted: Object, stored: Object) -> list[str]:
    """Return the paths of what ``stored`` has although the applied instance of ``cls`` lacks it."""
    with suppress(ValueError):  # Another writer's value is invalid, which a read reports.
        found = to_object(from_invalid_object(cls, stored))
        found.pop("status", None)
        # Only an instance that was read has had the labels and finalizers of other managers.
        keys = ("labels", "annotations", "finalizers") if "uid" in wanted["metadata"] else ()
        found["metadata"] = {key: item for key, item in found["metadata"].items() if key in keys}
        return list(_surplus(wanted, found, ""))
    return []


def _surplus(wanted: Object, found: Object, path: str) -> Iterator[str]:
    for key, value in found.items():
        own: Any = wanted.get(key)
        if isinstance(own, dict) and isinstance(value, dict):
            yield from _surplus(own, value, f"{path}{key}.")
        elif key not in wanted or (own != value and _is_merged(key, own, value)):
            yield f"{path}{key}"


def _is_merged(key: str, *values: object) -> bool:
    return key == "finalizers" or any(isinstance(value, dict) for value in values)
