"""Status conditions, as every kind writes and reads them."""

from typing import Any

from kube_actors.api.kinds import Object


def new_condition(
    type_: str, status: str, reason: str, message: str, since: str, **more: Any
) -> Object:
    """Build a condition with the ``lastTransitionTime`` ``since``, and any further fields."""
    return {
        "type": type_,
        "status": status,
        **more,
        "lastTransitionTime": since,
        "reason": reason,
        "message": message,
    }


def has_condition(obj: Object, type_: str) -> bool:
    """Check whether the object has a condition of this type with status True."""
    conditions = (obj.get("status") or {}).get("conditions") or ()
    return any(each.get("type") == type_ and each.get("status") == "True" for each in conditions)
