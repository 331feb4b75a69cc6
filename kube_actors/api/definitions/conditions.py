"""Conditions of a CustomResourceDefinition's status."""

from typing import Any

Condition = dict[str, Any]


def condition(status: Any, type_: str) -> Condition | None:
    """Return the condition of this type from a status, or None."""
    found = (status or {}).get("conditions") or ()
    return next((each for each in found if each.get("type") == type_), None)


def is_true(status: Any, type_: str) -> bool:
    """Check whether a condition exists and has the status True."""
    found = condition(status, type_)
    return found is not None and found.get("status") == "True"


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
    before = condition(status, type_)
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
