"""The ``scale`` subresource: reads and sets any workload's replicas as an autoscaling/v1 Scale."""

from collections.abc import Callable
from functools import partial
from typing import Any

import attrs
import orjson

from kube_actors.api import Cause, Kind, Object, dropped, errors, quote
from kube_actors.api.apply import REPLICAS, SCALE, applied, of_scale, of_workload, updated
from kube_actors.api.schema import validate_definition
from kube_actors.api.selectors import from_label_selector, from_labels
from kube_actors.api.validation import at_path
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.decoding import check_small, decode_part, media_type
from kube_actors.apiserver.freshness import catch_up
from kube_actors.apiserver.objects import check_uid, check_version
from kube_actors.apiserver.output.formats import table_of_one
from kube_actors.apiserver.request import ApiServerResponse
from kube_actors.apiserver.transaction import PlannedWrite, Stored
from kube_actors.apiserver.verbs.admission import mutate_body
from kube_actors.apiserver.verbs.field_manager import writer
from kube_actors.apiserver.verbs.options import APPLY, PATCH_TYPES
from kube_actors.apiserver.verbs.server_side_apply import configuration
from kube_actors.apiserver.verbs.updates import checked_name, patcher, plan_change

_DEFINITION = "io.k8s.api.autoscaling.v1.Scale"
_SCALE = errors.Resource("autoscaling", "scales", "Scale")


def scale_of(kind: Kind, obj: Object) -> Object:
    """Return the Scale of a workload. Pure."""
    metadata = obj["metadata"]
    kept = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp")
    replicas, present, text = _counts(kind, obj)
    return {
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": {field: metadata[field] for field in kept if field in metadata},
        "spec": {"replicas": replicas} if replicas else {},
        "status": {"replicas": present, **({"selector": text} if text else {})},
    }


def _counts(kind: Kind, obj: Object) -> tuple[int | None, int, str]:
    """Return the desired replicas (None if unset), the current replicas and the selector string."""
    paths = kind.custom.scale if kind.custom else None
    if paths is not None:
        selector = at_path(obj, paths.selector) if paths.selector else ""
        return at_path(obj, paths.spec), at_path(obj, paths.status) or 0, selector or ""
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    selector = spec.get("selector")
    if kind.plural == "replicationcontrollers":
        text = str(from_labels(selector or {}))
    else:
        text = str(from_label_selector(selector))
    return spec.get("replicas") or 0, status.get("replicas", 0), text


def _scaled(kind: Kind, obj: Object, replicas: int) -> Object:
    """Return a copy of the workload with the desired replica count replaced."""
    return _replaced(obj, _path(kind), replicas)


def _path(kind: Kind) -> tuple[str, ...]:
    """Return the field path of a workload's desired replica count."""
    paths = kind.custom.scale if kind.custom else None
    return paths.spec if paths else REPLICAS


def _replaced(obj: Object, path: tuple[str, ...], value: int) -> Object:
    name, *rest = path
    child = _replaced(obj.get(name) or {}, tuple(rest), value) if rest else value
    return {**obj, name: child}


async def get_scale(call: Call) -> ApiServerResponse:
    """Handle a GET of the ``scale`` subresource, as a consistent read.

    Raises ``StatusError`` 404 if the workload does not exist.
    """
    call.warnings.extend(await catch_up(call.server, ""))
    entry = call.entry(call.name)
    await call.prepare(entry.value)
    obj = call.served(Stored(entry.value, entry.revision))
    if call.kind.custom and _counts(call.kind, obj)[0] is None:
        path = "." + ".".join(call.kind.custom.scale.spec if call.kind.custom.scale else ())
        raise errors.internal(f"the spec replicas field {quote(path)} does not exist")
    return _answer(call, obj)


def _answer(call: Call, obj: Object) -> ApiServerResponse:
    from kube_actors.api.tables import SCALES

    shown = scale_of(call.kind, obj)
    if call.output.style == "table":
        shown = table_of_one(call.output, SCALE, shown, call.server.clock.now(), SCALES)
    return call.answer_body(orjson.dumps(shown))


async def update_scale(call: Call) -> ApiServerResponse:
    """Handle PUT scale: change only the replica count, checking the resourceVersion if given."""
    body = decode_part(call.request, SCALE, call.warnings)
    return await _change(call, lambda scale: body)


async def patch_scale(call: Call) -> ApiServerResponse:
    """Handle PATCH scale by patching the Scale; raises ``StatusError`` 415 for unknown types."""
    check_small(call.request, "Scale")
    kind = media_type(call.request.content_type)
    if kind == APPLY:
        wanted, force = configuration(call, SCALE), bool(call.request.query.flag("force"))
        merge = partial(applied, SCALE, wanted=wanted, writer=writer(call), force=force)
        return await _change(call, merge, is_apply=True)
    if kind not in PATCH_TYPES:
        raise errors.unsupported_media_type((*PATCH_TYPES, APPLY))
    return await _change(call, patcher(call, SCALE))


async def _change(
    call: Call, edit: Callable[[Object], Any], *, is_apply: bool = False
) -> ApiServerResponse:
    """Write the Scale that ``edit`` makes of the current one, and respond with the result."""

    async def decide(stored: Stored) -> PlannedWrite | None:
        await call.prepare(stored.value)
        old, path = call.served(stored), _path(call.kind)
        scale, managed = scale_of(call.kind, old), old["metadata"].get("managedFields") or []
        scale["metadata"]["managedFields"] = of_scale(managed, path)
        edited = edit(scale)
        replicas = await _replicas(call, edited, old)
        if not is_apply:
            spec = {"replicas": replicas} if replicas else {}
            edited = updated(SCALE, scale, {**scale, "spec": spec}, writer(call))
        owners = edited["metadata"].get("managedFields") or []
        metadata = dropped(old["metadata"], "managedFields")
        if entries := of_workload(call.kind, managed, owners, path):
            metadata = {**metadata, "managedFields": entries}
        new = _scaled(call.kind, {**old, "metadata": metadata}, replicas)
        return await plan_change(_shown(call), new, old, stored.value)

    stored = await call.change(decide)
    return _answer(call, call.served(stored))


async def _replicas(call: Call, scale: Any, old: Object) -> int:
    """Run mutating admission on a changed Scale, validate it, and return its replica count.

    Raises ``StatusError`` 400, 409 or 422, or admission's denial.
    """
    sent: Object = {"metadata": {}, "status": {"replicas": 0}, **typed_scale(scale)}
    checked_name(call, sent := {**sent, "metadata": {**dropped(sent["metadata"], "managedFields")}})
    wanted = await mutate_body(call, SCALE, sent, scale_of(call.kind, old))
    checked_name(call, wanted := {**wanted, "metadata": {**(wanted.get("metadata") or {})}})
    check_uid(call.kind, call.name, wanted, old["metadata"]["uid"])
    check_version(call.kind, wanted["metadata"].get("resourceVersion"), old, needed=False)
    return check_scale(call.name, wanted)


def _shown(call: Call) -> Call:
    """Return a copy of the call in which admission sees the workload as a Scale."""
    return attrs.evolve(call, shown=partial(scale_of, call.kind))


def typed_scale(scale: Any) -> Object:
    """Check a Scale against its schema, dropping unknown fields; raises ``StatusError`` 400."""
    found = validate_definition(_DEFINITION, scale, strict="Ignore")
    if found.errors or not isinstance(found.obj, dict):
        why = found.errors[0] if found.errors else "the patch result is not an object"
        raise errors.bad_request(f'Scale in version "v1" cannot be handled as a Scale: {why}')
    return found.obj


def check_scale(name: str, scale: Object) -> int:
    """Return a Scale's desired replicas; raises ``StatusError`` 422 if negative."""
    replicas = int((scale.get("spec") or {}).get("replicas") or 0)
    if replicas < 0:
        cause = Cause.invalid("spec.replicas", replicas, "must be greater than or equal to 0")
        raise errors.invalid(_SCALE, name, [cause])
    return replicas
