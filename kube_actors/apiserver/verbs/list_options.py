"""Validation of list and watch options, as in ``ValidateListOptions``. Pure.

Rules and messages are those of apimachinery's ``meta/internalversion/validation``.
"""

from kube_actors.api import Cause, errors
from kube_actors.apiserver.request import Query

_OPTIONS = errors.Resource("meta.k8s.io", "", "ListOptions")
_MATCH, _INITIAL = "resourceVersionMatch", "sendInitialEvents"
_WITH_TOKEN = Cause.forbidden(_MATCH, f"{_MATCH} is forbidden when continue is provided")


def check_list(query: Query) -> None:
    """Raise ``StatusError`` 422 if a list request's query options contradict each other."""
    match, version = query.get(_MATCH), query.get("resourceVersion")
    found = []
    if match:
        if not version:
            text = f"{_MATCH} is forbidden unless resourceVersion is provided"
            found.append(Cause.forbidden(_MATCH, text))
        if query.get("continue"):
            found.append(_WITH_TOKEN)
        if match not in ("Exact", "NotOlderThan"):
            found.append(Cause.not_supported(_MATCH, match, ("Exact", "NotOlderThan", "")))
        if match == "Exact" and version == "0":
            text = f'{_MATCH} "exact" is forbidden for resourceVersion "0"'
            found.append(Cause.forbidden(_MATCH, text))
    if query.flag(_INITIAL) is not None:
        found.append(Cause.forbidden(_INITIAL, f"{_INITIAL} is forbidden for list"))
    if found:
        raise errors.invalid(_OPTIONS, "", found)


def wants_initial_events(query: Query) -> bool | None:
    """Return whether a watch starts with the existing objects (``sendInitialEvents``).

    None means the option is unset and the watch resumes from a given resourceVersion. Raises
    ``StatusError`` 422 for conflicting options.
    """
    match, initial = query.get(_MATCH), query.flag(_INITIAL)
    if initial is None and not match:
        return True if query.get("resourceVersion") in ("", "0") else None
    found = []
    if initial is not None and match != "NotOlderThan":
        text = f"{_INITIAL} requires setting {_MATCH} to NotOlderThan"
        found.append(Cause.forbidden(_MATCH, text))
    if match:
        if initial is None:
            text = f"{_MATCH} is forbidden for watch unless {_INITIAL} is provided"
            found.append(Cause.forbidden(_MATCH, text))
        if match != "NotOlderThan":
            found.append(Cause.not_supported(_MATCH, match, ("NotOlderThan",)))
        if query.get("continue"):
            found.append(_WITH_TOKEN)
    if found:
        raise errors.invalid(_OPTIONS, "", found)
    return initial
