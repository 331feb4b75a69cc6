"""Maintenance of the default flow control objects and of the ``Dangling`` condition. Pure.

Mandatory objects are always restored. A suggested one is kept up to date until a user takes it
over, through the auto-update annotation or, without one, by changing its spec.
"""

from kube_actors.api import Object
from kube_actors.api.defaults import AUTO_UPDATE, EXEMPT, MANDATORY

_TRUE = frozenset(("1", "t", "T", "TRUE", "true", "True"))
_FALSE = frozenset(("0", "f", "F", "FALSE", "false", "False"))
DANGLING = "Dangling"


def revised(existing: Object, wanted: Object) -> Object:
    """Reconcile a stored FlowSchema or priority level with its default, ``wanted``.

    Returns the object to store, or ``existing`` itself if nothing changes.
    """
    metadata = existing["metadata"]
    annotations = metadata.get("annotations") or {}
    auto_update = annotations.get(AUTO_UPDATE, "")
    ours = metadata["name"] in MANDATORY or auto_update in _TRUE
    if not ours and auto_update not in _FALSE:
        ours = metadata.get("generation") == 1
    new = existing
    if ours and existing.get("spec") != (spec := _spec(existing, wanted)):
        new = {**new, "spec": spec}
    if auto_update not in (_TRUE if ours else _FALSE):
        annotations = {**annotations, AUTO_UPDATE: "true" if ours else "false"}
        new = {**new, "metadata": {**metadata, "annotations": annotations}}
    return new


def _spec(existing: Object, wanted: Object) -> Object:
    spec: Object = wanted["spec"]
    kept = (existing.get("spec") or {}).get("exempt")
    if wanted["metadata"]["name"] == EXEMPT and "exempt" in spec and kept:
        # The administrator may set the exempt level's shares, so keep them.
        return {**spec, "exempt": kept}
    return spec


def dangling(schema: Object, *, found: bool, timestamp: str) -> Object:
    """Return the FlowSchema with its ``Dangling`` condition set; the same object if unchanged."""
    level = schema["spec"]["priorityLevelConfiguration"]["name"]
    ending = "it exists" if found else "there is no such object"
    joint = "and" if found else "but"
    wanted_condition = {
        "type": DANGLING,
        "status": "False" if found else "True",
        "reason": "Found" if found else "NotFound",
        "message": "This FlowSchema references the PriorityLevelConfiguration object named "
        f'"{level}" {joint} {ending}',
    }
    status = schema.get("status") or {}
    conditions = status.get("conditions") or []
    for condition in conditions:
        if all(condition.get(key) == value for key, value in wanted_condition.items()):
            return schema
    others = [condition for condition in conditions if condition.get("type") != DANGLING]
    conditions = [*others, {**wanted_condition, "lastTransitionTime": timestamp}]
    return {**schema, "status": {**status, "conditions": conditions}}
