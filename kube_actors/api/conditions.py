"""Status conditions, as every kind writes and reads them; lists are never modified in place.

``set_condition`` keeps ``lastTransitionTime`` while the status stays the same, and leaves a
condition of equal status, reason and message untouched, so that a level-triggered controller
writes only when something changed.
"""

from collections.abc import Sequence
from typing import Any

from kube_actors.api.kinds import Object

Condition = dict[str, Any]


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


def find_condition(conditions: Sequence[Condition] | None, type_: str) -> Condition | None:
    """Return the condition of this type, or None."""
    for condition in conditions or ():
        if condition.get("type") == type_:
            return condition
    return None


def is_true(conditions: Sequence[Condition] | None, type_: str) -> bool:
    """Check whether the condition is there with status "True"."""
    found = find_condition(conditions, type_)
    return found is not None and found.get("status") == "True"


def set_condition(conditions: Sequence[Condition] | None, new: Condition) -> list[Condition]:
    """Return the conditions with ``new`` replacing the one of its type, or appended."""
    result = list(conditions or ())
    for place, old in enumerate(result):
        if old.get("type") == new["type"]:
            if old.get("status") == new["status"]:
                if all(old.get(key) == new.get(key) for key in ("reason", "message")):
                    return result
                new = {**new, "lastTransitionTime": old.get("lastTransitionTime")}
            result[place] = new
            return result
    result.append(new)
    return result


def drop_condition(conditions: Sequence[Condition] | None, type_: str) -> list[Condition]:
    """Return the conditions without the one of this type."""
    return [condition for condition in conditions or () if condition.get("type") != type_]
