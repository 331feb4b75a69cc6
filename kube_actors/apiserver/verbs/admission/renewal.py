"""Fast path for Lease updates that change only ``renewTime``: most of an idle cluster's writes.

Such an update cannot affect admission, validation or field ownership, so those steps are skipped.
Only ``renewTime`` and the time in ``managedFields`` are replaced, which gives the same result as a
normal update. The fast path is not used if an admission policy or webhook exists.
"""

import orjson

from kube_actors.api import Object
from kube_actors.api.apply import Writer, restamped
from kube_actors.apiserver.admission import restrict_update
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.objects import encode_value
from kube_actors.apiserver.transaction import PlannedWrite
from kube_actors.apiserver.verbs.admission import functions

_LEASES = ("coordination.k8s.io", "leases")
_KEPT = ("uid", "creationTimestamp", "managedFields")
"""Metadata fields that keep their stored value when an update omits them."""


def plan_renewal(
    call: Call, writer: Writer, given: Object, old: Object, stored: bytes
) -> PlannedWrite | None:
    """Return the write for a Lease update that changes only ``renewTime``, skipping admission.

    Return None if the update does not qualify and must be processed normally. ``old`` is the
    current Lease, and ``stored`` its bytes. Raises ``StatusError`` 403 if a node renews another
    node's Lease.
    """
    if (call.kind.group, call.kind.plural) != _LEASES or not _only_renews(given, old):
        return None
    if call.heavy or _is_extended(call) or not _holds_alone(writer.manager, old):
        return None
    restrict_update(call.user, call.kind, "", given, old)
    new = orjson.loads(stored)
    (entry,) = new["metadata"]["managedFields"]
    new["metadata"]["managedFields"] = [restamped(entry, writer.time)]
    new["spec"] = given["spec"]
    return PlannedWrite(value=encode_value(new))


def _is_extended(call: Call) -> bool:
    """Check whether any admission policy or webhook is configured."""
    cache, bound, hooks = call.server.cache, call.server.policies, call.server.admission_webhooks
    return bool(
        bound.mutating.current(cache)
        or bound.validating.current(cache)
        or hooks.mutating.current(cache)
        or hooks.validating.current(cache)
        or functions.any_for(call, "UPDATE")
    )


def _only_renews(given: Object, old: Object) -> bool:
    spec, was, metadata = given.get("spec") or {}, old.get("spec") or {}, old["metadata"]
    renewed = spec.get("renewTime")
    kept = {name: metadata.get(name) for name in _KEPT}
    return (
        renewed not in (None, was.get("renewTime"))
        and spec == {**was, "renewTime": renewed}
        and {**kept, **given["metadata"]} == metadata
    )


def _holds_alone(manager: str, old: Object) -> bool:
    """Check whether the update would change only the time of the sole managedFields entry."""
    entry, *others = old["metadata"]["managedFields"]
    key = entry["manager"], entry["operation"], entry["apiVersion"], entry.get("subresource")
    return (
        not others
        and key == (manager, "Update", old["apiVersion"], None)
        and "f:renewTime" in entry["fieldsV1"].get("f:spec", ())
    )
