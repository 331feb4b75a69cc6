"""pods/eviction: deletes a pod if its PodDisruptionBudget allows it.

The budget protects running pods. An unready pod may be evicted if the budget's policy is
AlwaysAllow or enough others are healthy. It is then deleted with its resourceVersion as a
precondition, so that a pod that has just become ready is not evicted
(pkg/registry/core/pod/storage/eviction.go).
"""

from typing import Any

import attrs

from kube_actors.api import (
    Cause,
    Object,
    StatusError,
    drop_condition,
    errors,
    has_condition,
    new_condition,
    subresource_kind,
)
from kube_actors.api.selectors import from_label_selector
from kube_actors.apiserver.admission import restrict_delete
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.decoding import decode_part
from kube_actors.apiserver.objects import encode_value
from kube_actors.apiserver.request import ApiServerResponse, success_response
from kube_actors.apiserver.transaction import PlannedWrite, Stored, change
from kube_actors.apiserver.verbs.admission import mutate_body, validate_body
from kube_actors.apiserver.verbs.creation import check_namespace
from kube_actors.apiserver.verbs.deletion import delete_object
from kube_actors.apiserver.verbs.options import DeleteOptions, options_from

_EVICTION = subresource_kind("policy", "Eviction")
_REFUSED = "Cannot evict pod as it would violate the pod's disruption budget."
_TOO_MANY = (
    "This pod has more than one PodDisruptionBudget, which the eviction subresource does not "
    "support."
)
_ATTEMPTS = 5
_DISRUPTED_MAX = 2000


async def evict(call: Call) -> ApiServerResponse:
    """Evict a pod and respond 201; raises ``StatusError`` 404, 409, 429 or 500."""
    body = decode_part(call.request, _EVICTION, call.warnings)
    check_namespace(call, body)
    body = await mutate_body(call, _EVICTION, body)
    if (body.get("metadata") or {}).get("name") != call.name:
        raise errors.bad_request("name in URL does not match name in Eviction object")
    options = options_from(body.get("deleteOptions") or {})
    await validate_body(call, body)
    for attempt in range(_ATTEMPTS):
        pod = await _read(call)
        if not _is_harmless(pod):
            await _disrupt(call, pod, options)
            break
        try:
            await _delete(call, options if _is_over(pod) else _as_seen(options, pod))
            break
        except StatusError as error:
            # The pod changed since it was read, and may be running now: check it again.
            if error.code != 409 or options.resource_version or attempt == _ATTEMPTS - 1:
                raise
    return call.answer_body(success_response(code=201).body, 201)


async def _read(call: Call) -> Object:
    await call.server.read_index.wait()
    entry = call.entry(call.name)
    pod = entry.decode()
    restrict_delete(call.user, call.kind, pod, call.target.subresource)
    meta = {**pod["metadata"], "resourceVersion": str(entry.revision)}
    return {**pod, "metadata": meta}


def _is_over(pod: Object) -> bool:
    phase = (pod.get("status") or {}).get("phase")
    return phase in ("Succeeded", "Failed") or bool(pod["metadata"].get("deletionTimestamp"))


def _is_harmless(pod: Object) -> bool:
    """Check whether the pod is pending, finished or terminating, so that no budget applies."""
    return _is_over(pod) or (pod.get("status") or {}).get("phase") == "Pending"


def _as_seen(options: DeleteOptions, pod: Object) -> DeleteOptions:
    version = options.resource_version or pod["metadata"]["resourceVersion"]
    return attrs.evolve(options, resource_version=version)


async def _delete(call: Call, options: DeleteOptions) -> None:
    now = call.server.clock.timestamp()

    def noted(pod: Object) -> Object:
        condition = new_condition(
            "DisruptionTarget", "True", "EvictionByEvictionAPI", "Eviction API: evicting", now
        )
        status = pod.get("status") or {}
        others = drop_condition(status.get("conditions"), condition["type"])
        return {**pod, "status": {**status, "conditions": [*others, condition]}}

    await delete_object(call, call.namespace, call.name, options, noted)


async def _disrupt(call: Call, pod: Object, options: DeleteOptions) -> None:
    """Delete a running pod if its PodDisruptionBudget, if any, allows a disruption."""
    budgets = call.server.cache.resource("policy", "poddisruptionbudgets")
    labels = pod["metadata"].get("labels") or {}
    found = [
        budget
        for entry in budgets.entries(call.namespace)
        if _selects(budget := entry.decode(), labels)
    ]
    if len(found) > 1:
        raise errors.unexpected(_TOO_MANY)
    if not found:
        await _delete(call, options)
        return
    if _spares(found[0], pod):
        try:
            await _delete(call, _as_seen(options, pod))
        except StatusError as error:
            if error.code != 409 or options.resource_version:
                raise
            raise _in_work(found[0]) from None
        return
    kind = call.server.kinds.by_resource("policy", "v1", "poddisruptionbudgets")
    assert kind is not None
    timestamp = call.server.clock.timestamp()

    async def decide(stored: Stored) -> PlannedWrite:
        return PlannedWrite(value=encode_value(spent(stored.decode(), call.name, timestamp)))

    name, dry_run = found[0]["metadata"]["name"], call.dry_run or options.dry_run
    await change(call.server, kind, call.namespace, name, decide, dry_run=dry_run)
    await _delete(call, options)


def _selects(budget: Object, labels: Any) -> bool:
    selector = (budget.get("spec") or {}).get("selector")
    return selector is not None and from_label_selector(selector).matches(labels)


def _spares(budget: Object, pod: Object) -> bool:
    """Check whether a pod is unready and may be evicted without using up a disruption."""
    if has_condition(pod, "Ready"):
        return False
    if (budget.get("spec") or {}).get("unhealthyPodEvictionPolicy") == "AlwaysAllow":
        return True
    status = budget.get("status") or {}
    desired = int(status.get("desiredHealthy") or 0)
    return int(status.get("currentHealthy") or 0) >= desired > 0


def _refusal(budget: Object, text: str, retry_after_s: int = 0) -> StatusError:
    cause = Cause(
        "DisruptionBudget", "", f"The disruption budget {budget['metadata']['name']} {text}"
    )
    return errors.too_many_requests(_REFUSED, retry_after_s=retry_after_s, causes=[cause])


def _in_work(budget: Object) -> StatusError:
    return _refusal(budget, "is still being processed by the server.", retry_after_s=10)


def spent(budget: Object, pod: str, timestamp: str) -> Object:
    """Return a PodDisruptionBudget with the eviction of ``pod`` recorded in its status.

    Its ``disruptionsAllowed`` drops by one. Raises ``StatusError`` 429 if it allows no disruption.
    """
    status = budget.get("status") or {}
    if status.get("observedGeneration", 0) < budget["metadata"].get("generation", 0):
        raise _in_work(budget)
    allowed, disrupted = (
        int(status.get("disruptionsAllowed") or 0),
        status.get("disruptedPods") or {},
    )
    if len(disrupted) > _DISRUPTED_MAX:
        text = "does not allow evicting pods currently: too many pending evictions not confirmed"
        raise _refusal(budget, f"{text} by PDB controller")
    if allowed <= 0:
        raise _refusal(budget, _why_none(status))
    left = {"disruptionsAllowed": allowed - 1, "disruptedPods": {**disrupted, pod: timestamp}}
    if allowed == 1:
        none = {"type": "DisruptionAllowed", "status": "False", "reason": "InsufficientPods"}
        none |= {"message": "", "lastTransitionTime": timestamp}
        others = drop_condition(status.get("conditions"), none["type"])
        left["conditions"] = [*others, {**none, "observedGeneration": status["observedGeneration"]}]
    return {**budget, "status": {**status, **left}}


def _why_none(status: Object) -> str:
    conditions = status.get("conditions") or ()
    known = {one["type"]: one for one in conditions}
    allowed: Object = known.get("DisruptionAllowed") or {}
    refused, text = "does not allow evicting pods currently", allowed.get("message", "")
    if text and allowed.get("reason") == "SyncFailed":
        return f"{refused} because it failed sync: {text}"
    desired, healthy = status.get("desiredHealthy", 0), status.get("currentHealthy", 0)
    if healthy <= desired:
        return f"needs {desired} healthy pods and has {healthy} currently"
    return f"{refused} ({allowed['reason']}): {text}" if text else refused
