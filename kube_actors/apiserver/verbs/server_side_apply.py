"""Server-side apply: merges a configuration into an object, creating it if it is missing."""

from functools import partial
from typing import Any

import attrs

from kube_actors.api import Kind, Object, errors
from kube_actors.api.apply import Convert, Writer, applied, is_same
from kube_actors.api.manifest import Decoded, MalformedManifest, decode_yaml
from kube_actors.apiserver.apply_cache import digest
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.decoding import field_validation, structured, yaml_error
from kube_actors.apiserver.objects import check_versions, rules
from kube_actors.apiserver.request import ApiServerResponse
from kube_actors.apiserver.transaction import PlannedWrite, Stored
from kube_actors.apiserver.verbs import escalation
from kube_actors.apiserver.verbs.creation import create_on_update
from kube_actors.apiserver.verbs.field_manager import run_with_conversion, writer
from kube_actors.apiserver.verbs.updates import checked_name, plan_change

_ATTEMPTS = 8


async def apply(call: Call) -> ApiServerResponse:
    """Handle server-side apply: respond 200, or 201 on creation; raises ``StatusError``."""
    by, intents = writer(call), call.server.intents
    terms = (call.request.path, call.request.query.text(), by.manager)
    intent = digest(call.request.body, *terms)
    read = partial(call.aside, partial(configuration, call, call.kind))
    wanted = None if intents.knows(intent) else await read()
    await escalation.catch_up(call)

    async def decide(stored: Stored) -> PlannedWrite | None:
        nonlocal wanted
        known = intents.is_met(intent, stored.revision, call.crd_guards)
        if not known and wanted is None:
            wanted = await read()

        def merged(convert: Convert) -> tuple[Object, Object]:
            old = call.served(stored)
            if known:
                return old, old
            assert wanted is not None
            new = _merge_configuration(call, old, wanted, by, convert)
            return old, old if is_same(call.kind, old, new) and not call.warnings else new

        await call.prepare(stored.value)
        old, new = await run_with_conversion(call, merged, stored.value)
        if new is old:
            intents.meet(intent, stored.revision, call.crd_guards)
        check_versions(call.kind, new, old, patched=True)
        plan = await plan_change(call, new, old, stored.value)
        return plan and attrs.evolve(plan, applied=True)

    for _ in range(_ATTEMPTS):
        try:
            stored = await call.change(decide)
            return call.answer(stored)
        except errors.StatusError as error:
            if error.code != 404 or call.target.subresource:
                raise
        try:
            return call.answer(await _create(call, wanted or await read()), 201)
        except errors.StatusError as error:
            # Another writer created the object since we read it: retry as an update.
            if error.reason != "AlreadyExists":
                raise
    raise errors.conflict(call.kind, call.name)


async def _create(call: Call, wanted: Object) -> Stored:
    new = await run_with_conversion(
        call, partial(_merge_configuration, call, None, wanted, writer(call))
    )
    if uid := new["metadata"].get("uid"):
        detail = (
            f"uid mismatch: the provided object specified uid {uid}, and no existing object was "
            "found"
        )
        raise errors.conflict(call.kind, call.name, detail)
    return await create_on_update(call, new, applied=True)


def configuration(call: Call, kind: Kind) -> Object:
    """Decode the request body as an apply configuration for ``kind``.

    Raises ``StatusError`` 400, or 413 if it is too large.
    """
    validation = field_validation(call.request)
    try:
        decoded: Decoded = decode_yaml(call.request.body)
    except MalformedManifest as error:
        raise errors.bad_request(f"error decoding patch: {error}") from None
    wanted = decoded.value
    if not isinstance(wanted, dict):
        raise errors.bad_request("error decoding patch: an apply configuration must be an object")
    if decoded.yaml_errors and validation == "Strict":
        why = f"error converting YAML to JSON: {yaml_error(decoded)}"
        raise errors.bad_request(f"error strict decoding patch: {why}")
    if validation == "Warn":
        call.warnings.extend(decoded.yaml_errors)
    given = (wanted.get("apiVersion"), wanted.get("kind"))
    if given != (kind.api_version, kind.kind):
        group, _, version = str(given[0] or "").rpartition("/")
        raise errors.bad_request(f"invalid object type: {group}/{version}, Kind={given[1] or ''}")
    return wanted


def _merge_configuration(
    call: Call, old: Object | None, wanted: Object, by: Writer, convert: Convert
) -> Object:
    """Merge the configuration into ``old`` and return the result, decoded and defaulted."""
    force = bool(call.request.query.flag("force"))
    merged = applied(call.kind, old, wanted, by, convert, force=force)
    new = structured(merged, call.kind, "Ignore", call.warnings)
    if call.kind.definition is not None and new is not merged:
        new = {**_with_nulls(new, merged), "metadata": new["metadata"]}
    checked_name(call, new)
    return rules.defaulted(
        call.kind, new, call.server.config.feature_gates, call.target.subresource
    )


def _with_nulls(decoded: Any, merged: Any) -> Any:
    """Restore the nulls that decoding dropped, so that validation rejects them.

    Upstream does not decode an applied custom object, so a Helm chart with an empty ``key:`` fails
    there. It must fail here too.
    """
    if isinstance(decoded, list) and isinstance(merged, list) and len(decoded) == len(merged):
        return list(map(_with_nulls, decoded, merged, strict=False))
    if not isinstance(decoded, dict) or not isinstance(merged, dict):
        return decoded
    nulls = {key: None for key, each in merged.items() if each is None}
    return nulls | {key: _with_nulls(each, merged.get(key)) for key, each in decoded.items()}
