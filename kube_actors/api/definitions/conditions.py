"""Conditions of a CustomResourceDefinition's status."""

from typing import Any

from kube_actors.api.conditions import find_condition


def with_condition(
    status: dict[str, Any],
    type_: str,
    holds: bool,
    reason: str,
    message: str,
    now: str,
) -> dict[str, Any]:
    """Return a CRD's status with the condition ``type_`` set to True or False, by ``holds``.

    Its ``lastTransitionTime`` becomes ``now`` only if the condition is new or its status changes.
    """
    state = "True" if holds else "False"
    before = find_condition(status.get("conditions"), type_)
    since = now if before is None or before.get("status") != state else before["lastTransitionTime"]
    made = {
        "lastTransitionTime": since,
        "message": message,
        "reason": reason,
        "status": state,
        "type": type_,
    }
    others = list(status.get("conditions") or ())
    if before is None:
        return {**status, "conditions": [*others, made]}
    return {**status, "conditions": [made if each is before else each for each in others]}
