"""The ``pods/binding`` subresource, through which a scheduler assigns a pod to a node."""

from functools import partial
from typing import Any

from kube_actors.api import BUILTIN, Cause, Object, drop_condition, errors, subresource_kind
from kube_actors.api.validation import metadata_annotations, metadata_labels
from kube_actors.apiserver.admission import topology
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.decoding import decode_part
from kube_actors.apiserver.objects import encode_value
from kube_actors.apiserver.request import ApiServerResponse, success_response
from kube_actors.apiserver.transaction import PlannedWrite, Stored, change
from kube_actors.apiserver.verbs.admission import mutate_body, validate_body
from kube_actors.apiserver.verbs.creation import check_namespace

_PODS = BUILTIN.find("pods")
_BINDING = subresource_kind("", "Binding")


async def bind(call: Call) -> ApiServerResponse:
    """Bind a pod to a node; raises ``StatusError`` 400, 404, 409 or 422.

    This also serves a POST to the top-level ``bindings`` resource. There the pod's name comes from
    the body, and admission sees ``bindings`` as the resource.
    """
    body = decode_part(call.request, _BINDING, call.warnings)
    check_namespace(call, body)
    aim, gates = body.get("target") or {}, call.server.config.feature_gates
    if call.name and aim.get("kind") == "Node" and topology.GATE in gates:
        own = body.get("metadata") or {}
        body = {**body, "metadata": topology.labelled(call.server.cache, own, aim.get("name", ""))}
    body = await mutate_body(call, _BINDING, body)
    target = body.get("target") or {}
    node, metadata = target.get("name", ""), body.get("metadata") or {}
    name = call.name or metadata.get("name", "")
    if metadata.get("name") != name:
        raise errors.bad_request("name in URL does not match name in Binding object")
    if not node:
        raise errors.invalid(_BINDING, name, [Cause.required("target.name")])
    if target.get("kind") not in (None, "", "Node"):
        cause = Cause.not_supported("target.kind", target["kind"], ("Node", "<empty>"))
        raise errors.invalid(_BINDING, name, [cause])
    # Validate the labels and annotations, since they are copied to the pod.
    causes = [*metadata_labels(metadata.get("labels") or {}, "metadata.labels")]
    causes += metadata_annotations(metadata.get("annotations") or {}, "metadata.annotations")
    if causes:
        raise errors.invalid(_BINDING, name, causes)
    await validate_body(call, body)
    timestamp = call.server.clock.timestamp()

    async def decide(stored: Stored) -> PlannedWrite:
        pod = stored.decode()
        check_bindable(pod, metadata)
        value = partial(encode_value, bound(pod, node, metadata, timestamp))
        return PlannedWrite(value=await call.aside(value, stored.value))

    await change(call.server, _PODS, call.namespace, name, decide, dry_run=call.dry_run)
    return call.answer_body(success_response(code=201).body, 201)


def check_bindable(pod: Object, binding: Object) -> None:
    """Raise ``StatusError`` 409 if a pod cannot be bound to a node.

    That is the case if it fails the Binding's UID or resourceVersion precondition, is being
    deleted, is already bound, or has scheduling gates.
    """
    metadata, spec = pod["metadata"], pod.get("spec") or {}
    name = metadata["name"]
    for what, key in (("UID", "uid"), ("ResourceVersion", "resourceVersion")):
        if binding.get(key) not in (None, "", metadata[key]):
            text = f"{what} in precondition: {binding[key]}, {what} in object meta: {metadata[key]}"
            raise errors.conflict(_PODS, name, f"Precondition failed: {text}")
    detail = ""
    if metadata.get("deletionTimestamp"):
        detail = f"pod {name} is being deleted, cannot be assigned to a host"
    elif spec.get("nodeName"):
        detail = f'pod {name} is already assigned to node "{spec["nodeName"]}"'
    elif spec.get("schedulingGates"):
        detail = f"pod {name} has non-empty .spec.schedulingGates"
    if detail:
        raise errors.conflict(errors.Resource("", "pods/binding", "Pod"), name, detail)


def bound(pod: Object, node: str, binding: dict[str, Any], timestamp: str) -> Object:
    """Return a copy of a pod that is bound to ``node``, with the PodScheduled condition set.

    The Binding's labels and annotations are copied to it.
    """
    status = dict(pod.get("status") or {})
    others = drop_condition(status.get("conditions"), "PodScheduled")
    condition: dict[str, Any] = {
        "type": "PodScheduled",
        "status": "True",
        "lastProbeTime": None,
        "lastTransitionTime": timestamp,
    }
    status["conditions"] = [*others, condition]
    status.pop("nominatedNodeName", None)
    metadata = dict(pod["metadata"])
    for field in ("labels", "annotations"):
        if binding.get(field):
            metadata[field] = {**(metadata.get(field) or {}), **binding[field]}
    spec = {**pod["spec"], "nodeName": node}
    return {**pod, "metadata": metadata, "spec": spec, "status": status}
