"""Carries out the steps of a stage on one object."""

from attrs import evolve

from kube_actors.api import Kind, Object, StatusError
from kube_actors.client import Client, EventRecorder
from kube_actors.controllers.kwok.spec import Patch
from kube_actors.controllers.kwok.stage import Stage

MANAGER = "kwok"


async def play(client: Client, events: EventRecorder, stage: Stage, obj: Object) -> Object:
    """Run a KWOK stage's steps on an object through the API, and return the resulting object.

    Raises the errors of the client and of ``Stage.written``.
    """
    kind, metadata = await client.kind_of(obj), obj["metadata"]
    name, namespace = metadata["name"], metadata.get("namespace")
    for step in stage.steps:
        if step.event is not None:
            events.record(reference_to(obj), step.event.type, step.event.reason, step.event.message)
        if step.finalizers is not None:
            changed = {
                "resourceVersion": obj["metadata"]["resourceVersion"],
                "finalizers": step.finalizers.after(obj["metadata"].get("finalizers") or []),
            }
            obj = await client.patch(kind, name, {"metadata": changed}, namespace)
        if step.patch is not None and (body := stage.written(step.patch, obj)):
            if isinstance(body, dict):
                # The uid keeps the patch from applying to a new object with the same name.
                body["metadata"] = {**body.get("metadata", {}), "uid": metadata["uid"]}
            native = not kind.group and kind.kind in ("Pod", "Node")
            how = evolve(step.patch, type=step.patch.type or ("strategic" if native else "merge"))
            obj = await _write(client, kind, metadata, how, body)
        if step.apply is not None and (other := stage.written(step.apply, obj)):
            await _apply(client, step.apply, other)
        if step.delete:
            await client.delete(kind, name, namespace, grace_period_s=0, uid=metadata["uid"])
            break
    return obj


def reference_to(obj: Object) -> dict[str, str]:
    """Return an ObjectReference to ``obj``, for use in an Event about that object."""
    named = {key: obj["metadata"].get(key, "") for key in ("namespace", "name", "uid")}
    return {"apiVersion": obj["apiVersion"], "kind": obj["kind"], **named}


async def _apply(client: Client, how: Patch, obj: Object) -> None:
    try:
        await _write(client, await client.kind_of(obj), obj["metadata"], how, obj)
    except StatusError as error:
        if error.code != 404 or how.subresource:
            raise
        await _writer(client, how).create(obj)


async def _write(client: Client, kind: Kind, metadata: Object, how: Patch, body: object) -> Object:
    sort = how.type or "apply"
    return await _writer(client, how).patch(
        kind,
        metadata["name"],
        body,
        metadata.get("namespace"),
        type=sort,
        subresource=how.subresource,
        manager=MANAGER,
        force=sort == "apply",
    )


def _writer(client: Client, how: Patch) -> Client:
    other = how.impersonation
    return client.acting_as(other.username, ("system:authenticated",)) if other else client
