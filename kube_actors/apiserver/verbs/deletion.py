"""The delete and deletecollection verbs: preconditions, grace periods and finalizers.

An object with finalizers only gets a deletionTimestamp, and is removed with its last finalizer. A
bound pod is removed when its kubelet deletes it with grace period 0.
"""

from collections.abc import Callable
from datetime import UTC, datetime

import attrs

from kube_actors.api import Kind, Object, errors
from kube_actors.api.definitions import CLEANUP, with_condition
from kube_actors.api.strategy import graceful_deletion_s
from kube_actors.apiserver.admission import refuse_immortal, restrict_delete
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.custom.served import DEFINITIONS
from kube_actors.apiserver.request import AnyAnswer, ApiServerResponse, success_response
from kube_actors.apiserver.transaction import PlannedWrite, Stored, change
from kube_actors.apiserver.verbs import admission, allocation
from kube_actors.apiserver.verbs.admission import resource_quota
from kube_actors.apiserver.verbs.lists import answer_stored
from kube_actors.apiserver.verbs.options import DeleteOptions, parse_options
from kube_actors.apiserver.verbs.reads import listed

ORPHAN, FOREGROUND = "orphan", "foregroundDeletion"
_ORPHANS_BY_DEFAULT = frozenset((("batch", "jobs"), ("", "replicationcontrollers")))
_CRD_FINALIZER = "system:serviceaccount:kube-system:customresourcedefinition-controller"
_JOB_WARNING = (
    "child pods are preserved by default when jobs are deleted; set "
    "propagationPolicy=Background to remove them or set propagationPolicy=Orphan to suppress "
    "this warning"
)


async def delete(call: Call) -> ApiServerResponse:
    """Delete an object and return it or a Status; raises ``StatusError``."""
    options = _options(call)
    if call.kind.plural == "namespaces" and not call.kind.group:
        refuse_immortal(call.name)
    stored, gone = await delete_object(call, call.namespace, call.name, options)
    if gone and not call.kind.answers_deleted:
        metadata = stored.decode()["metadata"]
        details = {"name": call.name, "group": call.kind.group, "kind": call.kind.plural}
        details["uid"] = metadata.get("uid", "")
        answer = success_response({key: value for key, value in details.items() if value})
        return call.answer_body(answer.body)
    return call.answer(stored, 202 if options.cascades and not gone else 200)


def _options(call: Call) -> DeleteOptions:
    options = parse_options(call.request)
    if call.kind.group_resource == "jobs.batch" and not options.propagation:
        call.warnings.append(_JOB_WARNING)
    return options


async def delete_object(
    call: Call,
    namespace: str,
    name: str,
    options: DeleteOptions,
    noted: Callable[[Object], Object] = lambda obj: obj,
) -> tuple[Stored, bool]:
    """Delete one object; return its last state and whether it was actually removed.

    ``noted`` is a function that may add the reason for the deletion to the object, in the same
    write as the deletionTimestamp. Raises ``StatusError``.
    """
    gone = marks_first = False
    call = attrs.evolve(call, dry_run=call.dry_run or options.dry_run, options=options.given)

    async def decide(stored: Stored) -> PlannedWrite | None:
        nonlocal gone, marks_first
        await call.prepare(stored.value)
        old = call.served(stored)
        restrict_delete(call.user, call.kind, old, call.target.subresource)
        check_preconditions(call.kind, old, options)
        await allocation.refuse_taking(call, old)
        if not call.target.subresource and not _is_crd_cleanup(call):
            await admission.validate(call, "DELETE", None, old)
        new = marked(call.kind, noted(old), options, call.server.clock.now())
        gone = finished(call.kind, new)
        # Watchers must see a pod's deletionTimestamp before its removal, even with no grace period.
        unmarked = "deletionTimestamp" not in old["metadata"]
        marks_first = gone and unmarked and _is_pod(call.kind) and not call.dry_run
        if marks_first or not gone:
            value = await call.value(new, stored.value)
            return PlannedWrite(value=value, crd_guards=call.crd_guards)
        return delete_now(call, old, await call.value(new) if _is_pod(call.kind) else b"")

    stored = await change(call.server, call.storage, namespace, name, decide, dry_run=call.dry_run)
    return await _remove_marked(call, stored) if marks_first else stored, gone


def _is_crd_cleanup(call: Call) -> bool:
    """Check whether the caller is the CRD finalizer, whose deletes skip admission as upstream."""
    custom = call.kind.custom
    return custom is not None and custom.terminating and call.user.name == _CRD_FINALIZER


async def _remove_marked(call: Call, stored: Stored) -> Stored:
    """Remove a pod that this request just marked for deletion, unless it is already gone."""
    metadata = stored.decode()["metadata"]

    async def decide(newest: Stored) -> PlannedWrite | None:
        old = call.served(newest)
        return delete_now(call, old, b"") if old["metadata"]["uid"] == metadata["uid"] else None

    where = (call.server, call.storage, metadata["namespace"], metadata["name"])
    try:
        removed = await change(*where, decide, known=stored)
    except errors.StatusError as error:
        if error.code != 404:
            raise
        return stored
    return removed if removed.value == stored.value else stored


def delete_now(call: Call, old: Object, shown: bytes) -> PlannedWrite:
    """Return the write that removes an object from the store, and releases its IPs and ports.

    ``shown`` is the encoded last state to return to the client, or b"" for the stored one.
    """
    terms = resource_quota.on_delete(call, old)
    held = (*allocation.on_delete(call, old), *terms.writes)
    return PlannedWrite(value=shown, delete=True, also=held, guards=terms.guards)


def check_preconditions(kind: Kind, old: Object, options: DeleteOptions) -> None:
    """Raise ``StatusError`` 409 if the UID or resourceVersion precondition does not hold."""
    metadata = old["metadata"]
    pairs = (
        ("UID", options.uid, metadata.get("uid", ""), "deleted and then recreated"),
        ("ResourceVersion", options.resource_version, metadata["resourceVersion"], "modified"),
    )
    for what, wanted, found, fate in pairs:
        if wanted not in (None, found):
            detail = (
                f"the {what} in the precondition ({wanted}) does not match the {what} in record "
                f"({found}). The object might have been {fate}"
            )
            named = errors.Resource(kind.group, kind.kind, kind.kind)
            raise errors.conflict(named, metadata["name"], detail)


def marked(kind: Kind, old: Object, options: DeleteOptions, now_s: float) -> Object:
    """Return a copy of an object with the deletionTimestamp and finalizers that a delete sets.

    Use ``finished`` to check whether the result can be removed at once. Pure.
    """
    metadata = dict(old["metadata"])
    new = {**old, "metadata": metadata}
    metadata.pop("resourceVersion", None)
    is_namespace = kind.plural == "namespaces" and not kind.group
    grace_s = _grace(kind, old, options.grace_s)
    if grace_s is None or (is_namespace and "deletionTimestamp" in metadata):
        return new
    if kind.group_resource == ".".join(reversed(DEFINITIONS)):
        _mark_definition(new, _timestamp(now_s))
    propagation = "Foreground" if is_namespace and options.cascades else options.propagation
    finalizers = metadata.get("finalizers") or []
    if kind.kind != "Event" or kind.custom:  # The garbage collector ignores Events.
        finalizers = _finalizers(kind, finalizers, propagation)
    if finalizers:
        metadata["finalizers"] = finalizers
    else:
        metadata.pop("finalizers", None)
    if is_namespace:
        metadata["deletionTimestamp"] = _timestamp(now_s)
        new["status"] = {**(new.get("status") or {}), "phase": "Terminating"}
    else:
        _mark(metadata, grace_s, now_s)
    return new


def _is_pod(kind: Kind) -> bool:
    return kind.plural == "pods" and not kind.group


def _grace(kind: Kind, old: Object, requested_s: int | None) -> int | None:
    """Return the grace period to set, or None to leave a deletion in progress unchanged."""
    if not _is_pod(kind):
        return 0
    under_way = old["metadata"].get("deletionGracePeriodSeconds")
    if under_way and old["metadata"].get("deletionTimestamp"):
        return None if requested_s is None or requested_s >= under_way else max(requested_s, 0)
    return 0 if under_way == 0 else graceful_deletion_s(kind, old, requested_s)


def _mark(metadata: Object, grace_s: int, now_s: float) -> None:
    if "deletionTimestamp" in metadata:
        before_s = int(metadata.get("deletionGracePeriodSeconds") or 0)
        if grace_s >= before_s:
            return
        started = datetime.fromisoformat(metadata["deletionTimestamp"]).timestamp() - before_s
    else:
        started = now_s
        if metadata.get("generation"):
            metadata["generation"] += 1
    metadata["deletionTimestamp"] = _timestamp(started + grace_s)
    metadata["deletionGracePeriodSeconds"] = grace_s


def _timestamp(at_s: float) -> str:
    return datetime.fromtimestamp(at_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def _mark_definition(new: Object, now: str) -> None:
    """Mark a CRD as terminating, with a finalizer that keeps it until its objects are deleted."""
    metadata = new["metadata"]
    if "deletionTimestamp" in metadata:
        return
    metadata["deletionTimestamp"] = now
    given = metadata.get("finalizers") or []
    metadata["finalizers"] = given if CLEANUP in given else [*given, CLEANUP]
    text = "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon"
    condition = ("Terminating", True, "InstanceDeletionPending", text)
    new["status"] = with_condition(new.get("status") or {}, *condition, now)


def _finalizers(kind: Kind, given: list[str], propagation: str) -> list[str]:
    wanted = {"Orphan": ORPHAN, "Foreground": FOREGROUND}.get(propagation, "")
    if not propagation:
        wanted = next((each for each in given if each in (ORPHAN, FOREGROUND)), "")
        if not wanted and (kind.group, kind.plural) in _ORPHANS_BY_DEFAULT:
            wanted = ORPHAN
    kept = [each for each in given if each not in (ORPHAN, FOREGROUND)]
    return [*kept, wanted] if wanted else kept


def finished(kind: Kind, new: Object) -> bool:
    """Check whether an object is marked for deletion and has no finalizers or grace period left."""
    metadata = new["metadata"]
    if not metadata.get("deletionTimestamp") or metadata.get("finalizers"):
        return False
    if kind.plural == "namespaces" and not kind.group:
        return not (new.get("spec") or {}).get("finalizers")
    return not metadata.get("deletionGracePeriodSeconds")


async def delete_collection(call: Call) -> AnyAnswer:
    """Handle deletecollection: delete all objects that match the selectors, and return them."""
    options = _options(call)
    page = await listed(call)
    for entry in page.entries:
        try:
            await delete_object(call, entry.namespace, entry.name, options)
        except errors.StatusError as error:
            if error.code != 404:
                raise
    return await answer_stored(call, page)
