"""Applies the user's checks to a recorded state of an operator's run."""

from collections.abc import Sequence

from kube_actors.api import Object
from kube_actors.campaign import Check, Objects, check_failure, find_unknown_name, resource_problem
from kube_actors.operators.record.events import State
from kube_actors.operators.record.fields import COUNT


def failure(checks: Sequence[Check], state: State, *, skip_unknown: bool = False) -> str:
    """Return the message of the first failing check, or "". A missing field is a failure.

    ``skip_unknown`` ignores checks that name an unknown kind, resource or field, since the operator
    may still install its CRDs.
    """
    return check_failure(checks, _by_resource(state if checks else {}), skip_unknown=skip_unknown)


def first_failing(
    checks: Sequence[Check], state: State, *, skip_unknown: bool = False
) -> int | None:
    """Return the index of the first of the user's checks that fails in ``state``, or None."""
    for index, check in enumerate(checks):
        if failure([check], state, skip_unknown=skip_unknown):
            return index
    return None


def unknown_name(checks: Sequence[Check], state: State) -> str:
    """Describe the first kind, resource or field in the checks that the cluster does not have."""
    return find_unknown_name(checks, _by_resource(state if checks else {}))


def unknown_resource(fields: Sequence[str], state: State) -> str:
    """Describe the first ignore pattern, such as ``widgets.*``, whose resource does not exist."""
    objects = _by_resource(state)
    for field in fields:
        resource = field.lstrip("!").removesuffix(COUNT).partition(".")[0]
        if not set(resource) & set("*?[") and (problem := resource_problem(resource, objects)):
            return f"{field}: {problem}"
    return ""


def _by_resource(state: State) -> Objects:
    objects: dict[str, list[Object]] = {}
    for key, obj in state.items():
        objects.setdefault(key.resource, []).append(obj)
    return objects
