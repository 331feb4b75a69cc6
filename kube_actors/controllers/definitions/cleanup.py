"""CRD finalizer: deletes a terminating CRD's custom resources, then removes the finalizer.

Conditions and reasons are upstream's. No object can be created once the CRD is terminating, so an
empty list is conclusive.
"""

from collections.abc import Sequence

from kube_actors.api import Object, StatusError, aggregate, find_condition, is_true
from kube_actors.api.definitions import CLEANUP, with_condition
from kube_actors.controllers.definitions.record import KIND, definition_record
from kube_actors.controllers.loop import (
    Controller,
    DeleteAll,
    Effect,
    Key,
    Patch,
    RequeueAfter,
    Round,
    Survey,
    View,
    Watch,
    Whole,
    independent,
    own_key,
)

RECHECK_S = 0.5
_GROWN_S = 5.0


def gather(view: View, key: Key) -> Whole | None:
    """Return the CRD if it is terminating and still has the cleanup finalizer."""
    record: Whole | None = view.get(KIND, "", key)
    if record is None:
        return None
    metadata = record.object()["metadata"]
    waits = metadata.get("deletionTimestamp") and CLEANUP in (metadata.get("finalizers") or ())
    return record if waits else None


def reconcile(state: Whole, round_: Round) -> tuple[Effect, ...]:
    """Delete the CRD's custom resources, or remove its finalizer once none is left."""
    definition = state.object()
    served = [each["name"] for each in definition["spec"]["versions"] if each["served"]]
    if not served or not is_true(definition["status"].get("conditions"), "Established"):
        reason_and_message = ("NeverEstablished", "resource was never established")
        return _let_go(state, definition, reason_and_message, round_)
    plural, _, group = state.name.partition(".")
    survey = Survey(f"{plural}.{served[0]}.{group}", "", errors_ok=True)
    left: Sequence[Object] | StatusError = round_.need(survey)[0]
    if isinstance(left, StatusError):
        failed = _failed(state, definition, f"could not list instances: {left.message}", round_)
        return (*failed, RequeueAfter(_GROWN_S))
    if not left:
        reason_and_message = ("InstanceDeletionCompleted", "removed all instances")
        return _let_go(state, definition, reason_and_message, round_)
    errors = [each.message for each in round_.failures("delete")]
    if not errors and _terminating(definition).get("reason") != "InstanceDeletionInProgress":
        text = "CustomResource deletion is in progress"
        begun = _set_terminating(
            state, definition, True, "InstanceDeletionInProgress", text, round_
        )
        return (begun,)
    untouched = [item["metadata"] for item in left if "deletionTimestamp" not in item["metadata"]]
    namespaces = dict.fromkeys(metadata.get("namespace", "") for metadata in untouched)
    deletes = ([DeleteAll(survey.kind, namespace)] for namespace in namespaces)
    if errors:
        text = f"could not issue all deletes: {aggregate(errors)}"
        return independent(_failed(state, definition, text, round_), *deletes)
    return (*independent(*deletes), RequeueAfter(RECHECK_S if untouched else _GROWN_S))


def _failed(state: Whole, definition: Object, message: str, round_: Round) -> tuple[Effect, ...]:
    if _terminating(definition).get("message") == message:
        return ()
    return (_set_terminating(state, definition, True, "InstanceDeletionFailed", message, round_),)


def _terminating(definition: Object) -> Object:
    return find_condition(definition["status"].get("conditions"), "Terminating") or {}


def _set_terminating(
    state: Whole, definition: Object, holds: bool, reason: str, message: str, round_: Round
) -> Patch:
    status = with_condition(
        definition["status"], "Terminating", holds, reason, message, round_.timestamp
    )
    return state.patch(KIND, "status", status={"conditions": status["conditions"]})


def _let_go(
    state: Whole, definition: Object, reason_and_message: tuple[str, str], round_: Round
) -> tuple[Effect, ...]:
    rest = [each for each in definition["metadata"]["finalizers"] if each != CLEANUP]
    if rest and _terminating(definition).get("reason") != reason_and_message[0]:
        # Other finalizers keep the CRD, so first report that its custom resources are gone.
        return (_set_terminating(state, definition, False, *reason_and_message, round_),)
    return (state.patch(KIND, metadata={"finalizers": rest or None}),)


DEFINITION_CLEANUP: Controller[Whole] = Controller(
    name="crd-finalizer",
    account="customresourcedefinition-controller",
    qps=None,  # In Kubernetes it is a part of kube-apiserver.
    watches=(Watch(KIND, definition_record, own_key),),
    gather=gather,
    reconcile=reconcile,
)
