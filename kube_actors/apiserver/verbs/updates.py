"""The update and patch verbs: admit and validate the new object, then write it.

The write succeeds only if the stored object has not changed meanwhile.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from kube_actors.api import Cause, Kind, Object, errors
from kube_actors.api.apply import Convert, Writer, is_same, updated
from kube_actors.api.manifest import (
    Decoded,
    MalformedManifest,
    decode_json_body,
    field_errors,
    nested_deeper,
)
from kube_actors.api.patches import json_patch, merge_patch, strategic_merge_patch
from kube_actors.api.strategy import apply_feature_gates
from kube_actors.api.validation import warnings_on_write
from kube_actors.apiserver.admission import (
    POD_CERTIFICATES,
    restrict_issuing,
    restrict_signing,
    restrict_update,
)
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.decoding import (
    decode_object,
    field_validation,
    finds_duplicates,
    media_type,
    structured,
)
from kube_actors.apiserver.objects import (
    check_uid,
    check_version,
    check_versions,
    may_create_on_update,
    rules,
)
from kube_actors.apiserver.request import ApiServerResponse
from kube_actors.apiserver.transaction import PlannedWrite, Stored
from kube_actors.apiserver.verbs import admission as admitting
from kube_actors.apiserver.verbs import allocation, escalation, field_manager
from kube_actors.apiserver.verbs.admission import resource_quota
from kube_actors.apiserver.verbs.creation import check_namespace, create_on_update
from kube_actors.apiserver.verbs.deletion import delete_now, finished
from kube_actors.apiserver.verbs.options import PATCH_TYPES


async def update(call: Call) -> ApiServerResponse:
    """Handle an update (PUT) and respond with the new object; raises ``StatusError``."""
    given = await call.aside(partial(decode_object, call.request, call.kind, call.warnings))
    checked_name(call, given)
    await escalation.catch_up(call)

    async def decide(stored: Stored) -> PlannedWrite | None:
        await call.prepare(stored.value)
        old = await call.aside(partial(call.served, stored), stored.value)
        check_versions(call.kind, given, old)
        renewal = admitting.plan_renewal(call, field_manager.writer(call), given, old, stored.value)
        return renewal or await plan_update(call, given, old, stored.value)

    try:
        stored = await call.change(decide)
    except errors.StatusError as error:
        upserts = may_create_on_update(call.kind) and not call.target.subresource
        if error.code != 404 or not upserts:
            raise
        check_uid(call.kind, call.name, given, "")
        return call.answer(await create_on_update(call, given), 201)
    return call.answer(stored)


def checked_name(call: Call, obj: Object) -> None:
    """Raise ``StatusError`` 400 if an object's name or namespace differs from that in the URL.

    A missing namespace is filled in from the URL.
    """
    check_namespace(call, obj)
    name = obj["metadata"].get("name")
    if not name:
        raise errors.bad_request(
            f"the name of the object ({call.name} based on URL) was undeterminable: "
            "name must be provided"
        )
    if name != call.name:
        raise errors.bad_request(
            f"the name of the object ({name}) does not match the name on the URL ({call.name})"
        )


async def plan_update(call: Call, given: Object, old: Object, stored: bytes) -> PlannedWrite | None:
    """Default, admit and validate an update; return the write to make, or None if nothing changes.

    ``given`` is the client's object, ``old`` the current one, and ``stored`` the current one's
    bytes. Raises ``StatusError``.
    """
    tracked = partial(_tracked, call, given, old, field_manager.writer(call))
    return await plan_change(
        call, await field_manager.run_with_conversion(call, tracked, stored), old, stored
    )


def _tracked(call: Call, given: Object, old: Object, writer: Writer, convert: Convert) -> Object:
    """Return ``given`` with defaults applied and ``managedFields`` updated."""
    given = rules.defaulted(
        call.kind, given, call.server.config.feature_gates, call.target.subresource
    )
    return updated(call.kind, old, given, writer, convert)


async def plan_change(call: Call, given: Object, old: Object, stored: bytes) -> PlannedWrite | None:
    """Admit and validate an update; return the write to make, or None if nothing changes.

    ``given`` is the new object, which must already have its defaults and ``managedFields``. Raises
    ``StatusError``.
    """
    subresource = call.target.subresource
    restrict_update(call.user, call.kind, subresource, given, old)
    new = await admitting.changed(call, "UPDATE", given, old)
    checked_name(call, new)
    version = new["metadata"].get("resourceVersion")
    if version != given["metadata"].get("resourceVersion"):
        check_version(call.kind, version, old, needed=False)
    escalation.check(call, new, old)
    gates = call.server.config.feature_gates
    new = apply_feature_gates(call.kind, new, old, gates)
    now = call.server.clock.timestamp()
    valid = partial(rules.updated, call.kind, new, old, subresource, call.warnings, gates, now)
    new = await call.aside(valid, stored)
    may_use_signer = partial(escalation.may_use_signer, call)
    restrict_signing(may_use_signer, call.kind, subresource, new, old)
    if (call.kind.group_resource, subresource) == (POD_CERTIFICATES, "status"):
        restrict_issuing(
            may_use_signer,
            call.user.name,
            call.kind,
            new,
            old,
            call.server.clock.certificate_time(),
        )
    if not subresource:
        call.warnings.extend(
            await call.aside(partial(warnings_on_write, call.kind, new, old), stored)
        )
    placed = await call.confirmed(partial(allocation.on_update, call, new, old))
    await admitting.validate(call, "UPDATE", new, old)
    if finished(call.kind, new):
        return delete_now(call, old, await call.value(new, stored))
    if not placed.writes and call.is_current(stored) and is_same(call.kind, old, new):
        return None
    charge = await call.confirmed(partial(resource_quota.on_update, call, new, old))
    return PlannedWrite(
        value=await call.value(new, stored),
        also=(*placed.writes, *charge.writes),
        guards=(*placed.guards, *charge.guards),
        crd_guards=call.crd_guards,
    )


async def patch(call: Call) -> ApiServerResponse:
    """Handle a patch and respond with the patched object; raises ``StatusError``."""
    apply = await call.aside(partial(patcher, call, call.kind))
    await escalation.catch_up(call)

    async def decide(stored: Stored) -> PlannedWrite | None:
        def patched() -> tuple[Object, Object]:
            old = call.served(stored)
            return old, apply(old)

        await call.prepare(stored.value)
        old, given = await call.aside(patched, stored.value)
        check_versions(call.kind, given, old, patched=True)
        return await plan_update(call, given, old, stored.value)

    return call.answer(await call.change(decide))


def patcher(call: Call, kind: Kind) -> Callable[[Object], Object]:
    """Return the function that applies the request's patch to a ``kind``, and decodes the result.

    Both raise ``StatusError`` 400, and the function also 422.
    """
    type_, body = media_type(call.request.content_type), call.request.body
    decoded = _decode_patch(body, find_duplicates=finds_duplicates(call.request))
    fields, texts = decoded.value, field_errors(body, (), decoded.duplicates)
    if type_ == PATCH_TYPES[0]:
        texts = [f"json patch {text}" for text in texts]
        return lambda old: _checked(call, kind, _shallow(json_patch(old, fields)), old, texts)
    if type_ == PATCH_TYPES[1]:
        if not isinstance(fields, dict):
            raise errors.bad_request("error decoding patch: a merge patch must be an object")
        return lambda old: _checked(call, kind, merge_patch(old, fields), old, texts)
    return lambda old: _checked(call, kind, strategic_merge_patch(old, fields, kind), old, texts)


def _shallow(patched: Any) -> Any:
    """Return a JSON patch's result; raises ``StatusError`` 400 if it is nested too deeply.

    Merge patches need no such check: their result is no deeper than the object or the patch.
    """
    if nested_deeper(patched):
        raise errors.bad_request("the patched object is nested too deeply")
    return patched


def _decode_patch(body: bytes, *, find_duplicates: bool) -> Decoded:
    """Parse the body of a JSON or merge patch; raises ``StatusError`` 400, or 413 if too large."""
    try:
        return decode_json_body(body, find_duplicates=find_duplicates)
    except MalformedManifest as error:
        raise errors.bad_request(f"error decoding patch: {error}") from None


def _checked(
    call: Call, kind: Kind, patched: Object, old: Object, patch_errors: list[str]
) -> Object:
    if not isinstance(patched, dict):
        raise _unfit("the patch result is not an object")
    if (patched.get("apiVersion"), patched.get("kind")) != (old["apiVersion"], old["kind"]):
        raise _unfit("a patch may not change apiVersion or kind")
    validation = field_validation(call.request)
    try:
        given = structured(patched, kind, validation, call.warnings, patch_errors)
    except errors.StatusError as error:
        if error.code != 400:
            raise
        raise _unfit(error.message.split(f"handled as a {kind.kind}: ", 1)[-1]) from None
    checked_name(call, given)
    return given


def _unfit(why: str) -> errors.StatusError:
    """Return the 422 for a malformed patch result.

    Unlike upstream's error, it does not include the patched object, which could be a Secret.
    """
    return errors.invalid(errors.Resource("", "", ""), "", [Cause.invalid("patch", "", why)])
